package publish

import (
	"errors"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/deadletter"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/publish/batch"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A message that the broker cannot pass on to a durable queue goes to the queue's sub-queue, with the reason. A transient queue keeps it as a
// pending dead letter. A due message without any queue goes to the sub-queue of object.UnroutedQueue.

// SetAside is Publish to the sub-queue of object.UnroutedQueue, for the first message of a batch.
func (p *Publisher) SetAside(m *message.Message, why queue.DeathReason, token uint64) error {
	q, err := p.host.DeclareQueue(object.UnroutedQueue)
	if err != nil {
		return err
	}
	if err := p.batch.Admit(); err != nil {
		return err
	}
	to, ok := p.asideFor(q, why)
	if !ok {
		return errcode.Errorf(errcode.Unavailable, "queue '%s' keeps no messages unless it is durable and all members are upgraded", object.UnroutedQueue)
	}
	i := p.batch.Add(m)
	p.batch.SetToken(token)
	p.add(i, &to, token)
	return nil
}

// asideFor returns the destination that takes the messages which cannot go to a queue; false if there is none.
func (p *Publisher) asideFor(q *client.Queue, why queue.DeathReason) (d destination, ok bool) {
	if q == nil || !q.Durable() || q.IsSession() || p.host.State.Store().FeatureLevel() < feature.Fates {
		return d, false
	}
	sub := q.SubQueue()
	if sub == nil {
		return d, false
	}
	return destination{Target: p.batch.Target(sub), burial: record.Burial(0, why)}, true
}

// failedFor is asideFor for a message on which a binding of the queue has failed.
func (p *Publisher) failedFor(q *client.Queue) (d destination, ok bool) {
	if q.Durable() || q.IsSession() || q.Shared() != nil {
		return p.asideFor(q, queue.FilterFailed)
	}
	return destination{Target: p.batch.Target(q), burial: record.FlagFailed}, p.host.State.Store().FeatureLevel() >= feature.Fates
}

// setAside stores the failed transient letters of an attempt that exceed deadletter.MaxPendingBytes. Letters that count against their
// queue's limits are bounded by those.
func (d *deadLetter) setAside(letters []deadletter.Letter) {
	pending := d.queue.Metrics().DeadLetters
	var chosen []asideLetter
	for i := range letters {
		switch l := &letters[i]; {
		case l.Err == nil || len(l.Has) > 0 || l.Message == nil || l.WasPending() || l.Reason > queue.FilterFailed:
		case l.ID == 0 || l.Durable || l.Final || d.atLeastOnce:
		case errors.Is(l.Err, batch.ErrBacklogFull): // it counts in the backlog of its own queue, whose publishers wait in turn
		case (pending+1)*(l.Message.Size()+message.Overhead) <= deadletter.MaxPendingBytes:
			pending++
		case d.queue.Durable() || !d.Takes(l.Reason):
			chosen = append(chosen, asideLetter{l, l.Message})
		default: // it cannot return to its queue alone, so it returns to the dead-letter exchange
			chosen = append(chosen, asideLetter{l, d.message(l.Message, &l.Dead).Message})
		}
	}
	for _, e := range message.Encodings {
		d.host.store(d.queue, slices.DeleteFunc(slices.Clone(chosen), func(l asideLetter) bool { return l.stored.Encoding != e }))
	}
}

// An asideLetter is a dead letter with the message that is set aside for it.
type asideLetter struct {
	*deadletter.Letter
	stored *message.Message
}

// store publishes dead letters of one encoding to their queue's sub-queue, or else to the sub-queue of object.UnroutedQueue.
func (h *Host) store(of *client.Queue, letters []asideLetter) {
	if len(letters) == 0 {
		return
	}
	if !of.Durable() {
		of, _ = h.DeclareQueue(object.UnroutedQueue) // without it the letters stay pending
	}
	p, done := h.newForwarder(letters[0].stored.Encoding)
	var sent []*deadletter.Letter
	for _, l := range letters {
		if to, ok := p.asideFor(of, l.Reason); ok {
			sent = append(sent, l.Letter)
			p.batch.SetToken(uint64(len(sent)))
			p.add(p.batch.Add(l.stored), &to, uint64(len(sent)))
		}
	}
	if len(sent) == 0 {
		return
	}
	p.Submit()
	for _, r := range <-done {
		sent[r.Token-1] = nil
	}
	for _, l := range sent {
		if l != nil {
			l.Err, l.IsSetAside = nil, true
		}
	}
}
