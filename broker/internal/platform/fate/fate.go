// Package fate names the ways in which a message leaves a queue, and counts them. Every message that leaves has exactly one fate.
package fate

import "sync/atomic"

// A Fate is the way in which a message has left a queue. The values are on disk.
type Fate uint8

// The fates. Expired, Overflowed and Rejected messages are deleted: a dead letter that is kept is PassedOn or SetAside.
const (
	Acknowledged Fate = iota // a consumer has accepted it, or has taken it without acknowledgements
	Expired                  // its time to live has ended
	Overflowed               // the queue was over a limit of its length or size
	Rejected                 // a consumer has rejected it, or it has reached a delivery limit
	Purged                   // a request has removed it: a purge, a cancellation or a deletion
	PassedOn                 // another queue, session or system has it
	SetAside                 // it has moved to the sub-queue
	Replaced                 // a newer message has its key in a last-value queue
	Filtered                 // a selector, a rule or the permissions of its subscriber have excluded it
	Ended                    // its queue or session has ended

	// Number is the number of fates.
	Number = iota
)

var names = [Number]string{"acknowledged", "expired", "overflowed", "rejected", "purged", "passed_on", "set_aside", "replaced", "filtered", "ended"}

func (f Fate) String() string { return names[f] }

// Counts are numbers of messages by fate.
type Counts [Number]uint64

// Add adds other counts.
func (c *Counts) Add(other Counts) {
	for f, n := range other {
		c[f] += n
	}
}

// Counters are Counts that are safe for concurrent use. The zero value is ready.
type Counters [Number]atomic.Uint64

// Add counts messages with a fate.
func (c *Counters) Add(f Fate, n int) { c[f].Add(uint64(n)) }

// Load returns the present counts.
func (c *Counters) Load() (counts Counts) {
	for f := range c {
		counts[f] = c[f].Load()
	}
	return counts
}

// Store replaces the counts.
func (c *Counters) Store(counts Counts) {
	for f, n := range counts {
		c[f].Store(n)
	}
}
