package shard

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// change carries out the request of a claim's holder.
func (a *agent) change(now int64, r *shardrpc.Change) {
	s := a.service.shard
	var records []record.Record
	err := record.Each(r.Entry, func(rec record.Record) { records = append(records, rec) })
	if h := s.store.host(r.Host.Name); r.Host.Name != "" && (h == nil || h.Deleted()) {
		a.refuse(wholeRequest, reasonDeleted)
		return
	}
	if err == nil && r.Will != nil {
		a.decideWill(now, r, records)
		return
	}
	o := &changeAction{records: records, stores: shardrpc.Stores(r)}
	for _, rec := range records {
		if why, ok := a.admitRecord(rec, r); !ok || err != nil {
			a.refuse(wholeRequest, why)
			return
		}
	}
	o.write(s, now)
}

// admitRecord reports whether a holder may have a record written, and why not.
func (a *agent) admitRecord(rec record.Record, r *shardrpc.Change) (why reason, ok bool) {
	switch rec := rec.(type) {
	case *record.Claim:
		return reasonOther, rec.Member == a.watermark.Member
	case *record.EndSession:
		return reasonUnforwarded, a.service.shard.endSession(rec.State.QueueID, r.Forwarded)
	case *record.Session, *record.Producer:
		return reasonOther, r.Host.Name != ""
	case *record.Release, *record.ChangeSession, *record.Owner, *record.EndProducer:
		return reasonOther, true
	}
	return reasonOther, false
}

// endSession makes the queue of a session take no more messages. It fails if the queue may have messages of shared subscriptions
// from an ID on; zero is no such condition.
func (s *Shard) endSession(id, forwarded uint64) bool {
	sess := s.sessionWith(id)
	if sess == nil {
		return true
	}
	left := false
	if q := sess.queue; forwarded != 0 {
		left = q.inFlight > 0
		q.state.Each(func(it *queue.Item) { left = left || it.ID >= forwarded && isTransferable(it) })
	}
	sess.queue.ending = !left
	return !left
}

// changeAction applies the records of a holder as those of another leader, so that the observers of this node learn of them too.
type changeAction struct {
	records []record.Record
	ids     recordOp // gives the id of a new session or producer
	stores  bool     // the log may refuse them like messages
}

func (o *changeAction) write(s *Shard, now int64) {
	for _, rec := range o.records {
		o.ids.assignIDOf(s, rec)
		s.writeRecord(now, journal.Always, rec)
	}
	if o.stores {
		s.SetHasMessages()
	}
	s.OnCommit(o)
}

func (o *changeAction) Commit(s *Shard, now int64, index uint64) {
	a := applier{shard: s, index: index, now: now}
	for _, rec := range o.records {
		a.apply(rec)
	}
	s.PostToGroup((*raftgroup.Group).AnnounceCommit) // another node may wait for a release
}

func (o *changeAction) Fail(s *Shard, err error) {
	if commit.Repeats(err) && !o.stores {
		o.write(s, s.store.Now())
	}
}

// decideWill is Session.decide at the leader. The records have the next will, if there is one.
func (a *agent) decideWill(now int64, r *shardrpc.Change, records []record.Record) {
	s := a.service.shard
	o := &willOp{session: s.sessionWith(r.Will.Queue), event: willEvent(r.Will.Event), stores: shardrpc.Stores(r), done: make(chan error, 1)}
	if o.session == nil || !o.session.host.declared() || o.event > sessionEnded {
		return // the session has ended, with its virtual host
	}
	if w := s.wills[o.session]; o.event <= connectionLost && (w == nil || w.due != never) {
		return // the connection's will was decided
	}
	for _, rec := range records {
		if keep, ok := rec.(*record.KeepWill); ok {
			o.will = &keep.Will
		}
	}
	o.Run(s, now)
}
