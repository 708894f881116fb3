package service

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
)

// change carries out the request of a claim's holder.
func (a *agent) change(now int64, r *shardrpc.Change) {
	s := a.service.shard
	var records []record.Record
	err := record.Each(r.Entry, func(rec record.Record) { records = append(records, rec) })
	if h := s.Store().Host(r.Host.Name); r.Host.Name != "" && (h == nil || h.Deleted()) {
		a.refuse(shardrpc.WholeRequest, shardrpc.ReasonDeleted)
		return
	}
	if err == nil && r.Will != nil {
		a.decideWill(now, r, records)
		return
	}
	for _, rec := range records {
		if why, ok := a.admitRecord(rec, r); !ok || err != nil {
			a.refuse(shardrpc.WholeRequest, why)
			return
		}
	}
	(&shard.RecordOp{Records: records, Stores: shardrpc.Stores(r), Observed: true, Done: func(err error) {
		if err == nil {
			s.AnnounceCommit() // another node may wait for a release
		}
	}}).Run(s, now)
}

// admitRecord reports whether a holder may have a record written, and why not.
func (a *agent) admitRecord(rec record.Record, r *shardrpc.Change) (why shardrpc.Reason, ok bool) {
	switch rec := rec.(type) {
	case *record.Claim:
		return shardrpc.ReasonOther, rec.Member == a.watermark.Member
	case *record.Seizure:
		return shardrpc.ReasonOther, a.service.shard.Level() >= feature.Fates
	case *record.EndSession:
		q := a.service.shard.Queue(rec.State.QueueID)
		return shardrpc.ReasonUnforwarded, q == nil || !q.IsSession() || q.SessionQueue().End(r.Forwarded)
	case *record.Session, *record.Producer:
		return shardrpc.ReasonOther, r.Host.Name != ""
	case *record.Release, *record.ChangeSession, *record.Owner, *record.EndProducer:
		return shardrpc.ReasonOther, true
	}
	return shardrpc.ReasonOther, false
}

// decideWill decides about the will of a session. The records have the next will, if there is one.
func (a *agent) decideWill(now int64, r *shardrpc.Change, records []record.Record) {
	s := a.service.shard
	o := &shard.WillOp{Session: s.Replica.Clients.Session(r.Will.Queue), Event: state.WillEvent(r.Will.Event), Stores: shardrpc.Stores(r), Done: make(chan error, 1)}
	if o.Session == nil || !o.Session.Queue().Host.Declared() || o.Event > state.SessionEnded {
		return // the session has ended, with its virtual host
	}
	if w := s.Replica.Wills.Of(o.Session); o.Event <= state.ConnectionLost && (w == nil || !w.IsPending()) {
		return // the connection's will was decided
	}
	for _, rec := range records {
		if keep, ok := rec.(*record.KeepWill); ok {
			o.Next = &keep.Will
		}
	}
	o.Run(s, now)
}
