package liveness

import (
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// office is the work of the leader of the metadata in one term. The goroutine of Run owns it.
type office struct {
	loop    *loop
	term    uint64
	grantor visibility.Grantor

	confirmed   chan visibility.Request // after their ReadIndex; when it is full, a request is dropped
	refused     chan visibility.Lease   // records that the group has refused; it has room for an extension and a new state of each lease
	waiting     map[uint64]waiting      // by member: confirmed requests without a grant
	released    map[uint64]uint64       // by member: the process that has released its lease
	surrendered map[uint64]uint64       // by member: the number of the lease that it has surrendered
	pollAfter   time.Duration           // when to look for fences again; zero while no lease waits for them
	unconfirmed time.Duration           // when the first request after the last confirmation came; zero for none
}

// stallTimeout is for how long requests may wait without any confirmation before the grantor is told.
const stallTimeout = 500 * time.Millisecond

type waiting struct {
	request visibility.Request
	since   time.Duration
}

func newOffice(l *loop, term uint64) *office {
	return &office{
		loop: l, term: term,
		confirmed: make(chan visibility.Request, inboxSize), refused: make(chan visibility.Lease, maxSilent),
		waiting: make(map[uint64]waiting), released: make(map[uint64]uint64), surrendered: make(map[uint64]uint64),
	}
}

// confirmations returns the channel of the requests that grant may take; nil without an office.
func (o *office) confirmations() <-chan visibility.Request {
	if o == nil {
		return nil
	}
	return o.confirmed
}

// fencePoll returns a channel for the next look at the fences, which no event announces; nil if the next tick is soon enough.
func (o *office) fencePoll() <-chan time.Time {
	if o == nil || o.pollAfter == 0 || o.pollAfter >= raftgroup.TickInterval {
		return nil
	}
	o.pollAfter += o.pollAfter / 4
	return time.After(o.pollAfter)
}

// confirm begins the ReadIndex that a grant needs.
func (o *office) confirm(r visibility.Request) {
	if o.unconfirmed == 0 {
		o.unconfirmed = o.loop.now()
	}
	o.loop.o.Metadata.ConfirmTerm(o.term, func() { syncs.Offer(o.confirmed, r) })
}

// grant answers a confirmed request, or keeps it until the leases change.
func (o *office) grant(r visibility.Request) {
	o.unconfirmed = 0
	if !o.offer(r) {
		o.waiting[r.Member] = waiting{r, o.loop.now()}
	}
}

// offer reports whether a request is done with.
func (o *office) offer(r visibility.Request) bool {
	if o.released[r.Member] == r.ID {
		return true
	}
	g, ok := o.grantor.Grant(r, o.loop.leases, o.loop.now())
	if ok {
		delete(o.waiting, r.Member)
		o.loop.send(r.Member, message{kind: grant, process: g.ID, sent: g.Sent, number: g.Number, extension: g.Extension})
	}
	return ok
}

// step proposes the records that are due.
func (o *office) step(leasesChanged bool) {
	l := o.loop
	if leasesChanged {
		o.pollAfter = 0
		for member, w := range o.waiting {
			if l.now()-w.since >= l.o.Peers.Stretch(visibility.SilenceTimeout) || o.offer(w.request) {
				delete(o.waiting, member)
			}
		}
	}
	if 2*len(l.silent()) > len(l.peers) {
		o.grantor.Excuse(l.leases, l.now())
	}
	if o.unconfirmed != 0 && l.now()-o.unconfirmed >= stallTimeout {
		o.grantor.NoteStall(l.leases, l.now())
	}
	for _, lease := range l.leases {
		o.allowForSlowdown(lease.Process)
		o.grantor.SetAbsence(lease.Process, o.absenceOf(lease.Process), l.leases, l.now())
		earlier := lease.Member == l.self.Member && lease.Process != l.self // its process had the data directory that this one has
		if earlier || o.released[lease.Member] == lease.ID || o.surrendered[lease.Member] == lease.Number {
			o.grantor.Release(lease.Process, l.leases, l.now())
		} else if len(l.peers) == 0 && len(l.leases) == 1 && lease.Process == l.self && lease.State == visibility.Held {
			return // no barrier waits for a sole member, so a pause need not cost it its exclusive queues
		}
	}
	for _, record := range o.grantor.Tick(l.leases, l.now(), o.fenced) {
		o.propose(record)
	}
	if o.pollAfter == 0 && slices.ContainsFunc(l.leases, func(l visibility.Lease) bool { return l.State == visibility.Ended || l.State == visibility.Lapsed }) {
		o.pollAfter = time.Millisecond
	}
}

// fenced reports whether every shard has the fence that the state of a lease asks for.
func (o *office) fenced(lease visibility.Lease) bool {
	if lease.State == visibility.Ended {
		return o.loop.o.Shards.Ended(lease)
	}
	return o.loop.o.Shards.Fenced(lease)
}

// absenceOf returns for how long a process may be away. A process that this one has never heard gets no time: it has a successor, or it
// has been silent since this node started, and this node cannot serve without the objects of every tenure.
func (o *office) absenceOf(p visibility.Process) time.Duration {
	l := o.loop
	switch known := l.peers[p.Member]; {
	case l.o.Metadata.FeatureLevel() < feature.Fates, p != l.self && (known == nil || known.report.from != p):
		return 0
	case p != l.self && l.isSilent(p.Member):
		return visibility.AbsenceTimeout
	}
	return visibility.AbsenceTimeout + returnTimeout
}

// allowForSlowdown gives a process more time to renew its lease, and a longer lease, while the cluster is slowed down.
func (o *office) allowForSlowdown(p visibility.Process) {
	l := o.loop
	times := l.o.Peers.Slowdown()
	if times > 1 && l.o.Peers.Ended(replication.Process(p)) {
		times = 1
	}
	o.grantor.SetPatience(p, times, l.leases, l.now())
	o.grantor.Extend(p, visibility.ExtensionFor(times), l.leases, l.now())
}

// tick proposes the refused records again: the grantor returns each only once.
func (o *office) tick() {
	for range len(o.refused) {
		o.propose(<-o.refused)
	}
}

func (o *office) propose(record visibility.Lease) {
	o.loop.o.Metadata.ProposeLease(o.term, record, func() { syncs.Offer(o.refused, record) })
}
