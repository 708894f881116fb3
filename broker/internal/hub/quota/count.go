package quota

import "time"

// A Key names something that each node counts for itself.
type Key struct {
	Kind Kind
	Name string
}

// A Kind is a sort of count. The values are on the wire.
type Kind uint8

// The kinds.
const (
	Clients            Kind = 1 + iota // all connections of a node; the name is empty
	HostConnections                    // by virtual host
	AccountConnections                 // by auth.Access.Account
	Statistic                          // a number that is only shown; its owner names it
)

// roomTimeout is how long AwaitRoom waits for the report of a connection's end.
const roomTimeout = 100 * time.Millisecond

// Add changes a count of this node. It must not make it negative.
func (t *Tracker) Add(k Key, n int) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.setLocked(k, t.counts[k]+uint64(n))
}

// Set sets a count of this node.
func (t *Tracker) Set(k Key, n uint64) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.counts[k] != n {
		t.setLocked(k, n)
	}
}

func (t *Tracker) setLocked(k Key, n uint64) {
	store(t.counts, k, n)
	for _, p := range t.peers {
		p.unsent[k] = struct{}{}
		t.wake()
	}
}

func store(counts map[Key]uint64, k Key, n uint64) {
	if n == 0 {
		delete(counts, k)
	} else {
		counts[k] = n
	}
}

// Here returns a count of this node.
func (t *Tracker) Here(k Key) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.counts[k]
}

// Elsewhere returns the sum of a count over the other nodes that hold a lease.
func (t *Tracker) Elsewhere(k Key) (sum uint64) {
	for _, n := range t.ByPeer(k) {
		sum += n
	}
	return sum
}

// ByPeer returns a count of the other nodes that hold a lease, by member number.
func (t *Tracker) ByPeer(k Key) map[uint64]uint64 {
	if t == nil {
		return nil
	}
	leases, counts := t.o.Leases(), make(map[uint64]uint64)
	t.mu.Lock()
	defer t.mu.Unlock()
	for member, p := range t.peers {
		if p.holdsLease(leases) {
			counts[member] = p.counts[k]
		}
	}
	return counts
}

// Reached reports whether the sum of a count has reached a limit, and other nodes have a part in that. Zero is no limit.
func (t *Tracker) Reached(k Key, limit int) bool {
	if limit == 0 {
		return false
	}
	elsewhere := t.Elsewhere(k)
	return elsewhere > 0 && elsewhere+t.Here(k) >= uint64(limit)
}

// AwaitRoom waits a moment while a limit is Reached. A client that closes a connection and opens the next one to another node may be
// faster than the report.
func (t *Tracker) AwaitRoom(k Key, limit int) {
	if !t.Reached(k, limit) {
		return
	}
	timeout := time.NewTimer(roomTimeout)
	defer timeout.Stop()
	for {
		reported := t.reported.Next()
		if !t.Reached(k, limit) {
			return
		}
		select {
		case <-reported:
		case <-timeout.C:
			return
		}
	}
}
