package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// router is the part of the workload routing in one process. The source of a position is its group.
type router struct {
	*routing
	process  *process
	self     visibility.Process
	shards   []*shard
	senders  []*sequence.Sender[*request]
	clients  [4]publisher
	returned []*message // with stale routes
	claims   []*claim   // by group; nil for none
	tenure   uint64     // of the last lease that it has used

	routes          set
	applied, newest visibility.Positions     // in routes, and on any node
	heard           map[uint64]time.Duration // the last report, by member
	holder          *visibility.Holder
	catchUp         *catchUp // nil unless one is under way
	barrier         visibility.Barrier[*request]

	// Faults of this workload: until when the routes do not follow the shards, and until when the connections deliver nothing.
	routesHang, connectionsHang int64
	// While the routes hang, the clock may stand still. The process may then trust the leases up to suspended after their end.
	suspended     uint64
	resumes, lost int64 // when the clock goes on, and how far it is behind then
}

// catchUp is the work before the first use of a lease.
type catchUp struct {
	lease uint64
	goal  visibility.Positions // of the groups that have answered
}

func (r *routing) start(p *process) app {
	a := &router{routing: r, process: p, self: visibility.Process{Member: p.member, ID: p.id}}
	a.clients = [...]publisher{{}, {slow: true}, {slow: true}, {slow: true}}
	a.heard = make(map[uint64]time.Duration)
	a.holder = visibility.NewHolder(a.self)
	for id := range r.w.settings.groups {
		a.shards = append(a.shards, &shard{router: a, id: id})
		a.senders = append(a.senders, sequence.NewSender[*request](sequence.Origin{Member: p.member, Process: p.id}))
		a.applied = append(a.applied, visibility.Position{Source: uint64(id)})
	}
	a.claims = make([]*claim, len(a.shards))
	a.newest = slices.Clone(a.applied)
	return a
}

func (a *router) options(group int) raftgroup.GroupOptions {
	return raftgroup.GroupOptions{Machine: a.shards[group], Leading: a.shards[group].leading}
}

func (a *router) now() time.Duration {
	return time.Duration(a.process.clock.monotonic(a.w.now-a.lost+max(0, a.resumes-a.w.now))) * time.Millisecond
}

// lease returns the number of the valid lease; zero for none.
func (a *router) lease() uint64 {
	number := a.holder.Validity().Number(a.now())
	if a.w.now < a.resumes {
		a.suspended = max(a.suspended, number, a.holder.CatchingUp())
	}
	return number
}

// send sends a payload to a member. Like a connection, it serves only a process that its peers have accepted.
func (a *router) send(member uint64, payload any) {
	p := a.process
	if !p.replication.Verified() {
		return
	}
	l := letter{payload: payload, due: a.connectionsHang}
	if member == p.member {
		p.mail = append(p.mail, l)
	} else if m, ok := p.catalogue.roster.Member(member); ok {
		a.w.network.send(p.node, m.Address, l)
	}
}

func (a *router) receive(payload any) {
	switch m := payload.(type) {
	case forwarded:
		a.process.owners[m.group].post(func(*raftgroup.Group) { a.shards[m.group].admit(m) })
	case response:
		a.senders[m.group].Receive(m.Response, a.now(), func(q *request, refusals []sequence.Refusal) { a.done(m.group, q, refusals) })
	case visibility.Request:
		a.process.owners[0].post(func(*raftgroup.Group) { a.shards[0].grant(m) })
	case visibility.Grant:
		a.holder.Receive(m)
		a.checkLease(a)
	case visibility.Report:
		a.heard[m.Member] = a.now()
		a.barrier.Receive(m, a.shards[0].leases)
		for i, p := range m.Applied {
			a.newest[i].Number = max(a.newest[i].Number, p.Number)
		}
		a.passBarrier()
	}
}

func (a *router) advanced(group int) {
	if a.w.now >= a.routesHang {
		a.routes = a.routes&^a.inGroup(group) | a.shards[group].subscribed
		a.applied[group].Number = a.process.owners[group].group.Applied()
	}
	a.flush(group)
}

func (a *router) tick() {
	a.hang()
	for id, s := range a.shards {
		a.process.owners[id].post(func(*raftgroup.Group) { s.tick() })
	}
	if r, due := a.holder.Tick(a.applied, a.newest, a.now()); due {
		r.Silent = a.silent()
		a.send(a.process.owners[0].group.Leader(), r)
	}
	a.continueCatchUp()
	a.followClaims()
	a.noteService()
	a.report()
	a.passBarrier()
	a.routeReturned()
	for i := range a.clients {
		a.continuePublisher(&a.clients[i])
	}
}

// hang begins faults that last longer than a lease, as few storms do. Some outlast a tenure.
func (a *router) hang() {
	if w := a.w; !w.weather.ended && w.now > max(a.routesHang, a.connectionsHang) && w.rng.IntN(200) == 0 {
		w.note("hung routes or links", a.process.node)
		*pick(w.rng, &a.routesHang, &a.routesHang, &a.connectionsHang) = w.now + w.between(2000, pick[int64](w.rng, 7000, 7000, 10_000, 15_000))
		if a.routesHang > w.now && w.chance(40) {
			w.note("stopped clocks", a.process.node)
			a.resumes, a.lost = a.routesHang, a.lost+a.routesHang-w.now
		}
	}
}

// flush sends the requests to a shard that are due.
func (a *router) flush(group int) {
	s, g := a.senders[group], a.process.owners[group].group
	s.Follow(g.Term())
	s.SetLease(a.lease())
	for g.Leader() != 0 {
		h, q, ok := s.Next(a.now())
		if !ok {
			return
		}
		a.send(g.Leader(), forwarded{group, h, q, a.isVoid(group, q)})
	}
}

func (a *router) report() {
	var r any = visibility.Report{Process: a.self, Applied: slices.Clone(a.applied)}
	a.send(a.self.Member, r)
	for _, m := range a.process.catalogue.roster.Members {
		if m.Number != a.self.Member {
			a.send(m.Number, r)
		}
	}
}

func (a *router) silent() (members []uint64) {
	for _, m := range a.process.catalogue.roster.Members {
		if m.Number != a.self.Member && a.now()-a.heard[m.Number] >= visibility.SilenceTimeout {
			members = append(members, m.Number)
		}
	}
	return members
}

// fenced reports whether this node has applied the fence that the state of a lease asks for, in every shard.
func (a *router) fenced(l visibility.Lease) bool {
	lacks := func(s *shard) bool {
		if l.State == visibility.Ended {
			return !s.watermarks.Ended(l.Member, l.Tenure())
		}
		return !s.watermarks.Fenced(sequence.Fence{Member: l.Member, Lease: l.Number})
	}
	return !slices.ContainsFunc(a.shards, lacks) || a.w.o.InjectedBugs.NoFence
}

func (a *router) continueCatchUp() {
	lacks := func(p visibility.Position) bool { return a.applied.Of(p.Source) < p.Number }
	switch c, lease := a.catchUp, a.holder.CatchingUp(); {
	case lease == 0:
	case c == nil || c.lease != lease:
		a.beginCatchUp(lease)
	case len(c.goal) == len(a.shards) && !slices.ContainsFunc(c.goal, lacks) && !a.isAway():
		a.w.note("leases", a.process.node)
		a.judgeClaims()
		a.holder.CaughtUp(lease)
		a.checkLease(a)
	}
}

func (a *router) beginCatchUp(lease uint64) {
	c := &catchUp{lease: lease}
	a.catchUp = c
	for _, o := range a.process.owners {
		o.post(func(g *raftgroup.Group) {
			g.ReadIndex(func(index uint64, err error) {
				if err == nil {
					c.goal = append(c.goal, visibility.Position{Source: uint64(o.id), Number: index})
				} else if a.catchUp == c {
					a.catchUp = nil
				}
			})
		})
	}
}

// passBarrier sends the SUBACKs and UNSUBACKs that may be sent.
func (a *router) passBarrier() {
	catalogue := a.process.owners[0]
	if a.barrier.BeginRead() {
		catalogue.post(func(g *raftgroup.Group) { g.ReadIndex(a.barrier.EndRead) })
	}
	for {
		q, ok := a.barrier.Next(a.shards[0].leases, catalogue.group.Applied())
		if !ok {
			return
		}
		a.acknowledge(q)
	}
}

func (a *router) unrest() string {
	for id, s := range a.senders {
		if s.Len() > 0 {
			return fmt.Sprintf("waits for %d requests to group %d", s.Len(), id)
		}
	}
	switch {
	case a.lease() == 0:
		return "has no lease"
	case a.barrier.Len() > 0:
		return "waits for a barrier"
	case len(a.returned) > 0 || slices.ContainsFunc(a.clients[:], func(p publisher) bool { return len(p.batch) > 0 }):
		return "has a batch that is not handed over"
	case a.w.now < a.routesHang+2*tickMillis:
		return "has routes that hang"
	}
	return ""
}
