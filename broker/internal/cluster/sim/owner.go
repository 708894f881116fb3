package sim

import (
	"iter"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/compaction"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// owner is the goroutine of a group. Like a shard, it makes a whole list of calls before one Advance: steps, ticks and finished
// writes from its inbox, and proposals between them.
type owner struct {
	process *process
	id      int
	group   *raftgroup.Group
	inbox   []func(*raftgroup.Group)

	stranded bool   // it was cut off as a leader, and no later one has reached it
	led      uint64 // in this term
}

func newOwner(p *process, id int, founds bool) (o *owner, err error) {
	o = &owner{process: p, id: id}
	options := p.app.options(id)
	options.ID, options.Replica, options.Send = uint32(id), p.member, p.replication.Send
	if founds {
		options.Voters = []uint64{p.member}
	}
	if id == 0 {
		p.catalogue = &catalogue{Machine: options.Machine, owner: o}
		options.Machine = p.catalogue
	}
	options.Notify = func(w *raftgroup.Write) { o.post(func(g *raftgroup.Group) { g.HandleWritten(w) }) }
	leading := options.Leading
	options.Leading = func(leads bool) {
		if leads {
			p.w.history.elected(p, o.group)
		}
		leading(leads)
	}
	o.group, err = p.store.Group(options)
	return o, err
}

func (o *owner) post(f func(*raftgroup.Group)) { o.inbox = append(o.inbox, f) }

// serve gives each owner a round, in which clients may act.
func (p *process) serve(clients bool) {
	w := p.w
	for _, o := range p.owners {
		n, acts := len(o.inbox), 0
		if n > 0 && w.chance(w.settings.lazy) {
			n = w.rng.IntN(n)
		}
		if clients && !w.weather.ended && w.chance(p.app.eagerness(o.id, n)) {
			acts = 1 + w.rng.IntN(3)
		}
		if n+acts > 0 {
			o.round(n, acts)
		}
	}
}

// round makes the first calls of the inbox and some of clients, in a random order, and then advances the group.
func (o *owner) round(calls, acts int) {
	p := o.process
	for next := 0; next < calls || acts > 0; {
		if acts > 0 && p.w.rng.IntN(calls-next+acts) < acts {
			acts--
			p.app.act(o.id)
		} else {
			o.inbox[next](o.group)
			next++
		}
	}
	o.inbox = o.inbox[:copy(o.inbox, o.inbox[calls:])]
	o.group.Advance()
	p.w.history.advanced(p, o.group)
	p.app.advanced(o.id)
}

// compactor runs the broker's compactor as a coroutine, which lets the rest of the world continue between its steps.
type compactor struct {
	resume  func() (struct{}, bool)
	stop    func()
	nextRun int64
}

// stopped is the panic that ends a compactor whose process has ended.
type stopped struct{}

func (c *compactor) begin(p *process) {
	c.resume, c.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if v := recover(); v != nil && v != (stopped{}) {
				panic(v)
			}
		}()
		pause := func() {
			if !yield(struct{}{}) {
				panic(stopped{})
			}
		}
		for real := newCompactor(p, pause); ; pause() {
			if real.Run(); p.w.chance(10) {
				real.CheckpointAll()
			}
			c.nextRun = p.w.now + p.w.between(100, 700)
		}
	})
}

func newCompactor(p *process, pause func()) *compaction.Compactor {
	owners := make([]compaction.Owner, len(p.owners))
	for i, o := range p.owners {
		owners[i] = func(question func(*raftgroup.Group)) bool {
			if p.w.chance(15) {
				pause()
			}
			o.post(question)
			o.round(len(o.inbox), 0)
			return true
		}
	}
	return compaction.New(compaction.Options{
		Journal: p.journal, Groups: owners, SegmentBytes: p.journal.SegmentBytes, Logger: p.logger(), Yield: pause,
	})
}

func (c *compactor) turn(p *process) {
	if p.w.now >= c.nextRun && p.replication.Verified() {
		c.resume()
	}
}
