// Package visibility makes a change of the routes visible on all nodes before its client gets the answer, although each node
// routes from its own copy. It has four state machines without goroutine, lock or clock: the Leases in the replicated state of
// group 0, the Grantor at that group's leader, and a Holder and a Barrier in each process. It does not know what a change
// says or how messages travel. Times come from the process's monotonic clock.
//
// A node uses routes only under a lease. The log of group 0 says which leases exist; only their renewals are not written.
//
//  1. A lease is listed before it is granted. Its holder then asks every source for its newest position, and applies that much before it
//     uses the lease.
//  2. A barrier reads the list, by a ReadIndex of group 0 that begins after the change, and waits until the holder of each listed lease
//     reports the change. A lease that it does not find begins later, and has the change by 1.
//  3. A lease ends in the log only after it has ended at its holder. The leader of each shard then writes a fence (package sequence).
//  4. Barriers skip a lease only when its fence is in every shard. Only then can its member get another lease.
//
// So a node whose lease is valid has every change that has passed a barrier. Only 3 depends on clocks: their rates may differ by a tenth.
//
// A renewal takes long on nodes that lack processor time, so the grantor can extend a lease. The log lists the extension before any grant
// has it, because a new leader must know for how long to respect the grants of its predecessor.
//
// # A short pause is only a pause
//
// A lease is short, because every barrier waits for it. What the clients of a process own must last longer: client ids, wills, exclusive
// queues and clean sessions belong to the process's tenure. A tenure is a series of leases of one process, and has the number of its
// first lease. Between two of these leases the process is away:
//
//		Held ──► Lapsed ──► Away ──► Held, with a new number
//		  │                   │
//		  └─────► Ended ◄─────┘──► Fenced
//
//	 5. The fence of a lapsed lease stops the process's requests like any other fence, so failovers and barriers wait no longer than for a
//	    lease that ends. But the tenure keeps what it owns, and no will is published.
//	 6. While a process is away, a client of another node may seize a name of the tenure. Nothing else takes a name from a tenure.
//	 7. A process that returns uses its new lease only when no name can be seized any more, and it knows of every seizure. By 1 it also
//	    has every change of the catalogue, such as a right that was taken away.
//	 8. Nothing that was sent for a seized name takes effect after the return. All other requests and messages continue, once and in order.
//	 9. A message for an object of the tenure is confirmed only when the object has the message, or has ended.
//	 10. A tenure ends when its process has been away for AbsenceTimeout, has given up its lease, or has a successor.
//
// Package claim keeps 6 to 8 for the names in the logs, and package ephemeral keeps 6 to 9 for the objects in a node's memory. None of these
// rules depends on a clock. The rejected alternative to a tenure is a lease of ten seconds, for which every declaration would wait after a crash.
//
// # Why barriers read
//
// The alternative to the read in 2 is that all holders agree to each new lease. That saves a barrier one round trip, but needs a protocol of
// its own that survives changes of the leader, and makes the barrier depend on the clock of its own node.
package visibility

import "time"

const (
	// leaseTime is for how long a holder uses a grant, from its request on.
	leaseTime = 2 * time.Second
	// leaseTimeout is for how long a grantor respects it, from the grant on.
	leaseTimeout = leaseTime + leaseTime/10

	renewInterval = 500 * time.Millisecond
	// retryInterval is the time between requests when the last one has no grant.
	retryInterval = 100 * time.Millisecond
)

// AbsenceTimeout is for how long a tenure lasts after its lease has lapsed.
const AbsenceTimeout = 10 * time.Second

// An Extension is how many times the usual length of a lease is added to it.
type Extension uint8

// ExtensionFor returns the extension for a cluster whose timeouts are so many times longer than usual. The lease grows half as much
// as the timeouts, so that it has run out when the other nodes notice a crash of its holder.
func ExtensionFor(slowdown int) Extension { return Extension((slowdown - 1) / 2) }

// lengthen returns leaseTime or leaseTimeout with the extension.
func (e Extension) lengthen(usual time.Duration) time.Duration { return usual * time.Duration(1+e) }

// A Process is one life of a member.
type Process struct {
	Member uint64
	ID     uint64 // random
}

// A Position is a point in a sequence of changes, such as the log of a group.
type Position struct {
	Source uint64 // the caller's name for the sequence
	Number uint64
}

// Positions have at most one position of each source. A missing source is at zero.
type Positions []Position

// Of returns the number of a source.
func (ps Positions) Of(source uint64) uint64 {
	for _, p := range ps {
		if p.Source == source {
			return p.Number
		}
	}
	return 0
}
