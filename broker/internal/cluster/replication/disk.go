package replication

import (
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
)

// A replica applies an entry only when its own disk has it, and every barrier waits for each node with a lease. One slow disk would thus
// delay all declarations and subscriptions in the cluster. So a member reports its disk as slow when the other members are much faster
// and can do without it. It then hands over its leaderships, and its server gives up its clients and its lease. It stays a voter.
//
// Disks that are all slow or all busy are no fault of any member, and nothing changes.

const (
	// slowLatency is from which latency on a disk may count as slow, and slowFactor how many times faster the other disks must be.
	slowLatency = 100 * time.Millisecond
	slowFactor  = 4
	// staySlowFactor replaces slowFactor for a disk that counts as slow already. Each change of the verdict disconnects clients.
	staySlowFactor = 2
	// verdictTicks is for how long a disk must be slow, or fast again, before the member says so.
	verdictTicks = 100
	// neededTicks is after how long a member with a slow disk serves again when a peer that it relies on is silent, full or without a lease.
	neededTicks = 10
	// quietTicks is after how long without a commit a disk no longer counts as writing. While the disk of any member is suspect, the
	// quiet disk then gets a write to measure, so that no verdict rests on an old latency.
	quietTicks = 10
	// busyBytes is how much must wait for a disk that counts as busy.
	busyBytes = 1 << 20
)

// disk is what a node knows about its own disk. Node.mu guards it.
type disk struct {
	commits uint64
	quiet   int              // ticks since the last commit
	samples [5]time.Duration // the last latencies, newest first
	slow    bool
	doubts  int // ticks in a row that have contradicted slow
	needed  int // ticks in a row in which the others could not do without a member whose disk is slow
}

func (d *disk) writing() bool { return d.commits > 0 && d.quiet < quietTicks }

// latency returns the median of the samples; zero while there are too few.
func (d *disk) latency() time.Duration {
	sorted := d.samples
	slices.Sort(sorted[:])
	return sorted[len(sorted)/2]
}

// measureDisk takes the latency of the last commit, if there is a new one.
func (n *Node) measureDisk() {
	if n.o.DiskPace == nil {
		return
	}
	d := &n.disk
	d.quiet++
	if commits, latency := n.o.DiskPace(); commits != d.commits {
		d.commits, d.quiet = commits, 0
		copy(d.samples[1:], d.samples[:])
		d.samples[0] = max(latency, time.Microsecond)
	}
	isSuspect := func(p *peer) bool { return p.silent < silentTicks && p.report.Latency >= slowLatency }
	suspect := max(d.samples[0], d.latency()) >= slowLatency || slices.ContainsFunc(n.peers, isSuspect)
	if suspect && d.quiet > 0 && d.quiet%quietTicks == 0 && len(n.peers) > 0 {
		n.unsaved = max(n.unsaved, changedEnd) // the identity is written again
	}
}

// judgeDisk decides whether the disk is slow. A node that lacks processor time notices the end of a write late, and so is allowed more.
func (n *Node) judgeDisk(v *membership.View) {
	d := &n.disk
	lags := d.latency() >= slowLatency*time.Duration(n.OwnSlowdown())
	factor := time.Duration(slowFactor)
	if d.slow {
		factor = staySlowFactor
	}
	d.doubts++
	if slow := lags && v.IsFastWithout(n.identity.Member, d.latency()/factor); slow == d.slow {
		d.doubts = 0
	}
	d.needed++
	if !d.slow || v.ServesWithout(n.identity.Member) {
		d.needed = 0
	}
	if d.doubts < verdictTicks && d.needed < neededTicks {
		return
	}
	d.slow, d.doubts, d.needed = !d.slow, 0, 0
	switch {
	case d.slow:
		n.o.Logger.Warn("this node's disk is much slower than the other members' disks, so it hands over its leaderships and its clients: check the volume",
			"latency", d.latency())
	case lags:
		n.o.Logger.Warn("this node serves again despite its slow disk, because the other members are no faster or need it", "latency", d.latency())
	default:
		n.o.Logger.Info("this node's disk is fast enough again", "latency", d.latency())
	}
}
