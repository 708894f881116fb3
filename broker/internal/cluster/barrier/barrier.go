// Package barrier makes the changes of shards visible on all members of a cluster before their clients get an answer. It runs a
// visibility.Barrier over peer messages, on demand; package liveness does the same for the catalogue. It has no goroutine, and package
// shard calls it. Shards change far more often than the catalogue, so nodes answer questions here instead of reporting every index.
//
// A node has one round under way, for all callers that came before it began:
//
//  1. It asks every process, itself included, to apply some shards up to an index. Their leaders announce their commit indexes at once.
//  2. A process answers when it has applied that much, and the writes that it had begun by then have their outcomes (answer.go).
//  3. Meanwhile the node reads the leases, by a ReadIndex of the metadata. The round has passed when the holder of each has answered.
//
// A process that cannot apply what it is asked for stops renewing its lease (see Barrier.Owed), and is skipped after the fence.
package barrier

import (
	"slices"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
)

// Peers are the connections to the other members; see replication.Node.
type Peers interface {
	Self() replication.Process
	SendPeerMessage(member uint64, s replication.Service, data []byte) bool
	Broadcast(s replication.Service, data []byte)
}

// Options of New. No function may block, or call the barrier before it returns.
type Options struct {
	Peers  Peers
	Shards int
	// Applied returns the newest entry that the node has applied of a shard. Barrier.Advance follows each change.
	Applied func(shard int) uint64
	// AnnounceCommit has a shard that this node leads tell its followers the commit index.
	AnnounceCommit func(shard int)
	// ReadLeases calls done when Leases has all that was committed before, with the index of the metadata up to which that holds.
	ReadLeases func(done func(index uint64, err error))
	// Leases returns the leases as the metadata has applied them. Barrier.FollowLeases follows each change.
	Leases func() visibility.Leases
}

// A Barrier runs the rounds of one process, and answers those of all. It is safe for concurrent use.
type Barrier struct {
	o    Options
	self visibility.Process

	mu sync.Mutex // guards all below
	// The rule sees the rounds as the changes of one source, and the answers as reports of it.
	rule       visibility.Barrier[*round]
	rounds     uint64 // how many have begun
	current    *round // nil for none
	next       *round // takes the callers that come now; nil for none
	leasesRead uint64 // the index of the last ReadLeases

	questions map[uint64]*question // the last one of each member
	writes    writes
}

type round struct {
	number uint64
	wanted visibility.Positions // the source of each is a shard
	passed chan struct{}
}

// New returns a barrier. The caller passes the peer messages of replication.Barriers to Receive, and calls Tick.
func New(o Options) *Barrier {
	return &Barrier{
		o: o, self: visibility.Process(o.Peers.Self()),
		questions: make(map[uint64]*question), writes: writes{open: make(map[Write]*epoch), current: 1},
	}
}

// Add returns a channel that is closed when a committed entry of a shard has passed the barrier.
func (b *Barrier) Add(shard int, index uint64) <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.next == nil {
		b.next = &round{passed: make(chan struct{})}
	}
	r := b.next
	r.wanted = raise(r.wanted, visibility.Position{Source: uint64(shard), Number: index})
	b.passLocked()
	return r.passed
}

// raise makes positions include another one.
func raise(all visibility.Positions, p visibility.Position) visibility.Positions {
	i := slices.IndexFunc(all, func(o visibility.Position) bool { return o.Source == p.Source })
	if i < 0 {
		return append(all, p)
	}
	all[i].Number = max(all[i].Number, p.Number)
	return all
}

// passLocked ends the current round if it has passed, and begins the next one.
func (b *Barrier) passLocked() {
	if b.current != nil {
		if _, ok := b.rule.Next(b.o.Leases(), b.leasesRead); !ok {
			return
		}
		close(b.current.passed)
	}
	if b.current, b.next = b.next, nil; b.current == nil {
		return
	}
	b.rounds++
	b.current.number = b.rounds
	b.rule.Add(visibility.Position{Number: b.rounds}, b.current)
	b.askLocked()
}

// askLocked sends the question of the current round, and reads the leases unless that is done or under way.
func (b *Barrier) askLocked() {
	m := message{kind: ask, round: b.current.number, wanted: b.current.wanted}
	b.o.Peers.Broadcast(replication.Barriers, m.encode())
	if b.rule.BeginRead() {
		b.o.ReadLeases(b.endRead)
	}
	b.handleAskLocked(b.self, m)
}

func (b *Barrier) endRead(index uint64, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.rule.EndRead(index, err)
	b.leasesRead = max(b.leasesRead, index)
	b.passLocked()
}

func (b *Barrier) handleAnswerLocked(from visibility.Process, round uint64) {
	if b.current != nil && round == b.current.number {
		b.rule.Receive(visibility.Report{Process: from, Applied: visibility.Positions{{Number: round}}}, b.o.Leases())
		b.passLocked()
	}
}

// Receive is the replication.Handler of replication.Barriers.
func (b *Barrier) Receive(from replication.Process, data []byte) {
	m, ok := decode(data, b.o.Shards)
	if !ok {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case m.kind == ask:
		b.handleAskLocked(visibility.Process(from), m)
	case m.kind == hurry:
		b.announce(m.wanted)
	case m.process == b.self.ID:
		b.handleAnswerLocked(visibility.Process(from), m.round)
	}
}

// Hurry asks the leader of a shard to announce its commit index: this node waits for an entry that is committed.
func (b *Barrier) Hurry(shard int) {
	m := message{kind: hurry, wanted: visibility.Positions{{Source: uint64(shard)}}}
	b.o.Peers.Broadcast(replication.Barriers, m.encode())
}

func (b *Barrier) announce(shards visibility.Positions) {
	for _, p := range shards {
		b.o.AnnounceCommit(int(p.Source))
	}
}

// FollowLeases lets a round pass that has waited for a lease which is fenced now.
func (b *Barrier) FollowLeases() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.passLocked()
}

// Tick repeats what may have been lost. It is called about ten times a second.
func (b *Barrier) Tick(now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.writes.expire(now)
	b.answerLocked()
	if b.current != nil {
		b.askLocked()
	}
}
