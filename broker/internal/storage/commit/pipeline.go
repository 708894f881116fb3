package commit

import (
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A Pipeline commits the operations on one state. Post, PostToGroup, Probe, Ask, AskGroup and Close are safe for concurrent use; all other methods are for
// operations and actions, on the pipeline's goroutine.
type Pipeline[S State] struct {
	state S
	now   func() int64
	inbox *inbox[S]
	leads chan struct{} // closed when the group takes proposals
	lead  sync.Once
	ended chan struct{} // closed when Run has returned

	group     *raftgroup.Group
	open      *proposal[S]   // the proposal that is being built; nil when nothing was written since the last one
	flight    []*proposal[S] // proposals whose actions have not run, oldest first
	timer     *time.Timer    // runs while open waits for more records; nil when it does not
	questions []*question[S] // of the current operations
	lost      error          // the loss of leadership that a proposal has met, until the group reports it
	job       func()         // see Suspend
	keeps     bool           // see KeepEntries
}

// A proposal is an entry with the actions that follow it.
type proposal[S State] struct {
	entry       []byte            // empty when it has no durable records
	buffer      *raftgroup.Buffer // of entry; nil if the proposal keeps its entry
	hasMessages bool              // the entry holds messages
	promised    bool              // see raftgroup.Proposal
	admitted    bool              // see raftgroup.Proposal
	essential   bool              // although it has messages
	enqueues    bool              // its actions enqueue messages, durable or not
	urgent      bool              // a caller waits for it; see lazyInterval
	due         time.Time         // when it becomes urgent; zero until finish has left it waiting
	actions     []Action[S]
	done        bool // it was applied, or never will be
	index       uint64
	err         error

	durability journal.Durability // of the entry: the strongest that one of its records needs
}

// MaxEntry is the size in bytes from which an entry is proposed without waiting for more.
const MaxEntry = 256 << 10

// Records for which no caller waits are written with the next entry for which one waits, or after lazyInterval, or
// when they have lazyBytes: an fsync of their own would delay the next one.
const (
	lazyInterval = 5 * time.Millisecond
	lazyBytes    = 64 << 10
)

// New returns a pipeline for a state. Limit returns how many bytes of operations may wait.
func New[S State](state S, now, limit func() int64) *Pipeline[S] {
	return &Pipeline[S]{state: state, now: now, inbox: newInbox[S](limit), leads: make(chan struct{}), ended: make(chan struct{})}
}

// Join creates the pipeline's raft group. The state is the group's Machine: its Apply must call Applied.
func (p *Pipeline[S]) Join(store *raftgroup.Store, o raftgroup.GroupOptions) (err error) {
	o.Notify = func(w *raftgroup.Write) { p.inbox.putAlways(&writtenOp[S]{pipeline: p, write: w}) }
	notify := o.Leading
	o.Leading = func(leading bool) {
		p.lost = nil
		if notify != nil {
			notify(leading)
		}
		if leading {
			p.lead.Do(func() { close(p.leads) })
		}
	}
	p.group, err = store.Group(o)
	return err
}

// SetGroup sets the pipeline's group while that restores a checkpoint, before Join has returned.
func (p *Pipeline[S]) SetGroup(g *raftgroup.Group) { p.group = g }

// Group returns the group; nil before Join.
func (p *Pipeline[S]) Group() *raftgroup.Group { return p.group }

// Leads returns a channel that is closed when the group takes proposals.
func (p *Pipeline[S]) Leads() <-chan struct{} { return p.leads }

// Post hands an operation to the pipeline. It blocks while the inbox is full. It returns false if the pipeline has
// ended and the operation was abandoned.
func (p *Pipeline[S]) Post(o Op[S]) bool { return p.inbox.put(o) }

// Close refuses further operations. Run returns when the accepted ones are committed.
func (p *Pipeline[S]) Close() { p.inbox.close() }

// Run is the pipeline's goroutine.
func (p *Pipeline[S]) Run() {
	defer close(p.ended)
	var ops []Op[S]
	p.work(p.now())
	for {
		if p.group.Congested() {
			p.awaitRoom()
		}
		var ok bool
		if ops, ok = p.inbox.take(ops, p.open != nil || len(p.flight) > 0 || p.group.Pending()); !ok {
			p.state.Stopped()
			if p.group.HasPeers() { // snapshots may be under way
				p.group.Stop()
			}
			return
		}
		now := p.now()
		for _, o := range ops {
			o.Run(p.state, now)
			p.group.CountStep()
		}
		p.answerQuestions()
		p.work(now)
	}
}

// congestionInterval is how often a congested pipeline looks again although its group has no news.
const congestionInterval = 100 * time.Millisecond

// awaitRoom serves the group alone while it is congested. The inbox fills meanwhile, and publishers wait.
func (p *Pipeline[S]) awaitRoom() {
	for p.group.Congested() {
		again := crash.AfterFunc(congestionInterval, func() { p.PostToGroup(func(*raftgroup.Group) {}) })
		p.inbox.takeExpected().Run(p.state, p.now())
		again.Stop()
		p.answerQuestions()
		p.work(p.now())
	}
}

// PostToGroup has the pipeline's goroutine call a function with its group. It never blocks, and the function does not wait
// for operations that are held back.
func (p *Pipeline[S]) PostToGroup(fn func(*raftgroup.Group)) { p.inbox.putAlways(&groupOp[S]{p, fn}) }

// Probe returns when the pipeline's goroutine has responded, which it does also while it waits for its log, or has ended.
func (p *Pipeline[S]) Probe() {
	answered := make(chan struct{})
	p.PostToGroup(func(*raftgroup.Group) { close(answered) })
	select {
	case <-answered:
	case <-p.ended:
	}
}

// work proposes the records of operations, and applies committed entries, until nothing is left to do.
func (p *Pipeline[S]) work(now int64) {
	for {
		p.finish(now)
		p.advanceGroup() // may apply, and so leave effects again
		if !p.state.HasEffects() && (p.open == nil || !p.open.ready()) {
			p.state.Flush()
			return
		}
	}
}

// finish runs the effects of operations and proposes their records.
func (p *Pipeline[S]) finish(now int64) {
	for p.state.HasEffects() || p.open != nil && p.open.ready() {
		p.state.RunEffects()
		if p.open != nil && p.open.ready() {
			p.Propose(now) // may run actions, which leave effects again
		}
	}
	if p.open == nil {
		return
	}
	if p.open.due.IsZero() {
		p.open.due = time.Now().Add(lazyInterval)
	}
	if p.timer == nil {
		p.timer = crash.AfterFunc(time.Until(p.open.due), func() { p.PostToGroup(p.endLazyWait) })
	}
}

// endLazyWait ends the wait of an entry for more records. In a busy pipeline the timer was started for an earlier entry, and
// finish starts it again.
func (p *Pipeline[S]) endLazyWait(*raftgroup.Group) {
	if p.timer = nil; p.open != nil && !p.open.due.IsZero() && !time.Now().Before(p.open.due) {
		p.open.urgent = true
	}
}

func (p *proposal[S]) ready() bool { return p.urgent || len(p.entry) >= lazyBytes }

// building returns the proposal that is being built.
func (p *Pipeline[S]) building() *proposal[S] {
	if p.open == nil {
		p.open = &proposal[S]{durability: journal.None}
	}
	return p.open
}

// Write returns the entry that is being built, for the caller to append a record with a durability, and the offset of that record.
func (p *Pipeline[S]) Write(now int64, d journal.Durability) (entry *[]byte, at uint32) {
	o := p.building()
	o.durability = min(o.durability, d)
	if len(o.entry) == 0 {
		if !p.keeps {
			o.buffer = raftgroup.NewBuffer()
			o.entry = o.buffer.Data
		}
		o.entry = binary.AppendVarint(o.entry, now)
	}
	return &o.entry, uint32(len(o.entry))
}

// Open begins an entry if none is being built, so that Proposing is called within lazyInterval. Hurry has that happen at once.
func (p *Pipeline[S]) Open()  { p.building() }
func (p *Pipeline[S]) Hurry() { p.building().urgent = true }

// HasRecords reports whether the entry that is being built has a record.
func (p *Pipeline[S]) HasRecords() bool { return p.open != nil && len(p.open.entry) > 0 }

// SetHasMessages marks the last record as one with messages: when the disk is full, such entries are refused.
func (p *Pipeline[S]) SetHasMessages() { p.building().hasMessages = true }

// Promise marks the entry that is being built as raftgroup.Proposal.Promised.
func (p *Pipeline[S]) Promise() { p.building().promised = true }

// SetAdmitted marks the entry that is being built as raftgroup.Proposal.Admitted.
func (p *Pipeline[S]) SetAdmitted() { p.building().admitted = true }

// SetEssential marks the entry that is being built as raftgroup.Proposal.Essential, also if it has messages.
func (p *Pipeline[S]) SetEssential() { p.building().essential = true }

// OnCommit adds an action to the entry that is being built; a caller waits for it.
func (p *Pipeline[S]) OnCommit(a Action[S]) {
	p.OnLazyCommit(a)
	p.open.urgent = true
}

// OnEnqueue is OnCommit for an action that brings messages to queues; see Enqueuing.
func (p *Pipeline[S]) OnEnqueue(a Action[S]) {
	p.OnCommit(a)
	p.open.enqueues = true
}

// OnLazyCommit is OnCommit for an action for which no caller waits.
func (p *Pipeline[S]) OnLazyCommit(a Action[S]) {
	o := p.building()
	o.actions = append(o.actions, a)
}

// Enqueuing reports whether messages are on their way to queues.
func (p *Pipeline[S]) Enqueuing() bool {
	enqueues := func(o *proposal[S]) bool { return o.enqueues }
	return p.open != nil && p.open.enqueues || slices.ContainsFunc(p.flight, enqueues)
}

// Full reports whether the entry that is being built has grown enough to be proposed.
func (p *Pipeline[S]) Full() bool { return p.open != nil && len(p.open.entry) >= MaxEntry }

// ProposeIfFull proposes the entry that is being built if it is Full.
func (p *Pipeline[S]) ProposeIfFull(now int64) {
	if p.Full() {
		p.Propose(now)
	}
}

// MakeRoom proposes the entry that is being built unless it has room for so many more bytes.
func (p *Pipeline[S]) MakeRoom(now int64, bytes int) {
	if p.HasRecords() && len(p.open.entry)+bytes > MaxEntry {
		p.Propose(now)
	}
}

// Propose ends the entry that is being built. Its actions run when it and all entries before it are applied.
func (p *Pipeline[S]) Propose(now int64) {
	o := p.open
	if o == nil {
		return
	}
	p.state.Proposing(now)
	p.open = nil
	p.flight = append(p.flight, o)
	if len(o.entry) > 0 {
		entry, buffer := o.takeEntry()
		err := p.group.Propose(raftgroup.Proposal{
			Data: entry, Buffer: buffer, Essential: o.essential || !o.hasMessages, Promised: o.promised, Admitted: o.admitted,
			Durability: o.durability, Tag: o,
		})
		if err == nil {
			return
		}
		var records []byte
		if o.hasMessages && (errors.Is(err, journal.ErrFull) || errors.Is(err, journal.ErrTooLarge)) {
			err, records = messagesRefused{err}, entry
		}
		p.state.Refused(now, err, records, o.durability)
		buffer.Free()
		o.err = err
	}
	o.done = true
	p.advance(now)
}

// takeEntry returns the entry for the group, with its buffer. A proposal without a buffer keeps the entry too.
func (p *proposal[S]) takeEntry() ([]byte, *raftgroup.Buffer) {
	entry, buffer := p.entry, p.buffer
	if buffer != nil {
		buffer.Data, p.entry, p.buffer = entry, nil, nil
	}
	return entry, buffer
}

// KeepEntries makes proposals keep their entries until their actions have run, for EachUnapplied.
func (p *Pipeline[S]) KeepEntries() { p.keeps = true }

// EachUnapplied calls fn for the entries whose actions have not run, oldest first. It needs KeepEntries.
func (p *Pipeline[S]) EachUnapplied(fn func(entry []byte)) {
	for _, o := range append(slices.Clip(p.flight), p.open) {
		if o != nil && len(o.entry) > 0 {
			fn(o.entry)
		}
	}
}

// Applied runs the actions of an entry that the group has applied; the Apply method of the state calls it.
// It returns false if another process proposed the entry, or this node before a restart or FailAll.
func (p *Pipeline[S]) Applied(e raftgroup.Entry, proposed any) bool {
	o, ok := proposed.(*proposal[S])
	if ok = ok && !o.done; ok {
		o.index, o.done = e.Index, true
		p.advance(p.now())
	}
	return ok
}

// Dropped fails the actions of a proposal that did not become an entry.
func (p *Pipeline[S]) Dropped(proposed any, err error) {
	o := proposed.(*proposal[S])
	o.err, o.done = err, true
	p.advance(p.now())
}

// FailAll fails the actions of all proposals, including the one that is being built. Their entries may still be applied.
func (p *Pipeline[S]) FailAll(err error) {
	if p.open != nil {
		p.flight, p.open = append(p.flight, p.open), nil
	}
	for _, o := range p.flight {
		o.err, o.done = err, true
	}
	p.advance(p.now())
}

// advance runs the actions of finished proposals, in order.
func (p *Pipeline[S]) advance(now int64) {
	for len(p.flight) > 0 && p.flight[0].done {
		o := p.flight[0]
		p.flight[0] = nil
		p.flight = p.flight[1:]
		if errors.Is(o.err, raftgroup.ErrNotLeading) {
			p.lost = o.err
		} else if o.err == nil && o.index == 0 { // without an entry, it vouches for those before it
			o.err = p.lost
		}
		for _, a := range o.actions {
			if o.err != nil {
				a.Fail(p.state, o.err)
			} else {
				a.Commit(p.state, now, o.index)
			}
		}
	}
}

// messagesRefused is the error of a refused entry with messages: the disk is full, or the entry too large.
type messagesRefused struct{ error }

func (e messagesRefused) Unwrap() error { return e.error }

// Repeats reports whether an action that failed with err must write its record again: the log refused the messages
// beside the record, and accepts entries without messages.
func Repeats(err error) bool { return errors.As(err, new(messagesRefused)) }

// writtenOp reports a finished write of the group to the journal.
type writtenOp[S State] struct {
	pipeline *Pipeline[S]
	write    *raftgroup.Write
}

func (o *writtenOp[S]) Size() int64  { return 0 }
func (o *writtenOp[S]) Abandon()     {}
func (o *writtenOp[S]) Run(S, int64) { o.pipeline.group.HandleWritten(o.write) }
func (o *writtenOp[S]) expected()    {}

// groupOp is a call of PostToGroup.
type groupOp[S State] struct {
	pipeline *Pipeline[S]
	call     func(*raftgroup.Group)
}

func (o *groupOp[S]) Size() int64  { return 0 }
func (o *groupOp[S]) Abandon()     {}
func (o *groupOp[S]) Run(S, int64) { o.call(o.pipeline.group) }
func (o *groupOp[S]) expected()    {}
