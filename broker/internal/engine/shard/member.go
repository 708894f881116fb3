package shard

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
)

// A Member is the node's side of its cluster, as far as its shards need it. Package client implements it for a node with peers.
type Member interface {
	// Recovered is called when a shard has replayed its log.
	Recovered(s *Shard)
	// NewService returns the service for a shard that has begun to lead; nil if no other node sends requests.
	NewService(s *Shard) Service
	// Applying is called before a shard applies an entry, and Applied after each round of its operations.
	Applying(s *Shard, index uint64)
	Applied(s *Shard)
	// Holder returns the holder of a claim in a shard.
	Holder(s *Shard, name record.ClaimName) record.Holder
	// Fenced reports a fence in a shard, and the claims that it has freed, before the observers learn of these.
	Fenced(s *Shard, f sequence.Fence, freed []record.Claim)
	// CatchUp waits until this node's replica of a shard has applied all that was committed before the call.
	CatchUp(s *Shard) error
	// Succession returns for how long after a takeover the former leader's lease may still be unfenced.
	Succession() time.Duration
}

// standalone is the Member of a node without a cluster. The claims that a former cluster has left in its logs are void.
type standalone struct{}

func (standalone) Recovered(s *Shard)                            { s.store.restoreDedup(s) }
func (standalone) NewService(*Shard) Service                     { return nil }
func (standalone) Applying(*Shard, uint64)                       {}
func (standalone) Applied(*Shard)                                {}
func (standalone) Holder(*Shard, record.ClaimName) record.Holder { return record.Holder{} }
func (standalone) Fenced(*Shard, sequence.Fence, []record.Claim) {}
func (standalone) CatchUp(*Shard) error                          { return nil }
func (standalone) Succession() time.Duration                     { return 0 }

// Join makes the node a member of a cluster, before the shards recover.
func (st *Store) Join(m Member) { st.member, st.logsAll = m, true }

// Logs reports whether the log has a message or a session that is durable, or is not. In a cluster it has all: a change of leader must
// lose none, and leaders change without any failure too, for balance.
func (st *Store) Logs(durable bool) bool { return durable || st.logsAll }

// Holder returns the holder of a claim, as this node's replica has it. It is safe for concurrent use.
func (s *Shard) Holder(name record.ClaimName) record.Holder { return s.store.member.Holder(s, name) }
