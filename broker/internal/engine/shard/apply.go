package shard

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"unique"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// Apply applies an entry: if this node proposed it, by running its actions; otherwise by replaying its records.
func (s *Shard) Apply(e raftgroup.Entry, proposed any) {
	if s.client != nil {
		s.applied.begun.Store(e.Index)
	}
	if !s.Applied(e, proposed) {
		s.applyForeign(e)
	}
	if s.check != nil {
		s.check.applied(e)
	}
}

// applyForeign applies an entry from its bytes.
func (s *Shard) applyForeign(e raftgroup.Entry) {
	r := &applier{shard: s, index: e.Index}
	if err := s.replay(e, r); err != nil {
		panic(raftgroup.Unreadable{Err: fmt.Errorf("shard %d: entry %d: %w", s.number, e.Index, err)}) // its checksum is right, so it was written like this
	}
}

var _ raftgroup.Machine = (*Shard)(nil)

// An applier applies the records of one entry to the durable state of a shard. A replay decodes them; the node that proposed
// them passes the ones that it still has.
//
// Settle, Receive, Return, Annotate, Dead, Due, InUse and DeleteQueue describe a change that the proposing node makes in advance,
// so that consumers need not wait for the log; so does the ResolveWill of takeDue. Only a replay makes these changes here.
// Digests check that both lead to the same state.
type applier struct {
	shard    *Shard
	index    uint64
	now      int64
	part     *preparedPart // the transaction part that the records belong to; nil otherwise
	proposed bool          // by this process
	host     *Host         // of a proposed record: by now its name may be free, or belong to another virtual host
}

// applyProposed applies a committed record that this process wrote. Host is nil if the record names no virtual host.
func (s *Shard) applyProposed(now int64, index uint64, host *Host, rec record.Record) {
	r := applier{shard: s, index: index, now: now, proposed: true, host: host}
	r.apply(rec)
}

func (a *applier) hostOf(name string) *Host {
	if a.proposed {
		return a.host
	}
	return a.shard.hostOf(name)
}

// apply applies a record to the state of the shard.
func (a *applier) apply(rec record.Record) {
	s := a.shard
	switch rec := rec.(type) {
	case *record.Enqueue:
		a.enqueue(rec)
	case *record.Settle:
		a.settle(rec)
	case *record.Reject:
		a.reject(rec)
	case *record.Receive:
		a.receive(rec)
	case *record.Return:
		a.returned(rec)
	case *record.Annotate:
		a.annotate(rec)
	case *record.Dead:
		a.dead(rec)
	case *record.DeleteQueue:
		a.deleteQueue(rec)
	case *record.Session:
		a.session(rec)
	case *record.ChangeSession:
		a.changeSession(rec)
	case *record.EndSession:
		a.endClient(rec.State.QueueID)
	case *record.Owner:
		a.owner(rec)
	case *record.KeepWill:
		a.keepWill(rec)
	case *record.ResolveWill:
		a.resolveWill(rec)
	case *record.Retain:
		a.retain(rec)
	case *record.Delay:
		a.delay(rec)
	case *record.Due:
		a.due(rec)
	case *record.Dedup:
		s.dedup.Add(rec)
	case *record.DedupShare:
		s.dedup.AddShare(rec)
	case *record.Complete:
		s.completeDedup(rec)
	case *record.Producer:
		a.producer(rec)
	case *record.EndProducer:
		a.endClient(rec.ID)
	case *record.Prepare:
		a.part = &preparedPart{id: rec.ID, coordinator: rec.Coordinator}
	case *record.Prepared:
		a.prepared()
	case *record.Decide:
		a.decide(rec)
	case *record.Abort:
		a.abort(rec)
	case *record.Resolve:
		s.resolvePart(a.now, rec.ID, rec.Commits)
	case *record.Forget:
		delete(s.decided, rec.ID)
		delete(s.aborted, rec.ID)
	case *record.DropVirtualHost:
		a.dropVirtualHost(rec)
	case *record.FeatureLevel:
		a.featureLevel(rec)
	case *record.Watermark:
		s.watermarks.Advance(rec.Watermark)
	case *record.Fence:
		a.fence(rec)
	case *record.Claim:
		a.claim(rec)
	case *record.Release:
		a.release(rec)
	case *record.InUse:
		a.inUse(rec)
	case *record.MaybeDelivered:
		s.markMaybeDelivered()
	default:
		panic(fmt.Sprintf("cannot apply %T", rec))
	}
}

// queue returns the queue of a record that changes its items; nil if it is gone.
func (a *applier) queue(id uint64) *Queue {
	q := a.shard.queues[id]
	if q != nil && a.shard.following.Load() {
		a.shard.touch(q) // for its counts
	}
	return q
}

func (a *applier) returned(rec *record.Return) {
	q := a.queue(rec.Queue)
	if q == nil {
		return
	}
	for _, it := range rec.Items {
		q.holderOf(it.ID).RestoreCount(it.ID, it.Count)
	}
}

func (a *applier) annotate(rec *record.Annotate) {
	q := a.queue(rec.Queue)
	if q == nil {
		return
	}
	for _, item := range rec.Items {
		if q.holderOf(item).IsReady(item) { // otherwise it was settled earlier in the same entry
			q.state.RestoreAnnotations(item, bytes.Clone(rec.Annotations))
		}
	}
}

// holderOf returns the pending dead letters if an item is among them, and otherwise the queue's state. The records of a return may
// follow that of the item's death: see maxReturned.
func (q *Queue) holderOf(item uint64) *queue.Queue {
	if dead := q.dead.Pending(); dead != nil && dead.IsReady(item) {
		return dead
	}
	return q.state
}

func (a *applier) receive(rec *record.Receive) {
	if q := a.queue(rec.Queue); q != nil {
		for _, run := range rec.Runs {
			q.state.MarkReceived(run.First, run.Last)
		}
	}
}

func (a *applier) delay(rec *record.Delay) {
	h := a.hostOf(rec.VirtualHost)
	if !a.proposed { // otherwise it takes over the count of its publisher
		h.delayed.Add(1)
	}
	d := delayed{host: h, ref: rec.Ref(a.index)}
	a.shard.addLive(d.ref)
	if a.part != nil {
		a.part.delays = append(a.part.delays, delayedEntry{Due: rec.Due, Value: d})
		return
	}
	a.shard.delays.Add(rec.Due, d)
	a.shard.announceDue()
}

func (a *applier) due(rec *record.Due) {
	h := a.hostOf(rec.VirtualHost)
	for _, m := range rec.Messages {
		a.dueMessage(m.Due, delayed{host: h, ref: m.Ref})
	}
}

func (a *applier) dueMessage(due int64, d delayed) {
	if !a.shard.delays.Has(due, d) {
		return // it was on its way when its virtual host was deleted
	}
	a.shard.releaseWill(d)
	a.shard.delays.Remove(due, d)
	if a.part != nil {
		a.part.due = append(a.part.due, delayedEntry{Due: due, Value: d})
		return
	}
	a.shard.undelay(d)
}

func (a *applier) resolveWill(rec *record.ResolveWill) {
	if sess := a.shard.sessionWith(rec.Queue); sess != nil && a.shard.wills[sess] != nil {
		a.shard.resolveWill(sess, rec.State, rec.Due)
		a.shard.announceDue()
	}
}

func (a *applier) prepared() {
	a.shard.prepared[a.part.id] = a.part
	a.part = nil
}

// enqueue finds the queues of a decoded record.
func (a *applier) enqueue(rec *record.Enqueue) {
	for i := range rec.Items {
		f := proposedItem{queue: a.shard.queueOf(rec.Items[i].Queue), item: rec.Items[i].Item}
		if f.queue == nil {
			continue
		}
		if rec.Undecided && a.shard.recovering() {
			a.decideItem(f.queue, &f.item, rec.Message)
		}
		if bugs.ExpiryAtApply {
			f.item.Expiry = f.queue.state.Expiry(a.now, rec.Message.Expiry)
		}
		a.enqueueItem(&f)
	}
}

func (a *applier) enqueueAll(items []proposedItem) {
	for i := range items {
		a.enqueueItem(&items[i])
	}
}

func (a *applier) enqueueItem(f *proposedItem) {
	if q, it := f.queue, &f.item; it.Durable && !q.closed {
		it.Ref.Index = a.index
		q.lastID = max(q.lastID, it.ID)
		a.shard.addLive(it.Ref)
	}
	if a.part != nil {
		a.part.enqueues = append(a.part.enqueues, *f)
		return
	}
	a.shard.put(a.now, f, a.proposed)
}

func (a *applier) settle(rec *record.Settle) {
	q := a.queue(rec.Queue)
	if q == nil {
		return
	}
	remove := func(it *queue.Item) {
		if a.part != nil {
			a.part.settled = append(a.part.settled, settledItem{queue: q, item: *it})
			return
		}
		a.shard.removeLive(it.Ref)
		q.state.Trim(it.ID)
	}
	for _, run := range rec.Runs {
		q.state.Remove(run.First, run.Last, remove)
		if q.dead.Pending() != nil {
			q.dead.Pending().Remove(run.First, run.Last, remove)
		}
	}
}

func (a *applier) retain(rec *record.Retain) {
	h, m := a.hostOf(rec.VirtualHost), rec.Message
	if rec.Undecided && a.shard.recovering() && !a.retained(h, m) {
		return
	}
	a.shard.retain(h, m, queue.Ref{Index: a.index, At: rec.Offset, Share: uint32(m.Size())})
}

func (a *applier) dead(rec *record.Dead) {
	q := a.queue(rec.Queue)
	if q == nil {
		return
	}
	for _, run := range rec.Runs {
		q.state.Remove(run.First, run.Last, func(it *queue.Item) { q.dead.Restore(*it, rec.Reason) })
	}
}

func (a *applier) deleteQueue(rec *record.DeleteQueue) {
	if q := a.queue(rec.Queue); q != nil {
		q.drop()
	}
}

func (a *applier) inUse(rec *record.InUse) {
	q := a.shard.queues[rec.Queue]
	if q == nil && !a.proposed { // a proposer lacks the queue only if it has deleted it since
		q = a.shard.queueOf(rec.Queue)
	}
	if q != nil {
		q.used = rec.Used
	}
}

// markMaybeDelivered makes all present items count as redelivered. The mark is not in checkpoints: a replica that cannot know
// it sets it.
func (s *Shard) markMaybeDelivered() {
	for _, q := range s.queues {
		q.state.EndRestore()
	}
}

func (a *applier) session(rec *record.Session) {
	s, h, state := a.shard, a.hostOf(rec.VirtualHost), rec.State
	a.beginClient(clientName{host: h, name: state.ClientID}, state.QueueID)
	sess := s.sessionWith(state.QueueID)
	if sess == nil {
		sess = &Session{host: h, clientID: state.ClientID, durable: true}
		if h.Clustered() {
			sess.member = new(memberSession)
		}
		sess.queue = h.sessionQueue(sess)
		sess.queue.id, sess.queue.shard = state.QueueID, s
		s.queues[state.QueueID] = sess.queue
	}
	s.sessions[sess] = state.Expiry
	a.sessionChanged(sess, sess.setState(state))
}

func (a *applier) changeSession(rec *record.ChangeSession) {
	sess := a.shard.sessionWith(rec.State.QueueID)
	if sess == nil {
		return
	}
	a.shard.sessions[sess] = rec.State.Expiry
	if a.shard.level >= feature.Claims {
		sess.noteFormerShares(rec.State.Subscriptions, rec.Removed)
	}
	sess.remember(rec.State.Subscriptions, rec.Removed)
	if !a.proposed {
		sess.mu.Lock()
		sess.expiry = rec.State.Expiry
		sess.mu.Unlock()
		a.sessionChanged(sess, slices.AppendSeq(rec.Removed, maps.Keys(rec.State.Subscriptions)))
	}
}

func (a *applier) producer(rec *record.Producer) {
	s, h := a.shard, a.hostOf(rec.VirtualHost)
	a.beginClient(clientName{host: h, name: rec.Name, producer: true}, rec.ID)
	p := s.producers[rec.ID]
	if p == nil {
		p = &Producer{host: h, name: rec.Name, id: rec.ID, shard: s}
		s.producers[rec.ID] = p
	}
	p.mu.Lock()
	p.expiry = rec.Expiry
	p.mu.Unlock()
	if o := a.observersOf(p.host); o != nil {
		o.ProducerChanged(p)
	}
}

func (a *applier) owner(rec *record.Owner) {
	owner := unique.Make(rec.Identity).Value() // many have the same owner
	if sess := a.shard.sessionWith(rec.ID); sess != nil {
		sess.mu.Lock()
		sess.owner = owner
		sess.mu.Unlock()
		a.sessionChanged(sess, nil)
	} else if p := a.shard.producers[rec.ID]; p != nil {
		p.mu.Lock()
		p.owner = owner
		p.mu.Unlock()
	}
}

func (a *applier) keepWill(rec *record.KeepWill) {
	s, sess := a.shard, a.shard.sessionWith(rec.Queue)
	if sess == nil {
		return
	}
	ref := queue.Ref{Index: a.index, At: rec.Offset, Share: max(1, uint32(rec.Message.Size()))}
	s.dropWill(sess)
	s.addLive(ref)
	s.wills[sess] = &StoredWill{delayed: delayed{host: sess.host, ref: ref}, delay: rec.Delay, wait: rec.Wait, lifetime: rec.Lifetime}
	sess.setWill(s.wills[sess])
}

func (a *applier) dropVirtualHost(rec *record.DropVirtualHost) {
	h := a.hostOf(rec.Name)
	delete(a.shard.hosts, h.name)
	a.dropClients(h)
	a.shard.dropRetained(h)
	a.shard.dropDelayed(h)
	a.shard.announceDue()
}
