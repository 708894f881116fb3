package shard

import (
	"errors"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// A reason is why a leader has refused a request, or one of its items. The values are in the log.
type reason = uint64

const (
	reasonOther reason = iota
	reasonFull
	reasonSealed
	reasonNoSpace
	reasonTooLarge
	reasonAborted
	reasonRevoked
	reasonMemberLeft
	reasonFenced
	reasonDeleted
	reasonUnforwarded
	reasonUnretained
)

// wholeRequest is the token of a refusal that concerns all items. That of an item is its index plus one.
const wholeRequest = 0

// reasonOf returns the reason for an error of the leader; q is the queue that has refused, or nil.
func reasonOf(q *Queue, err error) reason {
	switch {
	case errors.Is(err, journal.ErrFull):
		return reasonNoSpace
	case errors.Is(err, journal.ErrTooLarge):
		return reasonTooLarge
	case errors.Is(err, errAborted):
		return reasonAborted
	case errors.Is(err, errRevoked):
		return reasonRevoked
	case errors.Is(err, errMemberLeft):
		return reasonMemberLeft
	case q == nil:
		return reasonOther
	case q.sealed:
		return reasonSealed
	}
	return reasonFull
}

// errorOf is the reverse of reasonOf, on the node of the client.
func (s *Shard) errorOf(q *Queue, r reason) error {
	switch {
	case r == reasonNoSpace:
		s.store.Pressure().HandleRefusal(journal.ErrFull)
		return unavailable(journal.ErrFull)
	case r == reasonTooLarge:
		return unavailable(journal.ErrTooLarge)
	case r == reasonAborted:
		return errAborted
	case r == reasonRevoked:
		return errRevoked
	case r == reasonMemberLeft:
		return errMemberLeft
	case r == reasonFenced:
		return ErrClaimLost
	case r == reasonDeleted:
		return errcode.Errorf(errcode.NotFound, "the vhost was deleted")
	case r == reasonUnforwarded:
		return ErrUnforwarded
	case q != nil && (r == reasonFull || r == reasonSealed):
		return errNoRoom(q, r == reasonSealed)
	}
	return errcode.Errorf(errcode.Unavailable, "the leader of shard %d has refused the request", s.number)
}

// forwardEnqueue sends items in requests that each fit into an entry.
func (s *Shard) forwardEnqueue(c *Claim, items []Enqueue, reply Reply) {
	left := new(atomic.Int64) // items without an outcome
	left.Store(int64(len(items)))
	for len(items) > 0 {
		part := items[:entryLength(items)]
		items = items[len(part):]
		r := s.store.requestOf(part)
		s.client.Publish(s.under(c, &r), func(refusals []sequence.Refusal, err error) {
			s.finishEnqueue(part, reply, refusals, err)
			if left.Add(-int64(len(part))) == 0 {
				reply.Done()
			}
		})
	}
}

// entryLength returns how many of the items fill an entry. Those of one message stay together.
func entryLength(items []Enqueue) int {
	size := 0
	for i := range items {
		if i == 0 || items[i].Message != items[i-1].Message {
			if size >= commit.MaxEntry {
				return i
			}
			size += items[i].Message.Size()
		}
		size += itemBytes
	}
	return len(items)
}

// itemBytes is about how many bytes an entry has for an item, beside its message.
const itemBytes = 32

func (st *Store) requestOf(items []Enqueue) shardrpc.Enqueue {
	r := shardrpc.Enqueue{Items: make([]shardrpc.Item, len(items))}
	for i := range items {
		from, to := &items[i], &r.Items[i]
		*to = shardrpc.Item{Message: from.Message, QoS: from.QoS, Share: from.Share, Dedup: from.Dedup}
		if from.Queue != nil {
			to.Queue = from.Queue.id
		}
		if d := from.Delay; d != nil {
			to.Delay = &shardrpc.Delay{Due: d.Due, ExtraKeys: d.ExtraKeys}
			if r.Host.Name == "" {
				r.Host = d.Host.reference()
			}
		}
	}
	return r
}

// reference returns the name by which another node finds the virtual host.
func (h *Host) reference() shardrpc.Host {
	return shardrpc.Host{Name: h.name, Revision: h.store.options.Revision()}
}

// finishEnqueue reports the refused items of a request.
func (s *Shard) finishEnqueue(items []Enqueue, reply Reply, refusals []sequence.Refusal, err error) {
	uncountDelays(items)
	for _, r := range refusals {
		if r.Token == wholeRequest || r.Token > uint64(len(items)) {
			err = s.errorOf(nil, r.Reason)
		} else {
			it := &items[r.Token-1]
			reply.Refuse(it.Queue, it.Token, s.errorOf(it.Queue, r.Reason))
		}
	}
	for i := 0; err != nil && i < len(items); i++ {
		reply.Refuse(items[i].Queue, items[i].Token, err)
	}
}

// uncountDelays ends the publisher's count of delayed messages: each replica counts those that it stores.
func uncountDelays(items []Enqueue) {
	for i := range items {
		if d := items[i].Delay; d != nil {
			d.Host.CancelDelayed(1)
		}
	}
}

func (s *Shard) forwardRetain(c *Claim, h *Host, m *message.Message, staging Staging, token uint64, reply Reply) {
	s.client.Publish(s.under(c, &shardrpc.Retain{Host: h.reference(), Message: m, Reports: staging.reports}), func(refusals []sequence.Refusal, err error) {
		if err = s.outcome(refusals, err); len(refusals) > 0 && refusals[0].Reason == reasonUnretained {
			err = errTooManyRetained(h)
		}
		if err != nil {
			reply.Refuse(nil, token, err)
		}
		h.Unstage(m, staging)
		reply.Done()
	})
}

// outcome returns the error of a request without items.
func (s *Shard) outcome(refusals []sequence.Refusal, err error) error {
	if len(refusals) > 0 {
		return s.errorOf(nil, refusals[0].Reason)
	}
	return err
}

// forwardRecord has the leader write a record; the claim and done may be nil.
func (s *Shard) forwardRecord(c *Claim, rec record.Record, done func(error)) {
	var finish func([]sequence.Refusal, error)
	if done != nil {
		finish = func(refusals []sequence.Refusal, err error) { done(s.outcome(refusals, err)) }
	}
	s.client.Send(s.under(c, &shardrpc.Write{Record: rec}), finish)
}

// awaitRecord is forwardRecord with a channel for the outcome.
func (s *Shard) awaitRecord(rec record.Record) <-chan error {
	done := make(chan error, 1)
	s.forwardRecord(nil, rec, func(err error) { done <- err })
	return done
}

// forwards reports whether the part goes through the client of its shard. Due messages are the state of this node's leader.
func (p *Part) forwards() bool { return p.Shard.forwards() && len(p.Due) == 0 }

// forward sends the part of a transaction; prepare is nil if it is the whole transaction.
func (p *Part) forward(prepare *preparedPart, done chan<- error) {
	s, items := p.Shard, append(p.Items[:len(p.Items):len(p.Items)], p.Delays...)
	r := &shardrpc.Part{Enqueue: s.store.requestOf(items), IsMove: p.IsMove, IgnoreLimits: p.IgnoreLimits}
	if prepare != nil {
		r.Prepares, r.ID, r.Coordinator = true, prepare.id, prepare.coordinator
	}
	for _, settlement := range p.Settle {
		list := &r.Settle
		if settlement.Outcome == queue.Reject {
			list = &r.Reject
		}
		*list = append(*list, settlement.Consumer.proxy().Settlement(settlement.Ranges))
	}
	s.client.Send(r, func(refusals []sequence.Refusal, err error) {
		uncountDelays(items)
		if err == nil && wasAdmitted(refusals) {
			p.withdraw()
		}
		if len(refusals) == 1 && refusals[0].Token != wholeRequest && refusals[0].Token <= uint64(len(p.Items)) {
			done <- errFull(items[refusals[0].Token-1].Queue, refusals[0].Reason == reasonSealed)
			return
		}
		done <- s.outcome(refusals, err)
	})
}

// wasAdmitted reports whether the leader has tried to write a part with these refusals.
func wasAdmitted(refusals []sequence.Refusal) bool {
	return len(refusals) == 0 || refusals[0].Reason == reasonNoSpace || refusals[0].Reason == reasonTooLarge
}

// withdraw takes the deliveries of an admitted part from their consumers, as the leader has. After a rollback they are in their queues.
func (p *Part) withdraw() {
	for _, settlement := range p.Settle {
		settlement.Consumer.proxy().Withdraw(settlement.Ranges)
	}
}
