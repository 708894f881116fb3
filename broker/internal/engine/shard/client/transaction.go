package client

import (
	"crypto/rand"
	"encoding/binary"
	"maps"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// A Part is the part of a transaction in one shard.
type Part struct {
	shard.Part
	Shard  *Shard
	Settle []Settlement
	// PassOn settles items that no consumer has. This node must lead the shard.
	PassOn []shard.Settlement
}

// A Settlement ends deliveries with a transaction.
type Settlement struct {
	Consumer *Consumer
	Outcome  queue.Outcome
	Ranges   []Range

	// Without a consumer it accepts the deliveries of a queue that have these tokens. The transaction fails if one of the locks is lost.
	Locked *Queue
	Tokens []queue.Token
}

// Queue returns the queue of the deliveries.
func (s Settlement) Queue() *Queue {
	if s.Consumer == nil {
		return s.Locked
	}
	return s.Consumer.queue
}

// Apply settles the deliveries outside a transaction.
func (s Settlement) Apply() {
	if s.Consumer != nil {
		s.Consumer.Settle(s.Outcome, s.Ranges...)
		return
	}
	changes := make([]LockChange, len(s.Tokens))
	for i, t := range s.Tokens {
		changes[i].Token = t
	}
	s.Locked.Work().StartSettle(changes, func(func(int) bool, error) {})
}

// IsLogged reports whether the settlement is part of the transaction: in a shard it accepts, or in a cluster it rejects. Others follow
// the commit.
func (s Settlement) IsLogged() bool {
	in := s.Queue().Shard()
	return s.Outcome == queue.Accept && in != nil || s.Outcome == queue.Reject && in.hasClaims()
}

// transport returns the part's transport. Due and waiting messages are the state of this node's leader, so their part is local.
func (p *Part) transport() transport {
	if len(p.Due)+len(p.PassOn) > 0 {
		return local{}
	}
	return p.Shard.transport()
}

// Commit commits a transaction that has one part. Like the following requests it returns a channel that gets the outcome,
// also when the store stops.
func (p *Part) Commit() <-chan error { return p.write(nil) }

// Prepare writes the part and keeps it aside until Resolve.
func (p *Part) Prepare(id record.TransactionID, coordinator *Shard) <-chan error {
	return p.write(&state.Part{ID: id, Coordinator: coordinator.Number()})
}

func (p *Part) write(prepare *state.Part) <-chan error {
	done := make(chan error, 1)
	p.transport().writePart(p, prepare, done)
	return done
}

// Resolve commits the prepared part, or rolls it back.
func (p *Part) Resolve(id record.TransactionID, commits bool) <-chan error {
	return p.Shard.write(p.transport(), &record.Resolve{ID: id, Commits: commits})
}

// write writes a record, and returns a channel that gets the outcome.
func (s *Shard) write(t transport, rec record.Record) <-chan error {
	done := make(chan error, 1)
	t.write(s, nil, rec, func(err error) { done <- err })
	return done
}

// Resolve commits the shard's part of a transaction, or rolls it back, if this node leads.
func (s *Shard) Resolve(id record.TransactionID, commits bool) <-chan error {
	return s.write(local{}, &record.Resolve{ID: id, Commits: commits})
}

// Decide commits a transaction whose coordinator is the shard, unless it was aborted.
func (s *Shard) Decide(id record.TransactionID) <-chan error {
	return s.write(s.transport(), &record.Decide{ID: id})
}

// Abort makes a later Decide fail, unless the transaction is decided, if this node leads. Transactions then has the outcome.
func (s *Shard) Abort(id record.TransactionID) <-chan error {
	return s.write(local{}, &record.Abort{ID: id})
}

// GiveUp is Abort for the process that runs the transaction, and will not decide it. It does not wait. Without forwarding no part
// can come late, so nothing is written.
func (s *Shard) GiveUp(id record.TransactionID) {
	if s.store.Forwards() {
		forwarded{}.write(s, nil, &record.Abort{ID: id}, nil)
	}
}

// Forget removes a transaction from its coordinator when all its parts are resolved.
func (s *Shard) Forget(id record.TransactionID) {
	s.transport().write(s, nil, &record.Forget{ID: id}, nil)
}

// NewTransactionID returns the id for a transaction that this process runs. In a cluster it begins with the id of the process.
func (st *Store) NewTransactionID() (id record.TransactionID) {
	rand.Read(id[:])
	if st.cluster != nil {
		binary.BigEndian.PutUint64(id[:], st.cluster.node.Self().ID)
	}
	return id
}

// IsOrphaned reports whether the process that runs a transaction is gone, or has lost its lease.
func (st *Store) IsOrphaned(id record.TransactionID) bool {
	process := binary.BigEndian.Uint64(id[:])
	return st.HasClaims() && process != st.cluster.node.Self().ID && !st.cluster.IsPresent(process)
}

// ResolveAbandoned commits or rolls back a part that the caller did not prepare, if this node leads:
// no caller tries its move of delayed messages again.
func (s *Shard) ResolveAbandoned(id record.TransactionID, commits bool) <-chan error {
	return s.Send(&shard.RecordOp{Records: []record.Record{&record.Resolve{ID: id, Commits: commits}}, Admit: func() error {
		if p := s.Replica.Transactions.Prepared[id]; p != nil {
			p.Abandoned = true
		}
		return nil
	}})
}

// Transactions are the open transactions in this node's replica of a shard.
type Transactions struct {
	Current          bool                         // this node leads the shard, so the replica has all committed entries
	Prepared         map[record.TransactionID]int // its parts, with the numbers of their coordinators
	Decided, Aborted map[record.TransactionID]bool
}

// Transactions returns the shard's open transactions.
func (s *Shard) Transactions() (t Transactions) {
	s.Ask(func(s *shard.Shard) {
		t = Transactions{
			Current: s.IsLeader(), Prepared: make(map[record.TransactionID]int),
			Decided: maps.Clone(s.Replica.Transactions.Decided), Aborted: maps.Clone(s.Replica.Transactions.Aborted),
		}
		for id, p := range s.Replica.Transactions.Prepared {
			t.Prepared[id] = p.Coordinator
		}
	})
	return t
}
