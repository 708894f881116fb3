package liveness

import (
	"maps"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// loop is the state that the goroutine of Run owns.
type loop struct {
	*Keeper
	next        state             // published at the end of a step
	leases      visibility.Leases // as applied
	lost, ended visibility.Leases // the leases and the tenures whose end reportLosses has yet to report
	own         message           // the last report of this process
	peers       map[uint64]*peer  // the other members of the roster
	office      *office           // nil unless the node leads the metadata

	holder      *visibility.Holder
	goal        goal
	catchUps    catchUps
	released    bool
	releasedIn  uint64 // the term of the leader that was last told so
	surrendered uint64 // the newest lease that the process never uses again; see leave.go
}

// peer is the last report of another member.
type peer struct {
	report      message
	heard       time.Duration
	released    uint64 // the process that has last released its lease
	surrendered uint64 // the lease that it has last surrendered
}

// goal is the revision that the process must install before it uses a lease.
type goal struct{ lease, tenure, revision uint64 }

// Run is the keeper's goroutine. It begins when the groups have started, and ends when stop is closed.
func (k *Keeper) Run(stop <-chan struct{}) {
	l := &loop{Keeper: k, peers: make(map[uint64]*peer), holder: visibility.NewHolder(k.self)}
	l.catchUps.ended = make(chan catchUp, 1)
	ticker := k.o.Peers.NewTicker()
	defer ticker.Stop()
	for releasing := k.releasing; ; {
		progress := k.o.Metadata.Progress()
		l.step()
		select {
		case <-progress:
		case m := <-k.inbox:
			l.receive(m)
		case r := <-l.office.confirmations():
			l.office.grant(r)
		case c := <-l.catchUps.ended:
			l.endCatchUp(c)
		case <-l.office.fencePoll():
		case <-k.probes:
		case <-k.leavingChanged:
		case <-ticker.C:
			l.tick()
			ticker.Follow()
		case <-releasing:
			l.released, releasing = true, nil
		case <-stop:
			return
		}
	}
}

// step draws the consequences of an event.
func (l *loop) step() {
	// In this order: the leases are then those of the installed revision or later ones, and the applied revision is that of the term.
	own := message{kind: report, installed: l.o.Metadata.Installed(), term: l.o.Metadata.Term()}
	leases := l.o.Metadata.Leases()
	own.applied, own.number = l.o.Metadata.Revision(), uint64(l.o.Peers.OwnSlowdown())

	changed := !slices.Equal(leases, l.leases)
	if changed {
		l.noteEnds(l.leases, leases)
		l.o.Shards.FollowLeases(leases)
	}
	l.leases = leases
	l.followRoster()
	l.followSlowdown()
	l.reportLosses()
	l.followTerm(own.term)
	news := own.installed != l.own.installed || own.term != l.own.term || own.number > l.own.number
	if l.own = own; news {
		l.broadcast()
	}
	l.noteLeader(l.self.Member, own)
	surrenders := l.followLeaving()
	l.hold()
	l.publish()
	if surrenders { // after publish, like a release
		l.announceSurrender()
	}
	if l.released && l.releasedIn != l.next.leader.Term { // after publish: the lease ends at its holder first
		l.releasedIn = l.next.leader.Term
		m := message{kind: release}
		l.o.Peers.Broadcast(replication.Leases, m.encode())
		l.send(l.self.Member, m)
	}
	if l.office != nil {
		l.office.step(changed)
	}
}

func (l *loop) tick() {
	l.broadcast()
	l.publishResponding()
	l.releasedIn = 0
	l.announceSurrender()
	if l.office != nil {
		l.office.tick()
	}
	l.wantLevel()
}

// wantLevel has the leader ask for the next feature level. It asks for feature.Oldest first: a later leader of the previous release
// would not stop there on its way to a level that it lacks.
func (l *loop) wantLevel() {
	r, level := l.o.Metadata.Roster(), feature.Readable
	if r.Level < feature.Oldest {
		level = feature.Oldest
	}
	if l.own.term != 0 && r.Revision > 0 && r.WantedLevel < level {
		l.o.Metadata.ProposeRoster(r.WantLevel(level))
	}
}

func (l *loop) broadcast() { l.o.Peers.Broadcast(replication.Leases, l.own.encode()) }

func (l *loop) send(member uint64, m message) {
	if member == l.self.Member {
		m.from = l.self
		syncs.Offer(l.inbox, m)
		return
	}
	l.o.Peers.SendPeerMessage(member, replication.Leases, m.encode())
}

func (l *loop) receive(m message) {
	switch {
	case m.kind == report:
		if p := l.peers[m.from.Member]; p != nil {
			p.report, p.heard = m, l.now()
		}
		l.noteLeader(m.from.Member, m)
	case m.kind == grant:
		holder := visibility.Process{Member: l.self.Member, ID: m.process}
		l.holder.Receive(visibility.Grant{Process: holder, Sent: m.sent, Number: m.number, Extension: m.extension})
	case m.kind == release:
		if p := l.peers[m.from.Member]; p != nil {
			p.released = m.from.ID
		}
		if l.office != nil {
			l.office.released[m.from.Member] = m.from.ID
		}
	case m.kind == surrender:
		l.receiveSurrender(m)
	case m.kind == request && l.office != nil:
		l.office.confirm(visibility.Request{Process: m.from, Sent: m.sent, Renews: m.number, Silent: m.silent})
	}
}

func (l *loop) noteLeader(member uint64, m message) {
	if m.term > l.next.leader.Term {
		l.next.leader = Leader{Member: member, Term: m.term, Revision: m.applied}
	}
}

// followRoster gives each other member a peer. A new one is not silent at once.
func (l *loop) followRoster() {
	roster := l.o.Metadata.Roster()
	maps.DeleteFunc(l.peers, func(member uint64, _ *peer) bool { return roster.Removed(member) })
	for _, m := range roster.Members {
		if m.Number != l.self.Member && l.peers[m.Number] == nil {
			l.peers[m.Number] = &peer{heard: l.now()}
		}
	}
}

// followSlowdown has the node slow down as much as the members that report need.
func (l *loop) followSlowdown() {
	var times uint64
	for member, p := range l.peers {
		if !l.isSilent(member) {
			times = max(times, p.report.number)
		}
	}
	l.o.Peers.FollowSlowdown(int(min(times, replication.MaxSlowdown)))
}

func (l *loop) followTerm(term uint64) {
	if l.office != nil && l.office.term != term {
		l.office = nil
	}
	if l.office == nil && term != 0 && l.o.Metadata.FeatureLevel() >= feature.Oldest {
		l.office = newOffice(l, term)
	}
}

// hold asks for the lease when that is due, and makes a new one usable.
func (l *loop) hold() {
	if l.released || l.rests() || l.next.leader.Term == 0 {
		return
	}
	l.beginCatchUp()
	if l.heldLease() != 0 || !l.needsCatchUp() {
		l.request()
	}
	if listed, ok := l.leases.Of(l.self); ok && listed.Number != l.goal.lease {
		l.goal = goal{listed.Number, listed.Tenure(), l.own.applied}
	}
	if l.own.installed >= l.goal.revision && l.goal.lease != 0 && l.catchUps.lease == l.goal.lease {
		l.holder.CaughtUp(l.goal.lease)
	}
}

// request asks for the lease, or for its renewal, when that is due.
func (l *loop) request() {
	revision := l.own.applied
	for _, p := range l.peers {
		revision = max(revision, p.report.applied)
	}
	applied, newest := l.positions(revision)
	if r, due := l.holder.Tick(applied, newest, l.now()); due {
		l.send(l.next.leader.Member, message{kind: request, sent: r.Sent, number: l.heldLease(), silent: l.silent()})
	}
}

func (l *loop) silent() (members []uint64) {
	for member := range l.peers {
		if l.isSilent(member) {
			members = append(members, member)
		}
	}
	return members
}

func (l *loop) isSilent(member uint64) bool {
	p := l.peers[member]
	return p == nil || l.now()-p.heard >= l.o.Peers.Stretch(visibility.SilenceTimeout)
}

// publish shows the state to other goroutines.
func (l *loop) publish() {
	now, old := l.now(), l.state.Load()
	if l.next.validity = l.holder.Validity(); l.released || l.surrendered != 0 && l.next.validity.Number(now) <= l.surrendered {
		l.next.validity = visibility.Validity{}
	}
	l.next.lease, l.next.visible, l.next.obstacle = l.next.validity.Number(now), max(old.visible, l.installedByAll()), l.obstacle()
	l.next.returns = l.next.lease == 0 && l.returns()
	if l.next.lease != 0 || old.lease != 0 {
		l.validAt.Store(int64(now))
	}
	if l.next.lease != old.lease { // first: a publisher that finds the lease valid sends requests under it
		l.o.Shards.SetLease(l.next.lease, l.goal.tenure)
	}
	if l.next != *old {
		l.state.Store(new(l.next))
		l.changed.Broadcast()
	}
}

// returns reports whether the process is in contact with the leader, and knows of no end of its tenure.
func (l *loop) returns() bool {
	listed, _ := l.leases.Of(l.self)
	inContact := l.own.term != 0 || !l.isSilent(l.next.leader.Member)
	return inContact && listed.Lasts()
}

// installedByAll returns the newest revision that this process and the holders of all leases have installed.
func (l *loop) installedByAll() uint64 {
	revision := l.own.installed
	for _, lease := range l.leases {
		switch p := l.peers[lease.Member]; {
		case lease.Process == l.self, !lease.IsAwaited():
		case p == nil || p.report.from != lease.Process:
			return 0
		default:
			revision = min(revision, p.report.installed)
		}
	}
	return revision
}

func (l *loop) obstacle() obstacle {
	leader := l.peers[l.next.leader.Member]
	ended := func(o visibility.Lease) bool {
		return o.Member == l.self.Member && (o.Process != l.self || o.State != visibility.Held && o.State != visibility.Away)
	}
	switch {
	case l.released:
		return stopping
	case l.leaving.Load():
		if v := l.o.Peers.View(); v.HasSlowDisk(l.self.Member) {
			return slowDisk
		}
		return leavesCluster
	case l.own.term == 0 && (l.isSilent(l.next.leader.Member) || leader.report.term == 0):
		if v := l.o.Peers.View(); v.Groups > 0 && v.MajorityResponds() {
			return silentLeader
		}
		return noMajority
	case l.own.installed < l.own.applied || leader != nil && l.own.installed < leader.report.applied:
		return behind
	case l.o.Metadata.FeatureLevel() < feature.Oldest:
		return lowLevel
	case l.needsCatchUp() || len(l.o.Shards.Owed()) > 0:
		return shardBehind
	case slices.ContainsFunc(l.leases, ended):
		return unfenced
	}
	return notGranted
}
