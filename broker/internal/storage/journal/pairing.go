package journal

import (
	"time"

	"github.com/turnstone-mq/turnstone/internal/crash"
)

const (
	// A bulk append is a batch of a busy publisher. A smaller append never waits, because its client cares about latency.
	minBulk, maxBulk = 16 << 10, 128 << 10
	// minSiblings is how many bulk appends must have been under way at once, within the last siblingCommits commits. With fewer, the
	// publishers would not prepare a second pair while the disk writes the first.
	minSiblings    = 4
	siblingCommits = 32
	// maxPairingWait is how long an append waits for another. If none comes, no append waits in the next backoffCommits commits.
	maxPairingWait = time.Millisecond
	backoffCommits = 100
)

// pairing lets a lone bulk append wait for a second append while several publishers are busy. On a fast disk, most of their batches would
// otherwise get a commit of their own, which costs the processor more than their bytes do. Journal.mu guards it.
type pairing struct {
	writing int // bulk appends of the last commit
	credit  int // for so many more commits an append may wait
	backoff int // commits until there can be credit again
	timer   *time.Timer
	waits   bool // the timer runs
}

func countBulk(requests []request) (n int) {
	for i := range requests {
		if r := &requests[i]; r.durability == Always && minBulk <= r.bytes && r.bytes <= maxBulk {
			n++
		}
	}
	return n
}

// beginCommit ends a wait. One that has brought no pair is not repeated until there are siblings again.
func (p *pairing) beginCommit(taken []request) {
	if p.writing = countBulk(taken); p.waits {
		p.waits = false
		p.timer.Stop()
		if p.writing < 2 {
			p.credit = 0
		}
	}
}

// endCommit counts the siblings: the appends of the commit, and those that have arrived meanwhile.
func (p *pairing) endCommit(waiting []request) {
	switch {
	case p.backoff > 0:
		p.backoff--
	case p.writing+countBulk(waiting) >= minSiblings:
		p.credit = siblingCommits
	case p.credit > 0:
		p.credit--
	}
}

// awaitsPairLocked reports whether the next commit should wait for another request. The journal's goroutine is woken if none comes.
func (j *Journal) awaitsPairLocked() bool {
	p := &j.pairing
	if p.credit == 0 || j.closed || len(j.waiting) != 1 || countBulk(j.waiting) == 0 {
		return false
	}
	if p.timer == nil {
		p.timer = crash.AfterFunc(maxPairingWait, j.giveUpPairing)
	} else if !p.waits {
		p.timer.Reset(maxPairingWait)
	}
	p.waits = true
	return true
}

func (j *Journal) giveUpPairing() {
	j.mu.Lock()
	j.pairing.credit, j.pairing.backoff = 0, backoffCommits
	j.mu.Unlock()
	j.filled.Signal()
}
