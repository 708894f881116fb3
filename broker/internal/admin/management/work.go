package management

import (
	"cmp"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
)

// The requests in this file name the messages of a queue by sequence number or by token. Each needs the permission to read the queue.

const (
	// maxNamed is how many messages, locks or groups one request names or lists.
	maxNamed = 1000
	// defaultListed is how many messages or groups a request without a count lists.
	defaultListed = 100
)

// readable returns a queue or sub-queue whose messages the caller may read.
func (s *Service) readable(c *Caller, vhost, name string) (*hub.Queue, error) {
	v, access, err := s.connect(c, vhost)
	if err != nil {
		return nil, err
	}
	if err := v.Queues.MayRead(access, name); err != nil {
		return nil, err
	}
	return v.Queues.Get(name, noConnection)
}

// reading returns the requests of a queue whose messages count as the caller's memory.
func reading(c *Caller, q *hub.Queue) hub.Work {
	return q.Work().Reserving(func(bytes int64) error { return c.Reserve(bytes, "messages") })
}

func checkNamed(field string, n int) error {
	if n == 0 || n > maxNamed {
		return errcode.Errorf(errcode.Invalid, "%s has %d elements: name 1 to %d", field, n, maxNamed)
	}
	return nil
}

var messageStates = map[client.MessageState]queue.State{
	client.StateReady: queue.StateReady, client.StateDelivered: queue.StateDelivered, client.StateRetrying: queue.StateRetrying,
	client.StateDeferred: queue.StateDeferred, client.StateScheduled: queue.StateScheduled, client.StatePending: queue.StatePending,
}

// Peek lists messages of a queue in the order of their sequence numbers, and changes nothing.
func (s *Service) Peek(c *Caller, r client.PeekRequest) (out client.QueuedMessages, err error) {
	q, err := s.readable(c, r.VirtualHost, r.Queue)
	if err != nil {
		return out, err
	}
	render, err := renderingOf(r.Truncate, r.Encoding)
	if err != nil {
		return out, err
	}
	view := queue.View{From: r.From, Count: min(cmp.Or(r.Count, defaultListed), maxNamed)}
	for _, name := range r.States {
		state, known := messageStates[name]
		if !known {
			return out, errcode.Errorf(errcode.Invalid, "state %q is not one of ready, delivered, retrying, deferred, scheduled and pending", name)
		}
		view.States |= queue.StatesOf(state)
	}
	view.States = cmp.Or(view.States, queue.EveryState)
	if s.hub.Node().AwaitsLevel(feature.Fates) && view.States&queue.StatesOf(queue.StatePending) != 0 {
		if view.States != queue.EveryState {
			return out, errcode.Errorf(errcode.Unavailable, "some members of the cluster have an older version: upgrade them to list pending dead letters")
		}
		view.States = 0 // an older member does not know all of them
	}
	if r.Group != nil && !hasExclusiveGroups(q) {
		return out, errcode.Errorf(errcode.Invalid, "queue '%s' has no exclusive groups to select from", q.Name())
	}
	found, next, err := reading(c, q).Peek(view, r.Group)
	if err != nil {
		return out, err
	}
	out = client.QueuedMessages{Messages: []client.QueuedMessage{}, Next: next}
	for i := range found {
		p := &found[i]
		if err := c.Reserve(render.size(p.Message), "a message"); err != nil && i == 0 {
			return out, err
		} else if err != nil {
			out.Next = p.ID
			break
		}
		out.Messages = append(out.Messages, queued(q, p, render.describe(p.Message)))
	}
	if len(out.Messages) > 0 {
		c.actor.Change("messages listed", "vhost", q.VirtualHost(), "queue", q.Name(), "messages", len(out.Messages))
	}
	return out, nil
}

// queued adds to the description of a message what its queue knows of it.
func queued(q *hub.Queue, p *queue.Peeked, m client.Message) client.QueuedMessage {
	m.Redelivered, m.DeliveryCount, m.DeathReason = p.Returned, p.Count, deathReason(q, &p.Delivery)
	if p.State == queue.StatePending {
		m.DeathReason = queue.DeathReason(p.Priority).String()
	}
	m.Error = mapping.ErrorIn(p.Annotations)
	out := client.QueuedMessage{Message: m, Sequence: p.ID, State: client.MessageState(p.State.String())}
	if p.Due != 0 {
		out.Due = timeOf(p.Due)
	}
	if p.Lock != nil {
		out.Lock = &client.Lock{Token: mapping.TokenText(queue.Token{ID: p.ID, Secret: p.Lock.Secret}), Until: timeOf(p.Lock.Until)}
	}
	return out
}

// deathReason returns why a message is in a sub-queue; empty in other queues.
func deathReason(q *hub.Queue, d *queue.Delivery) string {
	if !q.IsSubQueue() {
		return ""
	}
	return queue.DeathReason(d.Priority).String()
}

// timeOf returns a time in milliseconds since 1970. A publisher may name a later one than JSON can hold.
func timeOf(millis int64) time.Time {
	const endOfYear9999 = 253_402_300_799_999
	return time.UnixMilli(min(millis, endOfYear9999)).UTC()
}

// Cancel removes scheduled messages, and ignores the sequence numbers of others.
func (s *Service) Cancel(c *Caller, r client.CancelRequest) (client.Removed, error) {
	q, err := s.readable(c, r.VirtualHost, r.Queue)
	if err = cmp.Or(err, checkNamed("sequences", len(r.Sequences))); err != nil {
		return client.Removed{}, err
	}
	n, err := q.Work().Cancel(r.Sequences)
	if err != nil {
		return client.Removed{}, err
	}
	s.options.logAction(c, "scheduled messages cancelled", "vhost", q.VirtualHost(), "queue", q.Name(), "messages", n)
	return client.Removed{Messages: n}, nil
}

// TakeDeferred locks and returns deferred messages: all that the request names and that have not expired, or none.
func (s *Service) TakeDeferred(c *Caller, r client.DeferredRequest) (out client.QueuedMessages, err error) {
	q, err := s.readable(c, r.VirtualHost, r.Queue)
	render, invalid := renderingOf(r.Truncate, r.Encoding)
	if err = cmp.Or(err, invalid, checkNamed("sequences", len(r.Sequences))); err != nil {
		return out, err
	}
	const locked = true // so that an answer that is lost loses no message
	found, err := reading(c, q).TakeDeferred(r.Sequences, locked, noGroupLock)
	if err != nil {
		return out, err
	}
	out.Messages = make([]client.QueuedMessage, len(found))
	for i := range found {
		m, _ := render.describeNext(c, found[i].Message)
		out.Messages[i] = queued(q, &found[i], m)
	}
	s.options.logAction(c, "deferred messages taken", "vhost", q.VirtualHost(), "queue", q.Name(), "messages", len(found))
	return out, nil
}

func parseTokens(texts []string) ([]queue.Token, error) {
	if err := checkNamed("tokens", len(texts)); err != nil {
		return nil, err
	}
	tokens := make([]queue.Token, len(texts))
	for i, text := range texts {
		var ok bool
		if tokens[i], ok = mapping.ParseToken(text); !ok {
			return nil, errcode.Errorf(errcode.Invalid, "token %.40q is no UUID", text)
		}
		if slices.Contains(tokens[:i], tokens[i]) {
			return nil, errcode.Errorf(errcode.Invalid, "token %s is there twice", text)
		}
	}
	return tokens, nil
}

// Renew extends locks. It changes no message, so it leaves no record.
func (s *Service) Renew(c *Caller, r client.RenewRequest) (out client.Renewed, err error) {
	q, err := s.readable(c, r.VirtualHost, r.Queue)
	tokens, invalid := parseTokens(r.Tokens)
	if err = cmp.Or(err, invalid); err != nil {
		return out, err
	}
	deadlines, err := q.Work().Renew(tokens)
	if err != nil {
		return out, err
	}
	out.Locks = []client.Lock{}
	for i, until := range deadlines {
		if until == 0 {
			out.Lost = append(out.Lost, r.Tokens[i])
		} else {
			out.Locks = append(out.Locks, client.Lock{Token: r.Tokens[i], Until: timeOf(until)})
		}
	}
	return out, nil
}

var lockOutcomes = map[client.Outcome]queue.Outcome{
	client.OutcomeComplete: queue.Accept, client.OutcomeAbandon: queue.Fail, client.OutcomeRelease: queue.Release,
	client.OutcomeDefer: queue.Defer, client.OutcomeDeadLetter: queue.Reject,
}

// Settle settles locked messages, whoever has them, and returns when that is durable.
func (s *Service) Settle(c *Caller, r client.SettleRequest) (out client.Settled, err error) {
	q, err := s.readable(c, r.VirtualHost, r.Queue)
	tokens, invalid := parseTokens(r.Tokens)
	outcome, known := lockOutcomes[r.Outcome]
	switch err = cmp.Or(err, invalid); {
	case err != nil:
		return out, err
	case !known:
		return out, errcode.Errorf(errcode.Invalid, "outcome %q is not one of complete, abandon, release, defer and dead-letter", r.Outcome)
	case outcome == queue.Reject && q.IsSubQueue():
		return out, errcode.Errorf(errcode.Invalid, "the messages of queue '%s' are dead letters already: complete them to remove them", q.Name())
	}
	changes := make([]hub.LockChange, len(tokens))
	for i, t := range tokens {
		changes[i] = hub.LockChange{Token: t, Outcome: outcome}
	}
	lost, err := q.Work().Settle(changes)
	if err != nil {
		return out, err
	}
	for _, t := range lost {
		out.Lost = append(out.Lost, r.Tokens[slices.Index(tokens, t)])
	}
	out.Messages = len(tokens) - len(lost)
	s.options.logAction(c, "messages settled", "vhost", q.VirtualHost(), "queue", q.Name(), "messages", out.Messages, "outcome", r.Outcome)
	return out, nil
}
