package shard

import (
	"crypto/rand"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/bugs"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// The coordinator of a transaction is the shard of its first part. Of decide and abort, the first in its log counts.

// ErrUnknownOutcome is in the error of a request whose records another leader may still commit.
var ErrUnknownOutcome = raftgroup.ErrUnknownOutcome

var errAborted = errcode.Errorf(errcode.Unavailable, "transaction took too long and was rolled back")

// Store returns the store of the shard.
func (s *Shard) Store() *Store { return s.store }

// NewTransactionID returns the id for a transaction that this process runs. In a cluster it begins with the id of the process.
func (st *Store) NewTransactionID() (id record.TransactionID) {
	rand.Read(id[:])
	if f := st.forwarding; f != nil {
		binary.BigEndian.PutUint64(id[:], f.node.Self().ID)
	}
	return id
}

// IsOrphaned reports whether the process that runs a transaction is gone, or has lost its lease.
func (st *Store) IsOrphaned(id record.TransactionID) bool {
	f, process := st.forwarding, binary.BigEndian.Uint64(id[:])
	if f == nil || st.FeatureLevel() < feature.Claims || process == f.node.Self().ID {
		return false
	}
	leases, absent := f.holders()
	return !slices.ContainsFunc(leases, func(l visibility.Lease) bool { return l.ID == process && !slices.Contains(absent, holderOf(l)) })
}

// Decide commits a transaction whose coordinator is the shard, unless it was aborted.
func (s *Shard) Decide(id record.TransactionID) <-chan error {
	if s.forwards() {
		return s.awaitRecord(&record.Decide{ID: id})
	}
	done := make(chan error, 1)
	o := &recordOp{records: []record.Record{&record.Decide{ID: id}}, admit: func() error { return s.admitDecision(id) }}
	o.done = func(err error) {
		if err == nil && !s.decided[id] {
			err = errAborted
		}
		done <- err
	}
	s.Post(o)
	return done
}

// admitDecision checks that no abort precedes a decide that is written now. An abort is forgotten some time after the shard's own part
// was rolled back.
func (s *Shard) admitDecision(id record.TransactionID) error {
	if p := s.prepared[id]; s.level >= feature.Replication && (p == nil || s.aborting[id] || s.aborted[id]) && !bugs.DecideAfterAbort {
		return errAborted
	}
	return nil
}

// Abort makes a later Decide fail, unless the transaction is decided. Transactions then has the outcome.
func (s *Shard) Abort(id record.TransactionID) <-chan error {
	return s.sendOp(&recordOp{records: []record.Record{&record.Abort{ID: id}}, admit: func() error {
		if s.level < feature.Replication {
			return errcode.Errorf(errcode.Unavailable, "shard %d is below feature level %d", s.number, feature.Replication)
		}
		s.aborting[id] = true
		return nil
	}})
}

// GiveUp is Abort for the process that runs the transaction, and will not decide it. It does not wait. A single node has no need of it.
func (s *Shard) GiveUp(id record.TransactionID) {
	if s.forwards() {
		s.forwardRecord(nil, &record.Abort{ID: id}, nil)
	}
}

func (a *applier) decide(rec *record.Decide) {
	if !a.shard.aborted[rec.ID] || bugs.DecideAfterAbort {
		a.shard.decided[rec.ID] = true
	}
}

func (a *applier) abort(rec *record.Abort) {
	delete(a.shard.aborting, rec.ID)
	if !a.shard.decided[rec.ID] {
		a.shard.aborted[rec.ID] = true
	}
}

// Resolve commits the shard's part of a transaction, or rolls it back, if this node leads.
func (s *Shard) Resolve(id record.TransactionID, commits bool) <-chan error {
	return s.send(nil, &record.Resolve{ID: id, Commits: commits})
}

// Resolve is Shard.Resolve by the way that the part has taken.
func (p *Part) Resolve(id record.TransactionID, commits bool) <-chan error {
	if p.forwards() {
		return p.Shard.awaitRecord(&record.Resolve{ID: id, Commits: commits})
	}
	return p.Shard.Resolve(id, commits)
}

// ResolveAbandoned is Resolve for a caller that did not prepare the part: no caller tries its move of delayed messages again.
func (s *Shard) ResolveAbandoned(id record.TransactionID, commits bool) <-chan error {
	return s.sendOp(&recordOp{records: []record.Record{&record.Resolve{ID: id, Commits: commits}}, admit: func() error {
		if p := s.prepared[id]; p != nil {
			p.abandoned = true
		}
		return nil
	}})
}

// Forget removes a transaction from its coordinator when all its parts are resolved.
func (s *Shard) Forget(id record.TransactionID) {
	if s.forwards() {
		s.forwardRecord(nil, &record.Forget{ID: id}, nil)
		return
	}
	s.Post(&recordOp{records: []record.Record{&record.Forget{ID: id}}})
}

// Transactions are the open transactions in this node's replica of a shard.
type Transactions struct {
	Current          bool                         // this node leads the shard, so the replica has all committed entries
	Prepared         map[record.TransactionID]int // its parts, with the numbers of their coordinators
	Decided, Aborted map[record.TransactionID]bool
}

// Transactions returns the shard's open transactions.
func (s *Shard) Transactions() (t Transactions) {
	s.Ask(func(s *Shard) {
		t = Transactions{
			Current: !s.following.Load(), Prepared: make(map[record.TransactionID]int),
			Decided: maps.Clone(s.decided), Aborted: maps.Clone(s.aborted),
		}
		for id, p := range s.prepared {
			t.Prepared[id] = p.coordinator
		}
	})
	return t
}
