package servicebus

import (
	"errors"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
)

// The operations on locked and on deferred messages.

func (c *call) tokens() (tokens []queue.Token, err error) {
	all, err := c.elements("lock-tokens")
	for _, v := range all {
		id, ok := v.UUID()
		if !ok {
			return nil, invalid("'lock-tokens' must have UUIDs.")
		}
		tokens = append(tokens, queue.TokenOf(id))
	}
	return tokens, err
}

func (c *call) renewLocks() (Job, error) {
	s, err := c.source()
	if err != nil {
		return nil, err
	}
	tokens, err := c.tokens()
	return func() Response {
		until, err := s.Queue.Work().Renew(tokens)
		if err == nil && slices.Contains(until, 0) {
			err = s.ErrLockLost()
		}
		return respond(appendArray(key(nil, "expirations"), constructorTimestamp, until), err)
	}, err
}

// dispositions are the outcomes by their names in a request.
var dispositions = map[string]queue.Outcome{"completed": queue.Accept, "abandoned": queue.Fail, "defered": queue.Defer, "suspended": queue.Reject}

func (c *call) settle() (Job, error) {
	s, err := c.source()
	if err != nil {
		return nil, err
	}
	status, _ := c.text("disposition-status")
	outcome, known := dispositions[status]
	if !known {
		return nil, invalid("The disposition-status '%s' is not known.", status)
	}
	properties := slices.Clone(frame.Map(c.table("properties-to-modify")))
	for _, names := range [...][2]string{{"deadletter-reason", propertyReason}, {"deadletter-description", propertyDescription}} {
		if text, ok := c.text(names[0]); ok && outcome == queue.Reject {
			properties = frame.AppendString(key(properties, names[1]), text)
		}
	}
	change, err := s.change(outcome, properties)
	if err != nil {
		return nil, err
	}
	tokens, err := c.tokens()
	if err != nil {
		return nil, err
	}
	changes := make([]hub.LockChange, len(tokens))
	for i, t := range tokens {
		change.Token = t
		changes[i] = change
	}
	if c.transaction != nil {
		c.transaction.Settle(s, changes...)
		return done, nil
	}
	return func() Response { return respond(nil, s.settle(changes)) }, nil
}

// settle makes changes of locked messages, and waits until they are durable.
func (s *Source) settle(changes []hub.LockChange) error {
	w := s.Queue.Work()
	held, err := w.AdmitAnnotations(changes...)
	if err != nil {
		return err
	}
	defer w.ReleaseAnnotations(held)
	lost, err := w.Settle(changes)
	if len(lost) > 0 {
		return s.ErrLockLost()
	}
	return err
}

func (c *call) receiveDeferred() (Job, error) {
	s, err := c.source()
	if err != nil {
		return nil, err
	}
	var secret uint64
	if s.HasSessions {
		if _, secret, err = c.session(s); err != nil {
			return nil, err
		}
	}
	mode, _ := c.number("receiver-settle-mode")
	ids, err := c.sequenceNumbers()
	return func() Response {
		found, err := c.room.reading(s.Queue).TakeDeferred(ids, mode == int64(frame.ReceiverSecond), secret)
		switch {
		case errcode.CodeOf(err) == errcode.NotFound && !errors.Is(err, hub.ErrQueueGone), err == nil && len(found) == 0 && len(ids) > 0:
			return Failure(fault.Link(messageNotFound, "Failed to lock one or more specified messages. The message does not exist."))
		case err != nil:
			return Failure(SessionFault(err))
		}
		return Response{body: s.form.messages(found, withBody)}
	}, err
}
