package link

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/scratch"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A stalled flow whose source cannot take messages back spills its window to scratch files. The source stays open, and notices nothing:
// its deliveries are settled later, and in their order. The invariants of a pump that has a spill:
//
//   - The spill has all deliveries that the pump has taken and not settled. The window has copies of the first ones, or is empty.
//   - The inbox has no room. Deliveries that were already on their way join the spill.
//   - The copies count in the lanes budget.Stalled and budget.Moving, since the pump can drop them as if it gave them back to a queue.
//
// To end the source instead would lose the messages of a clean session, of QoS 0 and of an auto-delete queue. It would also use up a peer's
// delivery limit, with one delivery for each attempt.

// writtenInterval is how often a spill asks whether its runs have left memory.
const writtenInterval = 100 * time.Millisecond

var errDamagedSpill = errors.New("a scratch file is damaged")

// A spill has the deliveries of one source on disk.
type spill struct {
	set      *scratch.Set
	runs     []spilledRun
	messages int             // that are not settled; the runs have further ones after truncate
	loaded   *budget.Account // of the window; nil while that is empty
	closed   chan struct{}
}

// A spilledRun has one large message, or small ones of about scratch.RunBytes.
type spilledRun struct {
	id                uint64
	bytes             int64 // of memory, when it is loaded
	messages, settled int
}

// unsettled returns how many deliveries the pump has, in memory or on disk.
func (p *pump) unsettled() int {
	if p.spill != nil {
		return p.spill.messages
	}
	return len(p.entries)
}

// spillWindow frees the memory of a pump that a stall has interrupted.
func (p *pump) spillWindow(ctx context.Context) {
	p.closeTarget() // it has copies of the messages
	p.refused = false
	p.takeDeliveries(ctx)
	if p.stopped {
		p.deliveries, _ = p.inbox.Take(p.deliveries) // the source gets them back
		clear(p.deliveries)
	}
	switch {
	case p.spill != nil:
		p.remove(len(p.entries))
		p.spill.unload()
	case len(p.entries) > 0:
		p.spill = &spill{set: p.scratch.NewSet(nil), closed: make(chan struct{})}
		p.spillFrom(0)
	}
	p.trim()
	if p.spill != nil {
		p.inbox.Spill()
	}
}

// spillFrom moves the entries from an index on out of the window, to the end of the spill.
func (p *pump) spillFrom(first int) {
	s, unwritten := p.spill, p.budget.OpenLane(budget.Keeping, p.vhost)
	for rest := p.entries[first:]; len(rest) > 0; {
		run := spilledRun{id: s.set.NewID()}
		for run.messages < len(rest) && (run.messages == 0 || run.bytes+rest[run.messages].size <= scratch.RunBytes) {
			run.bytes += rest[run.messages].size
			run.messages++
		}
		data := make([]byte, 0, run.bytes)
		for i := range run.messages {
			data = rest[i].append(data)
		}
		s.set.Add(run.id, data, 1)
		unwritten.Add(run.bytes)
		s.runs, s.messages = append(s.runs, run), s.messages+run.messages
		clear(rest[:run.messages])
		rest = rest[run.messages:]
	}
	p.entries, p.next = p.entries[:first], min(p.next, first)
	f := p.flow
	f.running.Go(func() { // ends when the runs are written, or with the spill
		defer crash.Contain(f)
		defer unwritten.Close()
		for f.scratch.Unwritten() > 0 && syncs.Sleep(writtenInterval, s.closed) {
		}
	})
}

// load fills an empty window from the spill, when the target is open and the lane has room. It may wait for that room.
func (p *pump) load(ctx context.Context) {
	s := p.spill
	if s == nil || len(p.entries) > 0 || p.target == nil {
		return
	}
	lane, run := budget.Moving, s.runs[0]
	if p.stall.lasts() {
		lane = budget.Stalled
	}
	s.loaded = p.budget.OpenLane(lane, p.vhost)
	if !s.loaded.IsCrowded() && s.loaded.MayDeliver(run.bytes) {
		s.loaded.Promise(run.bytes)
	} else if !s.loaded.AwaitPromise(run.bytes, ctx.Done()) {
		s.unload()
		return
	}
	if err := p.addRun(run); err != nil {
		p.closeSource()
		p.fail("source", fmt.Errorf("messages cannot be read back from the disk, and are lost unless the source delivers them again: %w", err))
		return
	}
	p.stall.watch(s.loaded, p.inbox)
	p.stall.received()
	if lane == budget.Stalled {
		p.retryFirst()
	}
}

// addRun adds the unsettled deliveries of a run to the window.
func (p *pump) addRun(run spilledRun) error {
	data, err := p.spill.set.Read(run.id)
	if err != nil {
		return err
	}
	in := codec.NewReader(data, errDamagedSpill)
	for n := range min(run.messages, run.settled+p.spill.messages) {
		d, state, reason := readEntry(&in)
		if in.Err() != nil || n < run.settled {
			continue
		}
		e := p.add(d)
		e.size, e.state, e.reason = 0, state, reason
		if state == unsent || state == diverted {
			p.prepare(&e.message, d.Redelivered)
		}
		if p.probing && (state == diverted || state > accepted) {
			e.state = skipped
		}
		p.diverts, p.blocked = p.diverts || e.state == diverted, p.blocked || e.state == unreadable
	}
	return in.Err()
}

// settleSpilled removes the oldest deliveries from the spill, and ends it after the last one.
func (p *pump) settleSpilled(n int) {
	s := p.spill
	s.messages -= n
	s.runs[0].settled += n
	if s.runs[0].settled == s.runs[0].messages {
		s.set.Release(s.runs[0].id)
		s.runs = s.runs[1:]
	}
	if len(p.entries) == 0 {
		s.unload()
	}
	if s.messages == 0 {
		p.closeSpill()
		p.stall.watch(p.account, p.inbox)
		p.inbox.EndSpill()
	}
}

// truncate keeps the deliveries that the window has, or else the first one.
func (s *spill) truncate(loaded int) {
	s.messages = max(loaded, 1)
	if loaded == 0 {
		s.unload()
	}
}

func (s *spill) unload() {
	s.loaded.Close()
	s.loaded = nil
}

func (p *pump) closeSpill() {
	if s := p.spill; s != nil {
		p.spill = nil
		s.unload()
		s.set.Unpin()
		close(s.closed)
	}
}

// The flags of a spilled entry.
const (
	flagRedelivered = 1 << iota
	flagMessage     // an unreadable delivery has none
)

// append writes an entry that awaits no answer:
//
//	tag uvarint | state uvarint | flags uvarint | reason | [message]
func (e *entry) append(dst []byte) []byte {
	flags, reason := uint64(0), ""
	if e.redelivered {
		flags |= flagRedelivered
	}
	if e.original.Encoding != 0 {
		flags |= flagMessage
	}
	if e.reason != nil {
		reason = shorten(e.reason)
	}
	dst = codec.AppendText(codec.AppendNumbers(dst, e.tag, uint64(e.state), flags), reason)
	if flags&flagMessage == 0 {
		return dst
	}
	return e.original.AppendForPeer(dst)
}

// readEntry reads what entry.append has written. The message aliases the input.
func readEntry(in *codec.Reader) (d end.Delivery, state entryState, reason error) {
	d = end.Delivery{Message: new(message.Message), Tag: in.Uvarint()}
	state, flags := entryState(in.Uvarint()), in.Uvarint()
	if text := in.Text(); text != "" {
		reason = errors.New(text)
	}
	if flags&flagMessage != 0 {
		d.Message.ReadFromPeer(in, 0)
	}
	d.Message.Owned, d.Redelivered = true, flags&flagRedelivered != 0
	return d, state, reason
}
