package state

import (
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/claim"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
)

// Members is the state of a shard that concerns the nodes of a cluster.
type Members struct {
	// Level says which records the log may have. It is raised in the log of the metadata first. The leader of each shard then repeats it,
	// so that all replicas of the shard change their level at the same entry.
	Level feature.Level
	// Watermarks say which requests of each process have taken effect, and which leases are fenced.
	Watermarks sequence.Watermarks
	// Claims is safe for concurrent use.
	Claims claim.Table

	replica *Replica
	fences  atomic.Pointer[sequence.Watermarks] // an immutable copy as of the last fence
}

func (m *Members) init(r *Replica) {
	m.replica = r
	m.publishFences()
}

// Fenced reports whether the replica has applied a fence. It is safe for concurrent use.
func (m *Members) Fenced(f sequence.Fence) bool { return m.fences.Load().Fenced(f) }

// Ended reports whether the replica has applied the end of a member's tenure. It is safe for concurrent use.
func (m *Members) Ended(member, tenure uint64) bool { return m.fences.Load().Ended(member, tenure) }

// Away reports whether the claims of a member can be seized. It is safe for concurrent use.
func (m *Members) Away(member uint64) bool { return m.fences.Load().Away(member) }

func (m *Members) publishFences() { m.fences.Store(new(m.Watermarks.Clone())) }

func (m *Members) apply(_ entry, rec record.Record) bool {
	switch rec := rec.(type) {
	case *record.FeatureLevel:
		m.Level = max(m.Level, rec.Level)
	case *record.Watermark:
		m.Watermarks.Advance(rec.Watermark)
	case *record.Fence:
		m.fence(rec.Fence)
	case *record.Suspension:
		m.suspend(rec.Suspension)
	case *record.Resumption:
		m.Watermarks.Resume(rec.Resumption)
		m.publishFences()
	case *record.Seizure:
		if m.Watermarks.Away(rec.Member) && m.Claims.Release(&record.Release{Claim: rec.Claim}) {
			m.report(&rec.Claim, true)
		}
	case *record.Claim:
		if !m.Watermarks.Ended(rec.Member, rec.Lease) && m.Claims.Claim(rec) {
			m.report(rec, false)
		}
	case *record.Release:
		if m.replica.owner.Releasing(rec); m.Claims.Release(rec) {
			m.report(&rec.Claim, false)
			m.reportTask(&rec.Claim)
		}
	default:
		return false
	}
	return true
}

func (m *Members) fence(f sequence.Fence) {
	m.Watermarks.Fence(f)
	freed := m.Claims.Fence(f)
	m.replica.owner.Fenced(f, freed)
	m.publishFences()
	for i := range freed {
		m.report(&freed[i], true)
	}
}

// suspend frees the claims of the member's tasks, for which other nodes may wait. Its clients keep their claims.
func (m *Members) suspend(s sequence.Suspension) {
	if !m.Watermarks.Suspend(s) {
		return
	}
	m.publishFences()
	freed := m.Claims.Suspend(s.Member)
	for i := range freed {
		m.report(&freed[i], true)
	}
}

// report reports a claim that was acquired or freed.
func (m *Members) report(c *record.Claim, fenced bool) {
	m.replica.owner.ClaimChanged(c.Name)
	if h := m.replica.set.Host(c.VirtualHost); h != nil && c.Serves && !m.replica.recovering {
		m.tellObservers(h, c.Name, fenced)
	}
}

// reportTask reports the release of a claim that a task has held.
func (m *Members) reportTask(c *record.Claim) {
	if h := m.replica.set.Host(c.VirtualHost); h != nil && !c.Serves && !m.replica.recovering && h.Observers() != nil {
		h.Observers().TaskEnded(c.Name)
	}
}

func (m *Members) tellObservers(h *Host, name string, fenced bool) {
	if o := h.Observers(); o != nil && m.replica.set.clustered {
		o.ClaimChanged(name, fenced)
		o.ProducerClaimed(name)
	}
}

// ReportAllClaims tells the observers that any number of holders may have come and gone, as during the entries that a snapshot skips.
func (m *Members) ReportAllClaims() {
	for s := range m.replica.Clients.sessions {
		m.tellObservers(s.queue.Host, s.clientID, false)
	}
	for _, p := range m.replica.Clients.producers {
		m.tellObservers(p.host, ProducerClaim+p.name, false)
	}
}

func (m *Members) capture(c *checkpoint.State) {
	c.Level, c.Watermarks, c.Claims = m.Level, m.Watermarks.Clone(), m.Claims.All()
}

func (m *Members) restore(c *checkpoint.State) error {
	m.Level, m.Watermarks = c.Level, c.Watermarks.Clone()
	m.publishFences()
	m.Claims.Restore(c.Claims)
	return nil
}

func (*Members) clear(*checkpoint.State)                 {}
func (*Members) eachRef(uint64, uint64, func(queue.Ref)) {}
func (*Members) dropHost(entry, *Host)                   {}
