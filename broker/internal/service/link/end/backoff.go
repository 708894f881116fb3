package end

import (
	"math/rand/v2"
	"time"
)

// firstPause is the pause after a first failure.
const firstPause = 50 * time.Millisecond

// A Backoff doubles the pause between failed attempts. A random part keeps the links to one peer from coming back all at once.
type Backoff struct {
	Longest time.Duration
	last    time.Duration
}

// Next returns the next pause.
func (b *Backoff) Next() time.Duration {
	b.last = min(max(2*b.last, firstPause), b.Longest)
	return b.last - rand.N(b.last/4)
}

// Reset has the pauses begin again.
func (b *Backoff) Reset() { b.last = 0 }
