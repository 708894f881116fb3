// Package service takes the requests of all nodes at the leaders of shards, in a cluster. It is the other end of package shardrpc's
// Client, and runs on the goroutines of the shards. Package client starts it.
//
//	server.go          receives envelopes, and knows which processes are gone
//	service.go         admits requests in their order and once, and writes their watermarks
//	agent.go           carries requests out, by the operations of package shard
//	call.go            answers calls
//	change.go          writes the changes of sessions and producers
//	sink.go            sends deliveries to the nodes of their consumers
//	memory.go          bounds the requests and events that wait
//	shortcut.go        lets publishers send messages straight to a consumer
//	reregistration.go  has a new leader wait for the consumers of all nodes
//	absence.go         keeps the queues of a node that is silent for a while
//	counts.go          shows the leader's counts on the other nodes
package service

import (
	"cmp"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/commit"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
)

// A service implements shard.Service for one term. The shard's goroutine owns it.
//
// A watermark names the last request of a node that has taken effect, so that any leader skips repetitions.
// All records of a request are in one entry, which ends with the watermark of its agent. A request without records needs none.
// Its outcome is sent when the entries before it are committed, like any other outcome.
type service struct {
	server    *Server
	mailbox   *mailbox
	shard     *shard.Shard
	term      uint64 // of raft
	admission *sequence.Admission
	agents    []*agent           // at most one for each member
	proposed  []*watermarkAction // of the entry that is being proposed
	promises  []promise          // see consumer.Promise
	joins     uint64             // counts the consumers that have joined

	repeating int       // watermarks of a refused entry that are not written again yet; requests are dropped meanwhile
	fullSince time.Time // see handsOver
	promising bool      // see promise

	revision uint64 // up to which the shard has the queues of the catalogue
	awaits   bool   // a goroutine waits for a later one

	reregistration *reregistration
	absences       []*absence
	changed        map[*shard.Queue]totals          // the queues whose counts were not reported yet, with the totals that were
	locks          map[*shard.Queue]<-chan struct{} // the locks for deletion that calls have taken

	shortcuts map[*shard.Queue]*shortcuts
	permits   uint64 // counts the permits for shortcuts
}

// An agent acts for the client of one process.
type agent struct {
	service   *service
	outlet    *shardrpc.Outlet
	events    budget.Stage         // the memory of the outlet
	consumers map[uint64]*consumer // by the client's ids

	watermark sequence.Watermark // of the requests in the entry that is being built
	unwritten bool               // there are some
	stores    []uint64           // the requests among them that bring messages
	done      uint64             // the newest request whose entry is committed
	responds  bool               // the client must be told of done
	beyondGap uint64             // the last request, if it came behind a lost one
	dropped   bool               // a request came that the shard could not take yet
}

func (v *service) End() {
	v.mailbox.waits.Store(false)
	v.endPromises()
}

func (v *service) ended() bool { return v.shard.Service() != shard.Service(v) }

func (v *service) newOutlet(member uint64) *shardrpc.Outlet {
	s := v.shard
	n := v.server.node
	if member == n.Member() {
		return v.server.local(s.Number(), v.term)
	}
	events := v.server.eventsTo(member)
	return shardrpc.NewOutlet(s.Number(), v.term, func(data []byte) { n.SendPooled(member, replication.Events, data, events.For(int64(len(data)))) })
}

// agentOf returns the agent of a process; nil if it has none.
func (v *service) agentOf(o sequence.Origin) *agent {
	for _, a := range v.agents {
		if a.watermark.Origin == o {
			return a
		}
	}
	return nil
}

// addAgent returns the agent of a process that is not fenced. The member's earlier process is, and has no consumers left.
func (v *service) addAgent(o sequence.Origin) *agent {
	a := v.agentOf(o)
	if a == nil {
		a = &agent{
			service: v, outlet: v.newOutlet(o.Member), events: v.server.eventsTo(o.Member), consumers: make(map[uint64]*consumer),
			watermark: sequence.Watermark{Origin: o}, done: v.shard.Replica.Members.Watermarks.Of(o).Last,
		}
		v.agents = append(slices.DeleteFunc(v.agents, func(old *agent) bool { return old.watermark.Member == o.Member }), a)
	}
	return a
}

// announce tells a process who leads, and where its events are.
func (v *service) announce(o sequence.Origin) {
	if a := v.agentOf(o); a != nil {
		a.outlet.Send(nil)
		return
	}
	outlet := v.newOutlet(o.Member)
	outlet.Send(nil)
	outlet.Flush()
}

// envelopeOp is a request of a client, or its probe. The window of the client bounds them, not the inbox.
type envelopeOp struct {
	shardrpc.Envelope
	mailbox *mailbox
	memory  *budget.Account // nil for the node's own client
	bytes   int64           // counted in memory and in mailbox.received
}

func (o *envelopeOp) count(bytes int64) {
	o.memory.Add(bytes)
	o.mailbox.received.Add(bytes)
}

func (*envelopeOp) Size() int64 { return 0 }
func (o *envelopeOp) Abandon()  { o.count(-o.bytes) }

func (o *envelopeOp) Run(s *shard.Shard, now int64) {
	o.count(-o.bytes)
	v, _ := s.Service().(*service)
	switch {
	case v == nil:
	case o.Request == nil:
		v.announce(o.Origin)
	case !v.admission.Current(o.Header):
	default:
		v.addAgent(o.Origin).admit(now, &o.Envelope)
	}
}

func (a *agent) admit(now int64, e *shardrpc.Envelope) {
	v := a.service
	if revision := v.lacks(e.Request); revision != 0 {
		a.dropped = true
		v.awaitRevision(revision)
		return
	}
	alone := needsOwnEntry(e.Request)
	if alone {
		v.shard.Propose(now)
	} else if _, changes := shardrpc.Unwrap(e.Request).(*shardrpc.Change); changes || shardrpc.Stores(e.Request) || shardrpc.IsWork(e.Request) {
		v.shard.MakeRoom(now, e.Request.Size())
	}
	stores := shardrpc.Stores(e.Request)
	if v.repeating > 0 || stores && v.handsOver() {
		a.dropped = true
		return
	}
	switch v.admission.Admit(e.Header) {
	case sequence.Duplicate:
		a.responds = true
	case sequence.Dropped:
		a.reportGap(e.Number)
	case sequence.Admitted:
		a.beyondGap = 0
		if stores {
			a.stores = append(a.stores, e.Number)
		}
		a.watermark.Last, a.watermark.Received = e.Number, e.Received
		a.mark()
		v.promising = stores && v.fullSince.IsZero()
		a.carryOut(now, e)
		v.promise()
		if v.promising = false; alone || v.shard.Full() {
			v.shard.Propose(now)
		}
	}
}

// needsOwnEntry reports whether a request shares its entry with no other. A decide would otherwise be refused with their messages on a
// full disk, and an abort could precede its repetition.
func needsOwnEntry(r shardrpc.Request) bool {
	r = shardrpc.Unwrap(r)
	if w, ok := r.(*shardrpc.Write); ok {
		_, decides := w.Record.(*record.Decide)
		return decides
	}
	_, isPart := r.(*shardrpc.Part)
	return isPart
}

// reportGap asks for lost requests, once each time that the client sends its window.
func (a *agent) reportGap(number uint64) {
	if !a.dropped && (a.beyondGap == 0 || number <= a.beyondGap) {
		a.outlet.Send(&shardrpc.Event{Kind: shardrpc.Resend})
	}
	a.beyondGap = number
}

// mark has the entry that is being built end with the agent's watermark.
func (a *agent) mark() {
	a.unwritten = true
	a.service.shard.Open()
}

// refuse records that an item of the current request, or all of it, is refused.
func (a *agent) refuse(token uint64, why shardrpc.Reason) {
	a.watermark.Refusals = append(a.watermark.Refusals, sequence.Refusal{Request: a.watermark.Last, Token: token, Reason: why})
	a.service.shard.Hurry()
}

// lacks returns the revision of the catalogue that a request needs, if the shard may not have all its queues and its virtual host yet; zero
// otherwise. The id of a queue is the revision that has made it.
func (v *service) lacks(r shardrpc.Request) (revision uint64) {
	host := shardrpc.Needs(r, func(id uint64) {
		if id = record.ParentID(id); id > v.revision && !state.IsClientID(id) && v.shard.Queue(id) == nil {
			revision = max(revision, id)
		}
	})
	if host.Revision > v.revision {
		revision = max(revision, host.Revision)
	}
	return revision
}

// awaitRevision has the clients send their dropped requests again when the node has installed a revision.
func (v *service) awaitRevision(revision uint64) {
	if v.awaits {
		return
	}
	v.awaits = true
	s := v.shard
	s.Store().Running().Go(func() { // ends when the catalogue has the revision, or stops
		if !s.Store().Options.AwaitRevision(nil, revision) {
			return
		}
		s.Later(func(*shard.Shard, int64) { // behind the adoption of its queues
			v.revision, v.awaits = max(v.revision, revision), false
			v.askAgain()
		})
	})
}

// askAgain has the clients repeat the requests that were dropped.
func (v *service) askAgain() {
	for _, a := range v.agents {
		if a.dropped && !v.ended() {
			a.dropped = false
			a.outlet.Send(&shardrpc.Event{Kind: shardrpc.Resend})
		}
	}
}

// handOverTimeout is for how long a leader with a full disk leaves messages to its successor, before it refuses them.
const handOverTimeout = 3 * time.Second

// handsOver reports whether the node's disk has just become full, while a majority has room.
func (v *service) handsOver() bool {
	st := v.shard.Store()
	if st.Journal().CheckSpace() == nil || st.Groups().Shortage() || !v.shard.Group().HasPeers() {
		v.fullSince = time.Time{}
		return false
	}
	if v.fullSince.IsZero() {
		v.fullSince = time.Now()
	}
	return time.Since(v.fullSince) < handOverTimeout
}

// promise lets the entry that is being built use the reserve, if the request that is being carried out has found room. The disk may become
// full before the entry is proposed, and it is then too late to leave the request to a successor.
func (v *service) promise() {
	if v.promising && v.shard.HasRecords() {
		v.shard.Promise()
	}
}

// Proposing ends the entry that is being built with the watermarks of its requests.
func (v *service) Proposing(now int64) {
	s := v.shard
	v.promise() // a large request fills several entries
	clear(v.proposed)
	v.proposed = v.proposed[:0]
	for _, a := range v.agents {
		if !a.unwritten {
			continue
		}
		w := &watermarkAction{agent: a, record: record.Watermark{Watermark: a.watermark}, stores: a.stores}
		a.unwritten, a.watermark.Refusals, a.stores = false, nil, nil
		if w.written = s.HasRecords() || len(w.record.Refusals) > 0; w.written {
			s.WriteRecord(now, journal.None, &w.record)
		}
		s.OnLazyCommit(w)
		v.proposed = append(v.proposed, w)
	}
}

// Refused is called when the log has refused an entry. If that is for its messages, its actions write its other records again, but
// only when the entries before it are committed, and no later watermark may overtake them.
func (v *service) Refused(err error) {
	if commit.Repeats(err) {
		v.repeating += len(v.proposed)
	}
}

// watermarkAction gives requests their outcomes.
type watermarkAction struct {
	agent   *agent
	record  record.Watermark
	written bool
	stores  []uint64
}

func (w *watermarkAction) Commit(s *shard.Shard, now int64, index uint64) {
	if w.written {
		s.Replica.ApplyProposed(now, index, nil, &w.record)
	}
	w.agent.done, w.agent.responds = w.record.Last, true
}

// Fail moves the watermark to the next entry, with the refusals of its messages; or it leaves the requests to the next leader.
func (w *watermarkAction) Fail(s *shard.Shard, err error) {
	a, refusals := w.agent, w.record.Refusals
	if a.service.ended() || !commit.Repeats(err) {
		return
	}
	for _, request := range w.stores {
		refusals = append(refusals, sequence.Refusal{Request: request, Token: shardrpc.WholeRequest, Reason: reasonOf(nil, err)})
	}
	slices.SortStableFunc(refusals, func(a, b sequence.Refusal) int { return cmp.Compare(a.Request, b.Request) })
	a.watermark.Refusals = refusals
	a.mark()
	s.Hurry()
	if a.service.repeating--; a.service.repeating == 0 {
		a.service.askAgain()
	}
}

// Flush sends the outcomes and events of a round of operations.
func (v *service) Flush() {
	s := v.shard
	for _, a := range v.agents {
		if a.responds {
			e := shardrpc.Event{Kind: shardrpc.Applied, Index: s.Group().Applied(), Watermark: s.Replica.Members.Watermarks.Of(a.watermark.Origin)}
			a.responds, e.Watermark.Last = false, a.done
			a.outlet.Send(&e)
		}
		a.outlet.Flush()
	}
	v.endPromises()
}
