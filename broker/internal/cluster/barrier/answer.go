package barrier

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
)

// A question is a round of some process, as one that must answer it sees it.
type question struct {
	from     visibility.Process
	round    uint64
	wanted   visibility.Positions
	before   Write // the writes that the answer waits for are below it; zero until the wanted entries are applied
	answered bool
}

// handleAskLocked takes a question, which may be a repetition.
func (b *Barrier) handleAskLocked(from visibility.Process, m message) {
	q := b.questions[from.Member]
	if q == nil || q.from != from || q.round < m.round {
		q = &question{from: from, round: m.round, wanted: m.wanted}
		b.questions[from.Member] = q
		b.announce(m.wanted)
	}
	q.answered = false
	b.answerLocked()
}

// Advance sends the answers that have waited for entries. A shard calls it when it has applied some.
func (b *Barrier) Advance() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.answerLocked()
}

// answerLocked sends the answers that are due.
func (b *Barrier) answerLocked() {
	lacks := func(p visibility.Position) bool { return b.o.Applied(int(p.Source)) < p.Number }
	for _, q := range b.questions {
		if q.before == 0 && !slices.ContainsFunc(q.wanted, lacks) {
			q.before = b.writes.cut()
		}
		if q.answered || q.before == 0 || b.writes.anyBelow(q.before) {
			continue
		}
		if q.answered = true; q.from == b.self {
			b.handleAnswerLocked(b.self, q.round)
			continue
		}
		m := message{kind: answer, round: q.round, process: q.from.ID}
		b.o.Peers.SendPeerMessage(q.from.Member, replication.Barriers, m.encode())
	}
}

// Owed returns the entries that rounds wait for and this node has not applied; the source of each is a shard. A process that stays in
// debt must give up its lease.
func (b *Barrier) Owed() (owed visibility.Positions) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, q := range b.questions {
		if q.before == 0 {
			for _, p := range q.wanted {
				owed = raise(owed, p)
			}
		}
	}
	return owed
}
