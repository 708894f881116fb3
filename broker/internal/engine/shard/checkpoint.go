package shard

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/schedule"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// Capture captures the shard's durable state when nothing is on its way to the log.
func (s *Shard) Capture() func(*raftgroup.CheckpointWriter) error {
	if s.started.Load() && !bugs.CaptureInFlight && !s.Quiesce() {
		return nil // the compactor asks again
	}
	if s.check != nil {
		s.check.captured(s.snapshot()())
	}
	index, finish := s.Group().Applied(), s.snapshot()
	return func(w *raftgroup.CheckpointWriter) error {
		c := finish()
		if s.logsDigests() {
			s.logDigest(c, index, "checkpoint")
		}
		c.Write(w)
		return nil
	}
}

func (s *Shard) logsDigests() bool {
	return s.store.Logger().Enabled(context.Background(), slog.LevelDebug)
}

func (s *Shard) logDigest(c *checkpoint.State, index uint64, when string) {
	s.store.Logger().Debug("shard digest", "shard", s.number, "index", index, "digest", c.Digest().String(), "when", when)
}

func (s *Shard) logCurrentDigest(when string) {
	if s.logsDigests() && s.Group().Err() == nil {
		s.logDigest(s.snapshot()(), s.Group().Applied(), when)
	}
}

// snapshot captures the shard's durable state as it is. It costs the shard little: packed items are shared, and finish,
// which sorts the delayed messages, may run on another goroutine.
func (s *Shard) snapshot() (finish func() *checkpoint.State) {
	c := &checkpoint.State{LastID: s.lastID, Level: s.level, Watermarks: s.watermarks.Clone(), Claims: s.claims.All()}
	s.captureClients(c)
	for _, q := range s.queues {
		q.capture(c)
	}
	s.captureTransactions(c)
	s.eachRetained(func(h *Host, topic string, ref queue.Ref) {
		c.Retained = append(c.Retained, checkpoint.Retained{VirtualHost: h.name, Topic: topic, Ref: ref})
	})
	delays := slices.AppendSeq(s.delays.Entries(), maps.Values(s.moving))
	for sess, w := range s.wills {
		w.capture(c, sess)
		if w.claimed {
			delays = append(delays, delayedEntry{Due: w.due, Value: w.delayed})
		}
	}
	return func() *checkpoint.State {
		schedule.Sort(delays)
		c.Delayed = captureDelayed(delays)
		return c
	}
}

// captureClients captures sessions and producers. Only the shard's goroutine changes the fields that it reads.
func (s *Shard) captureClients(c *checkpoint.State) {
	for sess, expiry := range s.sessions {
		sess.capture(c, expiry)
	}
	for _, p := range s.producers {
		p.capture(c)
	}
	c.Packets, c.Tags, c.Shares = s.dedup.Records()
}

func (s *Session) capture(c *checkpoint.State, expiry uint32) {
	state := record.SessionState{ClientID: s.clientID, QueueID: s.queue.id, Expiry: expiry, Subscriptions: s.subscriptions, FormerShares: s.formerShares}
	c.Sessions = append(c.Sessions, checkpoint.Session{VirtualHost: s.host.name, State: state.Append(nil)})
	captureOwner(c, s.queue.id, s.owner)
}

func (p *Producer) capture(c *checkpoint.State) {
	c.Producers = append(c.Producers, record.Producer{VirtualHost: p.host.name, Name: p.name, ID: p.id, Expiry: p.expiry})
	captureOwner(c, p.id, p.owner)
}

func captureOwner(c *checkpoint.State, id uint64, owner auth.Identity) {
	if owner != "" {
		c.Owners = append(c.Owners, record.Owner{ID: id, Identity: owner})
	}
}

func (w *StoredWill) capture(c *checkpoint.State, of *Session) {
	c.Wills = append(c.Wills, checkpoint.Will{Queue: of.queue.id, Delay: w.delay, Wait: w.wait, Lifetime: w.lifetime, Due: w.due, Ref: w.ref})
}

func (s *Shard) captureTransactions(c *checkpoint.State) {
	for _, p := range s.prepared {
		p.capture(c)
	}
	c.Decided, c.Aborted = slices.Collect(maps.Keys(s.decided)), slices.Collect(maps.Keys(s.aborted))
}

func (q *Queue) capture(c *checkpoint.State) {
	items := q.state.Snapshot(q.inHand())
	c.Queues = append(c.Queues, checkpoint.Queue{ID: q.id, Next: max(items.Next(), q.lastID+1), Items: items})
	if q.used {
		c.InUse = append(c.InUse, q.id)
	}
	if dead := q.dead.Snapshot(); dead != nil {
		c.DeadLetters = append(c.DeadLetters, checkpoint.Queue{ID: q.id, Items: dead})
	}
	q.state.EachAnnotation(func(item uint64, text []byte) {
		c.Annotations = append(c.Annotations, checkpoint.Annotations{Queue: q.id, Item: item, Text: text})
	})
}

func (p *preparedPart) capture(c *checkpoint.State) {
	part := checkpoint.Part{ID: p.id, Coordinator: p.coordinator}
	for _, f := range p.enqueues {
		if f.item.Durable && !f.queue.closed {
			items := part.Items(f.queue.id)
			items.Enqueued = append(items.Enqueued, f.item)
		}
	}
	for _, g := range p.settled {
		if g.item.Durable && !g.queue.closed {
			items := part.Items(g.queue.id)
			items.Settled = append(items.Settled, g.item)
			if g.rejected {
				c.Rejections = append(c.Rejections, checkpoint.Rejection{ID: p.id, Queue: g.queue.id, Item: g.item.ID})
			}
		}
	}
	c.Parts = append(c.Parts, part)
	if len(p.due) > 0 {
		c.DueInParts = append(c.DueInParts, checkpoint.PartMessages{ID: p.id, Messages: captureDelayed(p.due)})
	}
	if len(p.delays) > 0 {
		c.DelayedInParts = append(c.DelayedInParts, checkpoint.PartMessages{ID: p.id, Messages: captureDelayed(p.delays)})
	}
}

func captureDelayed(entries []delayedEntry) []checkpoint.Delayed {
	all := make([]checkpoint.Delayed, len(entries))
	for i, e := range entries {
		all[i] = checkpoint.Delayed{VirtualHost: e.Value.host.name, Due: e.Due, Ref: e.Value.ref}
	}
	return all
}

// Restore sets the shard's state from a checkpoint: its own at a start, or the leader's on a follower that is far behind.
func (s *Shard) Restore(g *raftgroup.Group, r *raftgroup.CheckpointReader) error {
	s.SetGroup(g)
	c, err := checkpoint.Read(r)
	if err != nil {
		return err
	}
	if s.recovering() {
		return s.restore(c)
	}
	s.beginCheck(func() *checkpoint.State { return c })
	if err := s.replace(c); err != nil {
		return err
	}
	s.markMaybeDelivered() // the skipped entries may have said so
	s.reportAllClaims()
	return nil
}

// restore adds a state to a shard without messages. Sessions come first: they own queues.
func (s *Shard) restore(c *checkpoint.State) error {
	s.lastID, s.level = max(s.lastID, c.LastID), c.Level
	s.watermarks = c.Watermarks.Clone()
	s.publishFences()
	s.claims.Restore(c.Claims)
	if err := errors.Join(s.restoreClients(c), s.restoreQueues(c), s.restoreRetained(c)); err != nil {
		return err
	}
	s.restoreTransactions(c)
	for _, e := range s.restoreDelayed(c.Delayed) {
		s.delays.Add(e.Due, e.Value)
	}
	for _, w := range c.Wills {
		s.restoreWill(w)
	}
	return nil
}

func (s *Shard) restoreClients(c *checkpoint.State) error {
	a := applier{shard: s}
	for _, sess := range c.Sessions {
		state, _, err := record.DecodeSession(sess.State)
		if err != nil {
			return fmt.Errorf("session: %w", err)
		}
		a.apply(&record.Session{VirtualHost: sess.VirtualHost, State: state})
	}
	for _, p := range c.Producers {
		a.apply(&p)
	}
	for _, o := range c.Owners {
		a.apply(&o)
	}
	for _, d := range append(c.Packets, c.Tags...) {
		a.apply(&d)
	}
	for _, d := range c.Shares {
		a.apply(&d)
	}
	return nil
}

func (s *Shard) restoreQueues(c *checkpoint.State) error {
	addLive := func(it *queue.Item) { s.addLive(it.Ref) }
	for _, saved := range c.Queues {
		if g := s.Group(); g != nil { // a detached replica has none
			g.CountStep()
		}
		q := s.queueOf(saved.ID)
		if q == nil {
			continue // the session had ended
		}
		for _, block := range saved.Blocks {
			if err := q.state.RestoreBlock(block, addLive); err != nil {
				return err
			}
		}
		q.state.SkipIDs(saved.Next)
		q.lastID = max(q.lastID, saved.Next-1)
	}
	for _, id := range c.InUse {
		if q := s.queues[id]; q != nil {
			q.used = true
		}
	}
	for _, a := range c.Annotations {
		if q := s.queues[a.Queue]; q != nil {
			q.state.RestoreAnnotations(a.Item, a.Text)
		}
	}
	for _, saved := range c.DeadLetters {
		if err := s.queueOf(saved.ID).dead.RestoreBlocks(saved.Blocks, addLive); err != nil {
			return err
		}
	}
	return nil
}

func (s *Shard) restoreTransactions(c *checkpoint.State) {
	rejected := make(map[checkpoint.Rejection]bool, len(c.Rejections))
	for _, r := range c.Rejections {
		rejected[r] = true
	}
	for _, saved := range c.Parts {
		p := &preparedPart{id: saved.ID, coordinator: saved.Coordinator}
		s.prepared[p.id] = p
		for _, items := range saved.Queues {
			q := s.queueOf(items.Queue)
			if q == nil {
				continue
			}
			for i, it := range slices.Concat(items.Enqueued, items.Settled) {
				s.addLive(it.Ref)
				q.lastID = max(q.lastID, it.ID)
				if i < len(items.Enqueued) {
					p.enqueues = append(p.enqueues, proposedItem{queue: q, item: it})
				} else {
					p.settled = append(p.settled, settledItem{queue: q, item: it, rejected: rejected[checkpoint.Rejection{ID: p.id, Queue: q.id, Item: it.ID}]})
				}
			}
		}
	}
	for _, part := range c.DueInParts {
		s.prepared[part.ID].due = s.restoreDelayed(part.Messages)
	}
	for _, part := range c.DelayedInParts {
		s.prepared[part.ID].delays = s.restoreDelayed(part.Messages)
	}
	for _, id := range c.Decided {
		s.decided[id] = true
	}
	for _, id := range c.Aborted {
		s.aborted[id] = true
	}
}

// restoreDelayed counts delayed messages as live, and returns them.
func (s *Shard) restoreDelayed(saved []checkpoint.Delayed) []delayedEntry {
	all := make([]delayedEntry, len(saved))
	for i, d := range saved {
		h := s.hostOf(d.VirtualHost)
		h.delayed.Add(1)
		s.addLive(d.Ref)
		all[i] = delayedEntry{Due: d.Due, Value: delayed{host: h, ref: d.Ref}}
	}
	return all
}

func (s *Shard) restoreWill(saved checkpoint.Will) {
	sess := s.sessionWith(saved.Queue)
	if sess == nil {
		return // it was deleted since
	}
	w := &StoredWill{delayed: delayed{host: sess.host, ref: saved.Ref}, delay: saved.Delay, wait: saved.Wait, lifetime: saved.Lifetime, due: saved.Due}
	s.wills[sess] = w
	sess.setWill(w)
	if w.due == never {
		s.addLive(w.ref)
	} else {
		s.scheduledWills[w.delayed] = sess
	}
}

// restoreRetained restores the positions of retained messages. The messages themselves are read once it is known which of
// them are still needed: the log may have released the others.
func (s *Shard) restoreRetained(c *checkpoint.State) error {
	for _, r := range c.UnnamedRetained {
		if err := s.restoreUnnamed(r.VirtualHost, r.Ref); err != nil {
			return err
		}
	}
	for _, r := range c.Retained {
		t := retainedTopic{s.hostOf(r.VirtualHost), r.Topic}
		if !s.recovering() {
			s.restorePosition(t, r.Ref)
			continue
		}
		s.retain(t.host, &message.Message{Encoding: message.MQTT, Key: r.Topic, Payload: []byte{0}}, r.Ref)
		if _, misplaced := s.misplaced[t]; !misplaced {
			s.unreadRetained = append(s.unreadRetained, t)
		}
	}
	return nil
}

// restorePosition restores a retained message after recovery, when subscribers may read. Its virtual host may still have the body.
func (s *Shard) restorePosition(t retainedTopic, ref queue.Ref) {
	s.addLive(ref)
	if at, _ := t.host.retained.Position(t.topic); queue.Ref(at) == ref && s.store.ShardFor(t.host.name, t.topic) == s {
		s.retainedCounts[t.host]++
	} else {
		s.unread[t] = ref
	}
}

// restoreUnnamed reads a retained message of an older checkpoint, which lacks its topic. A message that the log has released was
// replaced or removed since: segments are deleted only when nothing in them is needed, and the journal reports any other loss.
func (s *Shard) restoreUnnamed(vhost string, ref queue.Ref) error {
	m, err := s.bodies.Read(ref)
	switch {
	case errors.Is(err, raftgroup.ErrReleased):
		return nil
	case err != nil:
		return fmt.Errorf("retained message: %w", err)
	}
	s.retain(s.hostOf(vhost), m, ref)
	return nil
}

// readRetained reads the retained messages of the checkpoint that no later entry has replaced or removed.
func (s *Shard) readRetained() error {
	defer s.bodies.End()
	for _, u := range s.unreadRetained {
		at, exists := u.host.retained.Position(u.topic)
		if !exists || at.Index > s.Group().Checkpoint().Index {
			continue
		}
		m, err := s.bodies.Read(queue.Ref(at))
		switch {
		case err == nil:
			u.host.retained.Set(u.topic, m, at)
		case s.Group().HasPeers():
			u.host.retained.Clear(u.topic)
			s.unretain(u.host, at)
			s.restorePosition(u, queue.Ref(at))
		default:
			return fmt.Errorf("retained message of topic %q in vhost %q: %w", u.topic, u.host.name, err)
		}
	}
	s.unreadRetained = nil
	return nil
}
