package quota

import "github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"

// A peer is the state of the reports to and from another member. The Tracker's lock guards it.
type peer struct {
	sent         uint64              // the number of the last report to it
	unsent       map[Key]struct{}    // the counts that it lacks
	unsentProofs map[string]struct{} // likewise, by user
	restarts     bool                // it has asked for all counts

	process  visibility.Process
	version  string
	received uint64 // the number of its last report
	complete bool   // none of its reports is missing, from number 1 on
	counts   map[Key]uint64
}

// restart makes the next report number 1, at which the peer forgets all counts.
func (p *peer) restart(counts map[Key]uint64, verified []string) {
	p.sent, p.restarts, p.unsent = 0, false, make(map[Key]struct{}, len(counts))
	for k := range counts {
		p.unsent[k] = struct{}{}
	}
	p.unsentProofs = make(map[string]struct{}, len(verified))
	for _, user := range verified {
		p.unsentProofs[user] = struct{}{}
	}
}

// next completes a report for the peer.
func (p *peer) next(r report, counts map[Key]uint64) report {
	p.sent++
	r.number, r.needsAll = p.sent, !p.complete
	for k := range take(&p.unsent) {
		r.counts = append(r.counts, count{k, counts[k]})
	}
	return r
}

// receive takes the counts of a report, and reports whether it is new.
func (p *peer) receive(from visibility.Process, r *report) bool {
	switch {
	case r.number == 1 || from != p.process:
		p.process, p.counts, p.complete = from, make(map[Key]uint64), r.number == 1
	case r.number <= p.received: // repeated, or number 1 was lost
		p.complete = false
		return false
	case r.number > p.received+1:
		p.complete = false
	}
	p.received, p.version, p.restarts = r.number, r.version, r.needsAll
	for _, c := range r.counts {
		store(p.counts, c.Key, c.value)
	}
	return true
}

func (p *peer) holdsLease(leases visibility.Leases) bool {
	l, listed := leases.Of(p.process)
	return listed && l.State == visibility.Held
}
