package shard

import (
	"fmt"
	"runtime/debug"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// A record of the log that panics in a replay is a bug of this version, and panics at every start. The start then
// fails, and the data directory stays as it is: a version without the bug finds everything. No record is skipped,
// since the log holds messages that were confirmed.

// A position is the place of a record in the log.
type position struct {
	group uint32
	index uint64
	at    uint32
}

func (p position) String() string {
	return fmt.Sprintf("group %d, entry %d, offset %d", p.group, p.index, p.at)
}

// applyReplayed applies a record, whose bytes are in data; tests replace it to cause a panic.
var applyReplayed = func(r *applier, rec record.Record, _ []byte) { r.apply(rec) }

// replay applies the records of an entry, and keeps the position of the current one.
func (s *Shard) replay(e raftgroup.Entry, r *applier) error {
	in := &s.reader
	if err := in.Reset(e.Data); err != nil {
		return err
	}
	r.now = in.Time()
	for in.More() {
		at := in.Offset()
		s.markReplay(position{group: uint32(s.number + 1), index: e.Index, at: at})
		rec, err := in.Next()
		if err != nil {
			return err
		}
		applyReplayed(r, rec, e.Data[at:in.Offset()])
	}
	s.markReplay(position{})
	return nil
}

func (s *Shard) markReplay(at position) {
	if s.recovering() {
		s.store.replaying = at
	}
}

// RefuseReplay is deferred by Recover: a panic of a record, or of an entry that cannot be read, becomes the error of the start.
func (st *Store) RefuseReplay(err *error) {
	switch v := recover().(type) {
	case nil:
	case raftgroup.Unreadable:
		*err = v.Err
	default:
		if st.replaying == (position{}) {
			panic(v)
		}
		st.Logger().Error("internal error while the log is replayed; please report it", "place", st.replaying.String(), "panic", v, "stack", string(debug.Stack()))
		*err = fmt.Errorf("internal error in a command of the log (%v): %v; nothing was changed: start the version that wrote it, or a newer one", st.replaying, v)
	}
}

// clientName is the name of a session or of a producer.
type clientName struct {
	host     *Host
	name     string
	producer bool
}

// beginClient records that an id is in use. During recovery it ends an older session or producer of the same name, whose
// end the log may lack.
func (a *applier) beginClient(name clientName, id uint64) {
	s := a.shard
	s.sawSessionQueue(id)
	if !s.recovering() {
		return
	}
	if old, ok := s.clientIDs[name]; ok && old != id {
		a.endClient(old)
	}
	s.clientIDs[name] = id
}

// listClients adds the recovered sessions and producers to their virtual hosts. Where two shards have one name (see
// misplaced.go), the shard of the name has the newer state.
func (s *Shard) listClients() {
	for name, id := range s.clientIDs {
		sess, p := s.sessionWith(id), s.producers[id]
		own := s.store.ShardFor(name.host.name, clientOf(name.name))
		other := own.clientIDs[name]
		switch {
		case own != s && (own.sessionWith(other) != nil || own.producers[other] != nil):
			(&applier{shard: s}).endClient(id)
		case sess != nil:
			sess.expiry = s.sessions[sess]
			name.host.Sessions[name.name] = sess
		case p != nil:
			name.host.Producers[name.name] = p
		}
	}
}

// finishRecovery returns how many messages there are. Nothing is written yet: see Serve.
func (st *Store) finishRecovery() (items int) {
	st.spreadIDs()
	for _, s := range st.shards {
		s.logCurrentDigest("recovered")
		s.clientIDs, s.reader = nil, record.Reader{} // the reader aliases a whole segment
		s.beginCheck(func() *checkpoint.State { return s.snapshot()().Pack() })
		s.delays.DropIndex()
		s.announceDue()
		s.restoreDedup()
		for _, q := range s.queues {
			if q.isOrphan() {
				continue
			}
			items += q.state.Ready()
		}
	}
	return items
}
