package shard

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/dedup"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/divergence"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// checkLevel is the level of the logger that switches the check on. No configuration has it; see internal/testkit/digests.
const checkLevel = slog.LevelDebug - 4

// A check feeds each entry that a shard has applied to a detached replica, and logs an error if their digests differ then.
// It compares the parts that the entry names, and the whole state as often as a divergence.Budget allows.
//
// The shard makes some changes ahead of its log (see applier). So its state must equal that of the replica with the
// records of those changes applied: the records in later entries, and those that the queues have not handed over yet.
type check struct {
	shard   *Shard
	replica *Shard
	budget  divergence.Budget
	failed  bool // only the first difference is logged
}

// beginCheck starts the check with a state that equals the shard's, if the logger asks for it.
func (s *Shard) beginCheck(state func() *checkpoint.State) {
	if s.store.Logger().Enabled(context.Background(), checkLevel) {
		s.KeepEntries()
		s.check = &check{shard: s, replica: s.replicaOf(state())}
	}
}

// replicaOf returns a detached replica with a state that this process has captured, or has restored before.
func (s *Shard) replicaOf(c *checkpoint.State) *Shard {
	r := s.newReplica()
	must(r.restore(c))
	return r
}

// must is for errors about data that this process has encoded or decoded before.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

// applied is called when the shard has applied an entry.
func (c *check) applied(e raftgroup.Entry) {
	scope, err := divergence.ScopeOf(e.Index, e.Data, c.replica.captureScope)
	must(err)
	c.replica.applyForeign(e)
	if c.budget.Earn(e.Data) || scope == nil || !c.agrees(scope) { // a scope lacks the data of a virtual host that is being deleted
		c.compare()
	}
}

func (c *check) agrees(scope *divergence.Scope) bool {
	got, want := c.shard.captureScope(scope).Digest(), c.replica.captureScope(scope)
	return got == want.Digest() || got == c.ahead(want).Digest()
}

// compare compares the whole states.
func (c *check) compare() {
	got, want := c.shard.snapshot()(), c.replica.snapshot()()
	c.budget.Spend(want)
	if !c.failed && got.Digest() != want.Digest() {
		c.report(got, c.ahead(want), "applied")
	}
}

// captured is called with the state of a checkpoint, which must have nothing that the log lacks.
func (c *check) captured(got *checkpoint.State) { c.report(got, c.replica.snapshot()(), "checkpoint") }

func (c *check) report(got, want *checkpoint.State, when string) {
	if c.failed || got.Digest() == want.Digest() {
		return
	}
	c.failed = true
	const examples = 8
	extra, missing := got.Without(want), want.Without(got)
	c.shard.store.Logger().Error("shard differs from its replica", "shard", c.shard.number, "index", c.shard.Group().Applied(), "when", when,
		"shard only", extra[:min(len(extra), examples)], "replica only", missing[:min(len(missing), examples)])
}

// ahead returns a state of the replica with the changes that the shard has made ahead of its log.
func (c *check) ahead(state *checkpoint.State) *checkpoint.State {
	a := applier{shard: c.shard.replicaOf(state.Pack())}
	apply := func(entry []byte) { must(record.Each(entry, func(rec record.Record) { c.applyAhead(&a, rec) })) }
	c.shard.EachUnapplied(apply)
	for _, saved := range state.Queues {
		if q := c.shard.queues[saved.ID]; q != nil {
			apply(q.appendUnwritten(record.Begin(nil, 0)))
		}
	}
	return a.shard.snapshot()()
}

// applyAhead applies as much of a record as its proposer does before the commit.
func (c *check) applyAhead(a *applier, rec record.Record) {
	switch rec := rec.(type) {
	case *record.Return, *record.Annotate, *record.Receive, *record.Dead, *record.DeleteQueue:
		a.apply(rec)
	case *record.InUse:
		if q := c.shard.queues[rec.Queue]; q != nil && q.used == rec.Used {
			a.apply(rec)
		}
	case *record.ResolveWill:
		if sess := c.shard.sessionWith(rec.Queue); rec.State == record.WillReleased && c.shard.wills[sess] == nil { // by takeDue
			a.apply(rec)
		}
	case *record.Settle: // the proposer has the items in hand, where dead letters are like the others
		if q := a.shard.queues[rec.Queue]; q != nil && q.dead.Pending() != nil {
			for _, run := range rec.Runs {
				q.dead.Pending().Remove(run.First, run.Last, func(it *queue.Item) { q.state.Restore(*it) })
			}
		}
	}
}

// appendUnwritten appends the records that the queue's next effects write ahead of the log.
func (q *Queue) appendUnwritten(entry []byte) []byte {
	returned, received := q.state.Unwritten()
	entry = record.AppendAnnotations(record.AppendReturn(entry, q.id, returned), q.id, returned)
	return record.AppendReceive(entry, q.id, received)
}

// captureScope captures a part of the durable state.
func (s *Shard) captureScope(scope *divergence.Scope) *checkpoint.State {
	c := &checkpoint.State{Watermarks: s.watermarks.Clone()}
	s.captureTransactions(c)
	s.captureScopeOfClients(c, scope)
	for id, runs := range scope.Items {
		if q := s.queues[id]; q != nil {
			var all checkpoint.State
			q.capture(&all)
			c.AddItems(&all, runs.Overlap)
		}
	}
	for name := range scope.Claims {
		c.Claims = append(c.Claims, record.Claim{ClaimName: name, Holder: s.claims.Holder(name)})
	}
	entries := make(dedup.Table)
	for key := range scope.Dedup {
		entries[key] = s.dedup[key]
	}
	c.Packets, c.Tags, c.Shares = entries.Records()
	s.captureScopeOfMessages(c, scope)
	return c
}

// captureScopeOfClients captures the named clients, and the sessions of the named queues.
func (s *Shard) captureScopeOfClients(c *checkpoint.State, scope *divergence.Scope) {
	ids := slices.AppendSeq(slices.Collect(maps.Keys(scope.Clients)), maps.Keys(scope.Items))
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		if p := s.producers[id]; p != nil {
			p.capture(c)
		}
		sess := s.sessionWith(id)
		if sess == nil {
			continue
		}
		sess.capture(c, s.sessions[sess])
		if w := s.wills[sess]; w != nil && scope.Clients[id] {
			w.capture(c, sess)
		}
	}
}

func (s *Shard) captureScopeOfMessages(c *checkpoint.State, scope *divergence.Scope) {
	for t := range scope.Topics {
		if ref, ok := s.retainedPosition(retainedTopic{s.knownHost(t.VirtualHost), t.Name}); ok {
			c.Retained = append(c.Retained, checkpoint.Retained{VirtualHost: t.VirtualHost, Topic: t.Name, Ref: ref})
		}
	}
	named := make(map[checkpoint.Delayed]bool)
	maps.Copy(named, scope.Delayed)
	for _, w := range c.Wills {
		named[checkpoint.Delayed{VirtualHost: s.queues[w.Queue].host.name, Due: w.Due, Ref: w.Ref}] = true
	}
	for n := range named {
		d := delayed{host: s.knownHost(n.VirtualHost), ref: n.Ref}
		w := s.wills[s.scheduledWills[d]]
		if e, moves := s.moving[d]; moves && e.Due == n.Due || w != nil && w.claimed && w.due == n.Due || s.delays.Has(n.Due, d) {
			c.Delayed = append(c.Delayed, n)
		}
	}
}

// knownHost is hostOf for a question: it returns nil for a virtual host without data.
func (s *Shard) knownHost(name string) *Host { return cmp.Or(s.hosts[name], s.store.host(name)) }
