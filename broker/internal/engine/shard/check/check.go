// Package check compares a running shard with a detached replica after every entry. Only builds with the tag faults or invariants
// contain it.
package check

import (
	"log/slog"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/divergence"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// Level is the level of the logger that switches the check on. No configuration has it; see internal/testkit/digests.
const Level = slog.LevelDebug - 4

// A Check feeds each entry that a shard has applied to a detached replica, and logs an error if their digests differ then.
// It compares the parts that the entry names, and the whole state as often as a divergence.Budget allows.
//
// The shard makes some changes ahead of its log (see package state). So its state must equal the replica's state with the
// records of those changes applied: the records in later entries, and those that the queues have not handed over yet.
type Check struct {
	shard   Shard
	own     *state.Replica
	logger  *slog.Logger
	replica *state.Replica
	budget  divergence.Budget
	failed  bool // only the first difference is logged
}

// A Shard is the log of the shard that is checked.
type Shard interface {
	Group() *raftgroup.Group
	EachUnapplied(fn func(entry []byte))
}

// New begins a check of a shard's replica, whose state is initial. The methods of a nil Check do nothing.
func New(s Shard, own *state.Replica, initial *checkpoint.State, logger *slog.Logger) *Check {
	return &Check{shard: s, own: own, replica: detach(own, initial), logger: logger}
}

// must is for errors about data that this process has encoded or decoded before.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

// Applied is called when the shard has applied an entry.
func (c *Check) Applied(e raftgroup.Entry) {
	if c == nil {
		return
	}
	scope, err := divergence.ScopeOf(e.Index, e.Data, c.replica.CaptureScope)
	must(err)
	c.replica.Replay(e)
	if c.budget.Earn(e.Data) || scope == nil || !c.agrees(scope) { // a scope lacks the data of a virtual host that is being deleted
		c.Compare()
	}
}

func (c *Check) agrees(scope *divergence.Scope) bool {
	got, want := c.own.CaptureScope(scope).Digest(), c.replica.CaptureScope(scope)
	return got == want.Digest() || got == c.ahead(want).Digest()
}

// Compare compares the whole states.
func (c *Check) Compare() {
	if c == nil {
		return
	}
	got, want := c.own.Snapshot()(), c.replica.Snapshot()()
	c.budget.Spend(want)
	if !c.failed && got.Digest() != want.Digest() {
		c.report(got, c.ahead(want), "applied")
	}
}

// Captured is called before a checkpoint, which must have nothing that the log lacks.
func (c *Check) Captured() {
	if c != nil {
		c.report(c.own.Snapshot()(), c.replica.Snapshot()(), "checkpoint")
	}
}

// ahead returns a state of the replica with the changes that the shard has made ahead of its log.
func (c *Check) ahead(base *checkpoint.State) *checkpoint.State {
	r := detach(c.own, base.Pack())
	apply := func(entry []byte) { must(record.Each(entry, func(rec record.Record) { c.applyAhead(r, rec) })) }
	c.shard.EachUnapplied(apply)
	for _, saved := range base.Queues {
		if q := c.own.Queues.Get(saved.ID); q != nil {
			apply(appendUnwritten(q, record.Begin(nil, 0)))
		}
	}
	return r.Snapshot()()
}

// applyAhead applies as much of a record as its proposer does before the commit.
func (c *Check) applyAhead(r *state.Replica, rec record.Record) {
	switch rec := rec.(type) {
	case *record.Return, *record.Annotate, *record.Receive, *record.Dead, *record.DeleteQueue, *record.SetAside, *record.Bury, *record.GroupState:
		r.Apply(0, 0, rec)
	case *record.InUse:
		if q := c.own.Queues.Get(rec.Queue); q != nil && q.Used == rec.Used {
			r.Apply(0, 0, rec)
		}
	case *record.ResolveWill:
		if sess := c.own.Clients.Session(rec.Queue); rec.State == record.WillReleased && c.own.Wills.Of(sess) == nil { // by mover.take
			r.Apply(0, 0, rec)
		}
	case *record.Settle: // the proposer has the items in hand, where dead letters are like the others
		if q := r.Queues.Get(rec.Queue); q != nil {
			takeInHand(q, rec.Runs)
		}
	}
}

// takeInHand makes pending dead letters and retrying items plain items.
func takeInHand(q *state.Queue, runs []record.Run) {
	for _, run := range runs {
		var items []queue.Item
		collect := func(it *queue.Item) { items = append(items, *it) }
		if q.Dead.Pending() != nil {
			q.Dead.Pending().Remove(run.First, run.Last, collect)
		}
		if q.Items.Aside().Retrying > 0 {
			q.Items.Remove(run.First, run.Last, collect)
		}
		for _, it := range items {
			q.Items.Restore(it)
		}
	}
}

// appendUnwritten appends the records that the queue's next effects write ahead of the log.
func appendUnwritten(q *state.Queue, entry []byte) []byte {
	returned, aside, received := q.Items.Effects.Unwritten()
	entry = record.AppendAnnotations(record.AppendReturn(entry, q.ID, returned), q.ID, returned)
	entry = record.Append(entry, &record.SetAside{Queue: q.ID, Items: aside})
	return record.AppendReceive(entry, q.ID, received)
}

// detach returns a detached replica of a shard with a state that this process has captured, or has restored before.
func detach(own *state.Replica, c *checkpoint.State) *state.Replica {
	r := own.Detached()
	must(r.Restore(c))
	return r
}

func (c *Check) report(got, want *checkpoint.State, when string) {
	if c.failed || got.Digest() == want.Digest() {
		return
	}
	c.failed = true
	const examples = 8
	extra, missing := got.Without(want), want.Without(got)
	c.logger.Error("shard differs from its replica", "shard", c.own.Number(), "index", c.shard.Group().Applied(), "when", when,
		"shard only", extra[:min(len(extra), examples)], "replica only", missing[:min(len(missing), examples)])
}
