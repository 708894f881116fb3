// Package quota makes limits hold for a whole cluster. The nodes report to each other how many connections they have, how much of
// each user's rates they have used, which logins have failed, and which passwords they have verified. Nothing is written to disk,
// and no node asks another for permission: a limit can be exceeded by what other nodes admit while their reports are on the way.
// The hub calls it.
//
// A report has only what has changed, so idle users cost no traffic. Reports are numbered, and a node that misses one asks for all counts.
package quota

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/rate"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// A node reports every reportInterval, and when a count has changed, but at most every minReportInterval.
const (
	reportInterval    = 200 * time.Millisecond
	minReportInterval = 10 * time.Millisecond
)

// Options of New. The functions must not block.
type Options struct {
	Version   string // of the program
	Authority *auth.Authority
	// Peers returns the numbers of the other members that respond or hold a lease.
	Peers func() []uint64
	// Leases returns the leases of the cluster. The counts of a process are valid while it holds one.
	Leases func() visibility.Leases
	// Lease returns the number of this node's lease; zero for none.
	Lease func() uint64
	// Send passes a report to a member's Handle, or loses it.
	Send func(member uint64, report []byte)
}

// A Tracker has the usage of one node, and that of its peers. Its methods are safe for concurrent use. A single node has a nil Tracker,
// on which the methods for counts and rates may be called, except Here.
type Tracker struct {
	o        Options
	changed  chan struct{} // has room for one: some counts are not reported yet
	reported syncs.Signal  // a peer's counts have changed

	mu       sync.Mutex
	counts   map[Key]uint64           // guarded by mu; none is zero
	peers    map[uint64]*peer         // guarded by mu; by member
	used     map[string]*rate.Limiter // guarded by mu; by account; those that were used since the last report
	failures map[auth.Source]uint64   // guarded by mu; since the last report
}

// New returns a tracker without peers. It is called before the authority authenticates a client.
func New(o Options) *Tracker {
	t := &Tracker{
		o: o, changed: make(chan struct{}, 1),
		counts: make(map[Key]uint64), peers: make(map[uint64]*peer), used: make(map[string]*rate.Limiter), failures: make(map[auth.Source]uint64),
	}
	o.Authority.Observe(auth.Observer{OnFailure: t.noteFailure, OnVerified: t.noteVerified})
	return t
}

// Run sends reports until stop is closed.
func (t *Tracker) Run(stop <-chan struct{}) {
	tick := time.NewTicker(reportInterval)
	defer tick.Stop()
	for leased := false; ; {
		select {
		case <-tick.C:
			if !leased && t.o.Lease() != 0 {
				leased = true
				t.askForAll() // earlier proofs may have named users that the catalogue lacked
			}
			t.updatePeers(t.o.Peers())
		case <-t.changed:
		case <-stop:
			return
		}
		t.send()
		if !syncs.Sleep(minReportInterval, stop) {
			return
		}
	}
}

func (t *Tracker) wake() {
	syncs.Offer(t.changed, struct{}{})
}

func (t *Tracker) askForAll() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.peers {
		p.complete = false
	}
}

// updatePeers adds and forgets peers, and starts over for those that have asked for all counts.
func (t *Tracker) updatePeers(members []uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.peers, func(member uint64, _ *peer) bool { return !slices.Contains(members, member) })
	for _, member := range members {
		if t.peers[member] == nil {
			t.peers[member] = &peer{restarts: true}
		}
		if p := t.peers[member]; p.restarts {
			p.restart(t.counts, t.o.Authority.Verified())
		}
	}
}

func (t *Tracker) send() {
	common := report{version: t.o.Version, secret: t.o.Authority.Secret(), rates: t.takeRates(), failures: t.takeFailures()}
	common.cacheDrop = t.o.Authority.LastCacheDrop()
	for member, r := range t.nextReports(common) {
		t.o.Send(member, r.append(nil))
	}
}

// nextReports returns the report for each peer.
func (t *Tracker) nextReports(common report) map[uint64]report {
	t.mu.Lock()
	defer t.mu.Unlock()
	reports := make(map[uint64]report, len(t.peers))
	for member, p := range t.peers {
		common.proofs = t.takeProofsLocked(p)
		if reports[member] = p.next(common, t.counts); len(p.unsent)+len(p.unsentProofs) > 0 {
			t.wake()
		}
	}
	return reports
}

// Handle takes the report of another node. It drops one that is malformed.
func (t *Tracker) Handle(from visibility.Process, data []byte) {
	r, ok := decode(data)
	if !ok {
		return
	}
	t.o.Authority.AdoptSecret(r.secret)
	t.o.Authority.AdoptCacheDrop(r.cacheDrop)
	if !t.receive(from, &r) {
		return
	}
	for _, u := range r.rates {
		t.o.Authority.Limiter(u.account).AddUse(u.Use)
	}
	for _, f := range r.failures {
		t.o.Authority.AddFailures(f.Source, int(f.count))
	}
	if r.secret == t.o.Authority.Secret() {
		for _, p := range r.proofs {
			t.o.Authority.AddProof(p.user, p.Proof)
		}
	}
	if len(r.counts) > 0 {
		t.reported.Broadcast()
	}
}

// receive takes the counts of a report, and reports whether it is a new one of a peer.
func (t *Tracker) receive(from visibility.Process, r *report) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[from.Member]
	return p != nil && p.receive(from, r)
}

// Version returns the version of a peer's program; it is empty if the peer has not reported lately.
func (t *Tracker) Version(member uint64) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.peers[member]; p != nil {
		return p.version
	}
	return ""
}

// take removes up to maxEntries from a map, and returns them.
func take[K comparable, V any](m *map[K]V) map[K]V {
	all := *m
	switch {
	case len(all) == 0:
		return nil
	case len(all) <= maxEntries:
		*m = make(map[K]V) // an emptied map would keep its memory
		return all
	}
	some := make(map[K]V, maxEntries)
	for k, v := range all {
		some[k] = v
		if delete(all, k); len(some) == maxEntries {
			break
		}
	}
	return some
}
