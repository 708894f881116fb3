package shard

import (
	"context"
	"fmt"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// A message can be published now and routed later. Until then it waits in the log of a shard, which keeps
// its position and time. When its time comes, it is routed, and the move is a transaction:
// out of the log's delayed messages and into the durable queues, wherever those are, as a whole. So it is there
// once, whatever crashes. Parts that are not durable, such as deliveries of QoS 0 and transient queues, follow the
// transaction; a retained message is set before it, as setting it twice does no harm.

// DueMessage is a delayed message whose time has come. Message is nil for a will that its user may not publish any more.
type DueMessage struct {
	Message   *message.Message
	ExtraKeys []string
	Lifetime  int64 // of a will, in milliseconds from now on; zero is for ever, or as the message says
	IsWill    bool
	IsNotice  bool // see notice.go
	// Offer is nil until an attempt sets it. HoldDue keeps it for the next attempt of this leader.
	Offer *state.Offer
	// Passes is set by an attempt that has found no reason for the message to wait.
	Passes bool

	entry state.DelayedEntry
	host  *state.Host
	round *dueRound
}

// A dueRound is what the due messages that a mover has taken together have in common. It belongs to the mover's goroutine.
type dueRound struct {
	isBehindHeld   bool        // earlier messages were given to HoldDue
	isBehindOffers bool        // some of those have an offer
	resumed        uint64      // Shard.resumed when the messages were taken
	deposed        func() bool // see Deposed
}

// Key returns a name of the message that is the same for every leader of its shard.
func (d *DueMessage) Key(shard int) record.DedupKey {
	ref := d.entry.Value.Ref
	return record.DedupKey{MessageID: record.MessageID{Tag: string(codec.AppendNumbers(nil, uint64(shard), ref.Index, uint64(ref.At)))}}
}

// Delay has the time and the further keys of a message that waits in a shard. AdmitDelayed has counted it.
type Delay struct {
	Host      *state.Host
	Due       int64 // milliseconds since 1970
	ExtraKeys []string
}

// UncountDelays ends the publisher's count of the delayed messages among items.
func UncountDelays(items []Enqueue) {
	for i := range items {
		if d := items[i].Delay; d != nil {
			d.Host.CountDelayed(-1)
		}
	}
}

// writeDelay writes a message that waits for its time.
func (s *Shard) writeDelay(now int64, d journal.Durability, it Enqueue) record.Delay {
	entry, at := s.Write(now, d)
	rec := record.Delay{Offset: at, VirtualHost: it.Delay.Host.Name(), Due: it.Delay.Due, ExtraKeys: it.Delay.ExtraKeys, Message: it.Message}
	*entry = record.AppendDelay(*entry, rec.VirtualHost, rec.Due, rec.ExtraKeys, rec.Message)
	s.SetHasMessages()
	return rec
}

// A mover is a Shard that moves its due messages to their queues.
type mover struct{ *Shard }

// announce tells the clock when the next message is due.
func (s mover) announce() {
	due, some := s.Replica.Delays.Next()
	s.nextDue.Set(due, some && s.IsLeader())
}

// AwaitDue returns when the messages that are due have been published, or when ctx ends. It is safe for concurrent use.
func (s *Shard) AwaitDue(ctx context.Context) { s.nextDue.Await(ctx) }

// HoldDue keeps due messages in the shard until ResumeDue, instead of moving them. The caller has got them from Hooks.DeliverDue.
func (s *Shard) HoldDue(due []DueMessage) {
	s.Ask(func(*Shard) {
		for i := range due {
			s.Replica.Delays.Hold(due[i].entry.Value, due[i].Offer)
		}
	})
	for _, d := range due {
		d.round.isBehindHeld = true
		d.round.isBehindOffers = d.round.isBehindOffers || d.Offer != nil
	}
}

// Deposed returns the result of Shard.WatchLeadership from the time at which the shard gave the message out.
func (d *DueMessage) Deposed() func() bool { return d.round.deposed }

// IsBehindOffers reports whether earlier messages of the shard may have been held with an offer.
func (d *DueMessage) IsBehindOffers() bool { return d.round.isBehindOffers }

// ResumeDue has a virtual host's messages of HoldDue published again. It is safe for concurrent use.
func (s *Shard) ResumeDue(h *state.Host) {
	n := s.resumes.Add(1)
	s.Later(func(*Shard, int64) {
		s.Replica.Delays.Resume(h)
		s.resumed = max(s.resumed, n)
	})
}

// MayOvertake reports whether a due message was taken while earlier ones were held, and these may be published now. HasRoom reports
// whether a queue has room for which ResumeDue may not have been called yet.
func (s *Shard) MayOvertake(d *DueMessage, hasRoom func() bool) bool {
	return d.round.isBehindHeld && (hasRoom() || s.resumes.Load() != d.round.resumed)
}

// A batch of due messages gets no more when it has maxDueMessages or maxDueBytes.
const (
	maxDueMessages = 256
	maxDueBytes    = 1 << 20
)

// take takes messages whose time has come. The replica keeps them until the transaction that moves them.
// Unless it takesLarge, it stops atLarge.
func (s mover) take(now int64, takesLarge bool) (batch []DueMessage, atLarge bool) {
	round := &dueRound{
		isBehindHeld: s.Replica.Delays.HasHeld(), isBehindOffers: s.Replica.Delays.HasOffers(), resumed: s.resumed, deposed: s.WatchLeadership(),
	}
	for size := 0; s.IsLeader() && len(batch) < maxDueMessages && size < maxDueBytes; {
		atLarge = !takesLarge && s.Replica.Delays.DueBytes(now) >= budget.Large
		if atLarge {
			break
		}
		e, willOf, ok := s.Replica.Delays.Take(now)
		if !ok {
			break
		}
		if willOf != nil {
			s.WriteRecord(now, journal.Always, willOf.Resolution(record.WillReleased, e.Due))
		}
		h, offer := e.Value.Host, s.Replica.Delays.TakeOffer(e.Value)
		stored, err := s.ReadStored(e.Value.Ref, func() string { return fmt.Sprintf("delayed message in vhost %q", h.Name()) })
		if err != nil || !h.Declared() {
			s.Replica.Delays.Park(e)
			continue
		}
		size += stored.Message.Size()
		if sess := s.Replica.Clients.Session(stored.SessionQueue); sess != nil && !HostOf(sess.Queue().Host).Hooks.MayPublishWill(sess, stored.Message) {
			stored.Message = nil // it is discarded
		}
		batch = append(batch, DueMessage{
			entry: e, host: h, Message: stored.Message, ExtraKeys: stored.ExtraKeys, Lifetime: stored.Lifetime,
			IsWill: stored.SessionQueue != 0, IsNotice: e.Due <= s.NoticeTime(), Offer: offer, round: round,
		})
	}
	s.announce()
	return batch, atLarge
}

// ErrNotMoving is the error of a move whose messages the caller no longer has: the leader of a shard has changed since it got them.
var ErrNotMoving = errcode.Errorf(errcode.Unavailable, "the messages to be moved were taken back")

// run moves due messages until none is left or the store stops.
func (s mover) run() {
	for next := s.move(false); next != noneDue; {
		if next == largeDue {
			next = s.moveLarge()
		} else {
			next = s.move(false)
		}
	}
}

// A dueState says what a mover does next.
type dueState uint8

const (
	noneDue  dueState = iota
	moreDue           // messages may be due
	largeDue          // the next due message is large
)

// largeMoveTimeout is how long a move that is stuck keeps the large messages of other shards waiting.
const largeMoveTimeout = 5 * time.Second

// moveLarge moves a batch that may have a large message. Only one shard of a node has such a batch in memory at a time.
func (s mover) moveLarge() dueState {
	select {
	case s.store.movingLarge <- struct{}{}:
	case <-s.store.Done():
		return noneDue
	}
	turn := syncs.BeginTurn(largeMoveTimeout, func() { <-s.store.movingLarge })
	defer turn.End()
	return s.move(true)
}

// move moves one batch of due messages.
func (s mover) move(takesLarge bool) dueState {
	var batch []DueMessage
	var held, atLarge bool
	runs := s.Ask(func(*Shard) {
		if held = s.holdsNotices(); !held {
			batch, atLarge = s.take(s.store.Now(), takesLarge)
		}
	})
	switch {
	case held && syncs.Sleep(holdInterval, s.store.Done()):
		return moreDue
	case runs && len(batch) > 0:
		deliverDue(s.Shard, batch)
		s.nextDue.Moved()
		return moreDue
	case runs && atLarge:
		return largeDue
	}
	return noneDue
}

// deliverDue publishes due messages; neighbours with the same virtual host and encoding go together. From is their shard.
func deliverDue(from *Shard, batch []DueMessage) {
	for len(batch) > 0 {
		n := 1
		for n < len(batch) && batch[n].host == batch[0].host && sameEncoding(batch[n].Message, batch[0].Message) {
			n++
		}
		HostOf(batch[0].host).Hooks.DeliverDue(from, batch[:n])
		batch = batch[n:]
	}
}

func sameEncoding(a, b *message.Message) bool {
	return a == nil || b != nil && a.Encoding == b.Encoding
}
