package shard

import (
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/delay"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/schedule"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// A message can be published now and routed later. Until then a durable one waits in the log of a shard, which keeps
// its position and time; others wait in memory. When its time comes, it is routed, and the move is a transaction:
// out of the log's delayed messages and into the durable queues, wherever those are, as a whole. So it is there
// once, whatever crashes. Parts that are not durable, such as deliveries of QoS 0 and transient queues, follow the
// transaction; a retained message is set before it, as setting it twice does no harm.

// delayed is a message that waits in the log of a shard. It is a key of the shard's schedule.
type delayed struct {
	host *Host
	ref  queue.Ref
}

// delayedEntry is a delayed message with its time.
type delayedEntry = schedule.Entry[delayed]

// DueMessage is a delayed message whose time has come. Message is nil for a will that its user may not publish any more.
type DueMessage struct {
	delayedEntry // without a reference if the message waited in memory
	host         *Host
	Message      *message.Message
	ExtraKeys    []string
	Lifetime     int64 // of a will, in milliseconds from now on; zero is for ever, or as the message says
}

// Delay has the time and the further keys of a message that waits in a shard. AdmitDelayed has counted it.
type Delay struct {
	Host      *Host
	Due       int64 // milliseconds since 1970
	ExtraKeys []string
}

// DelayTransient makes messages wait in memory. AdmitDelayed has counted them.
func (h *Host) DelayTransient(list []TransientDelay) { h.store.transientDelays.Add(list) }

// CancelDelayed is the reverse of AdmitDelayed, for messages that were not handed over.
func (h *Host) CancelDelayed(n int64) { h.delayed.Add(-n) }

// AdmitDelayed counts n more delayed messages if the limit and the memory budget allow them.
func (h *Host) AdmitDelayed(n int64) error {
	if n == 0 {
		return nil
	}
	if err := h.delayed.account.CheckStored(n*delayedBytes, "a delayed message"); err != nil {
		return err
	}
	limit := int64(h.store.Limits().DelayedMessages)
	if h.delayed.Add(n) > limit {
		h.delayed.Add(-n)
		return errcode.Errorf(errcode.TooMany, "vhost '%s' has %d delayed messages, as many as limits.delayedMessages allows", h.name, limit)
	}
	return nil
}

// pendingDelay is a delayed message on its way to the log.
type pendingDelay struct {
	record record.Delay
	host   *Host
	token  uint64
}

// writeDelay writes a message that waits for its time.
func (s *Shard) writeDelay(now int64, d journal.Durability, it Enqueue) record.Delay {
	entry, at := s.Write(now, d)
	rec := record.Delay{Offset: at, VirtualHost: it.Delay.Host.name, Due: it.Delay.Due, ExtraKeys: it.Delay.ExtraKeys, Message: it.Message}
	*entry = record.AppendDelay(*entry, rec.VirtualHost, rec.Due, rec.ExtraKeys, rec.Message)
	s.SetHasMessages()
	return rec
}

// undelay drops a delayed message that was moved or discarded.
func (s *Shard) undelay(d delayed) {
	s.removeLive(d.ref)
	d.host.delayed.Add(-1)
}

// announceDue notifies the clock of the time when the next message is due.
func (s *Shard) announceDue() {
	due, some := s.delays.Next()
	s.nextDue.Set(due, some && !s.following.Load())
}

// eachDelayed calls fn for each delayed message that the log has.
func (s *Shard) eachDelayed(fn func(delayed)) {
	s.delays.Each(fn)
	for d := range s.moving {
		fn(d)
	}
	for _, w := range s.wills {
		if w.due == never || w.claimed { // others are among the delayed messages
			fn(w.delayed)
		}
	}
	for _, p := range s.prepared {
		for _, e := range p.due {
			fn(e.Value)
		}
		for _, e := range p.delays {
			fn(e.Value)
		}
	}
}

// maxDueBytes is the size after which a batch of due messages gets no more.
const maxDueBytes = 1 << 20

// takeDue takes messages whose time has come. The shard keeps them in moving until the transaction that moves them.
func (s *Shard) takeDue(now int64) (batch []DueMessage) {
	for size := 0; !s.following.Load() && len(batch) < delay.MaxBatch && size < maxDueBytes; {
		e, ok := s.delays.Take(now)
		if !ok {
			break
		}
		s.moving[e.Value] = e
		if sess := s.scheduledWills[e.Value]; sess != nil { // a will that is being moved cannot be cancelled any more
			s.writeRecord(now, journal.Always, sess.resolution(record.WillReleased, e.Due))
			s.releaseWill(e.Value)
		}
		stored, err := s.bodies.ReadStored(e.Value.ref)
		if err != nil {
			s.damaged(fmt.Errorf("delayed message in vhost %q: %w", e.Value.host.name, err))
		}
		if err != nil || !e.Value.host.declared() { // it stays in moving, and so in the log, until unpark or the next start
			s.parked = append(s.parked, e)
			continue
		}
		size += stored.Message.Size()
		if q := s.queues[stored.SessionQueue]; q != nil && q.session != nil && !q.host.Hooks.MayPublishWill(q.session, stored.Message) {
			stored.Message = nil // it is discarded
		}
		batch = append(batch, DueMessage{delayedEntry: e, host: e.Value.host, Message: stored.Message, ExtraKeys: stored.ExtraKeys, Lifetime: stored.Lifetime})
	}
	s.announceDue()
	return batch
}

// unpark schedules some parked messages again: their bodies were repaired, or their virtual host was declared.
func (s *Shard) unpark(which func(delayed) bool) {
	s.parked = slices.DeleteFunc(s.parked, func(e delayedEntry) bool {
		_, waits := s.moving[e.Value] // otherwise its virtual host was dropped
		if waits && !which(e.Value) {
			return false
		}
		if waits {
			delete(s.moving, e.Value)
			s.delays.Add(e.Due, e.Value)
		}
		return true
	})
	s.announceDue()
}

// ErrNotMoving is the error of a move whose messages the caller no longer has: the leader of a shard has changed since it got them.
var ErrNotMoving = errcode.Errorf(errcode.Unavailable, "delayed messages were taken back")

// moveDue moves due messages until none is left or the store stops.
func (s *Shard) moveDue() {
	for {
		var batch []DueMessage
		if !s.Ask(func(s *Shard) { batch = s.takeDue(s.store.Now()) }) || len(batch) == 0 {
			return
		}
		s.store.deliver(s, batch)
		s.nextDue.Moved()
	}
}

// never is the due time of a will whose connection lives.
const never = 0

// deliver publishes due messages; neighbours with the same virtual host and encoding go together. From is the shard
// that they waited in; nil when they waited in memory.
func (st *Store) deliver(from *Shard, batch []DueMessage) {
	for len(batch) > 0 {
		n := 1
		for n < len(batch) && batch[n].host == batch[0].host && sameEncoding(batch[n].Message, batch[0].Message) {
			n++
		}
		batch[0].host.Hooks.DeliverDue(from, batch[:n])
		batch = batch[n:]
	}
}

func sameEncoding(a, b *message.Message) bool {
	return a == nil || b != nil && a.Encoding == b.Encoding
}

// TransientDelay is a message that waits in memory, with its time.
type TransientDelay = schedule.Entry[delay.Message[*Host]]

// deliverTransient publishes due messages that waited in memory.
func (st *Store) deliverTransient(due []delay.Message[*Host]) {
	batch := make([]DueMessage, len(due))
	for i, m := range due {
		batch[i] = DueMessage{host: m.Host, Message: m.Message}
		if m.ExtraKeys != nil {
			batch[i].ExtraKeys = *m.ExtraKeys
		}
		m.Host.delayed.Add(-1)
	}
	st.deliver(nil, batch)
}
