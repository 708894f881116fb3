package state

import (
	"fmt"
	"maps"
	"slices"
	"unique"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
)

// Clients has the shard's durable MQTT sessions and producers. Both have ids that the shard gives; a session has the id of its queue.
type Clients struct {
	replica   *Replica
	lastID    uint64
	sessions  map[*Session]uint32 // with their expiry as in the log
	producers map[uint64]*Producer
	newest    map[clientName]uint64 // during recovery: the newest id of each name
}

// A clientName is the name of a session or of a producer.
type clientName struct {
	host     *Host
	name     string
	producer bool
}

const (
	// clientBit distinguishes the ids of clients from the ids of the catalogue's queues.
	clientBit = 1 << 63
	// idsPerGeneration is the size of the range from which the shards of one slot table give ids.
	idsPerGeneration = 1 << 52
)

// IsClientID reports whether an id belongs to a producer, or to a session and its queue.
func IsClientID(id uint64) bool { return id&clientBit != 0 }

// newClients returns a state without clients. Shards count ids in steps of the number of shards, so their ids differ under one slot
// table. Each table has a range of its own, above the ids that were given in other steps.
func newClients(r *Replica) Clients {
	start, count := uint64(r.set.slots.Generation())*idsPerGeneration, uint64(r.set.slots.Shards())
	return Clients{
		replica: r, lastID: clientBit | (start - start%count + uint64(r.number)),
		sessions: make(map[*Session]uint32), producers: make(map[uint64]*Producer), newest: make(map[clientName]uint64),
	}
}

// NewID returns the id for a client that the leader is about to write.
func (cs *Clients) NewID() uint64 {
	cs.lastID += uint64(cs.replica.set.slots.Shards())
	return cs.lastID
}

// sawID records that an id is in use.
func (cs *Clients) sawID(id uint64) {
	if IsClientID(id) {
		cs.lastID = max(cs.lastID, id)
	}
}

// Session returns the session with an id; nil if it has ended.
func (cs *Clients) Session(id uint64) *Session {
	if q := cs.replica.Queues.Get(id); q != nil {
		return q.Session
	}
	return nil
}

// Producer returns the producer with an id; nil if it has ended.
func (cs *Clients) Producer(id uint64) *Producer { return cs.producers[id] }

// Get returns the session or the producer with an id; nil if it has ended.
func (cs *Clients) Get(id uint64) *Client {
	if s := cs.Session(id); s != nil {
		return &s.Client
	}
	if p := cs.producers[id]; p != nil {
		return &p.Client
	}
	return nil
}

// idsIn returns the ids of the clients of a virtual host.
func (cs *Clients) idsIn(h *Host) (ids []uint64) {
	for s := range cs.sessions {
		if s.queue.Host == h {
			ids = append(ids, s.queue.ID)
		}
	}
	for id, p := range cs.producers {
		if p.host == h {
			ids = append(ids, id)
		}
	}
	return ids
}

func (cs *Clients) apply(e entry, rec record.Record) bool {
	switch rec := rec.(type) {
	case *record.Session:
		cs.putSession(e, rec)
	case *record.ChangeSession:
		cs.changeSession(e, rec)
	case *record.EndSession:
		cs.end(e, rec.State.QueueID)
	case *record.Producer:
		cs.putProducer(e, rec)
	case *record.EndProducer:
		cs.end(e, rec.ID)
	case *record.Owner:
		if c := cs.Get(rec.ID); c != nil {
			c.RememberOwner(unique.Make(rec.Identity).Value()) // many have the same owner
		}
		if s := cs.Session(rec.ID); s != nil {
			cs.sessionChanged(e, s, nil)
		}
	default:
		return false
	}
	return true
}

// begin records that an id is in use. During recovery it ends an older client with the same name, whose end the log may lack.
func (cs *Clients) begin(e entry, name clientName, id uint64) {
	if cs.sawID(id); !cs.replica.recovering {
		return
	}
	if old, ok := cs.newest[name]; ok && old != id {
		cs.end(e, old)
	}
	cs.newest[name] = id
}

func (cs *Clients) putSession(e entry, rec *record.Session) {
	r := cs.replica
	h, id := r.hostIn(e, rec.VirtualHost), rec.State.QueueID
	cs.begin(e, clientName{host: h, name: rec.State.ClientID}, id)
	s := cs.Session(id)
	if s == nil {
		s = &Session{Client: Client{expiry: rec.State.Expiry}, clientID: rec.State.ClientID} // the queue's durability depends on the expiry
		s.queue = r.Queues.make(id, h, s, nil)
	}
	cs.sessions[s] = rec.State.Expiry
	cs.sessionChanged(e, s, s.setState(rec.State))
}

func (cs *Clients) changeSession(e entry, rec *record.ChangeSession) {
	s := cs.Session(rec.State.QueueID)
	if s == nil {
		return
	}
	cs.sessions[s] = rec.State.Expiry
	if cs.replica.Members.Level >= feature.Claims { // the replay of a lower level has none
		s.noteFormerShares(rec.State.Subscriptions, rec.Removed)
	}
	s.Remember(rec.State.Subscriptions, rec.Removed)
	if !e.proposed {
		s.RememberExpiry(rec.State.Expiry)
		cs.sessionChanged(e, s, slices.AppendSeq(rec.Removed, maps.Keys(rec.State.Subscriptions)))
	}
}

func (cs *Clients) putProducer(e entry, rec *record.Producer) {
	h := cs.replica.hostIn(e, rec.VirtualHost)
	cs.begin(e, clientName{host: h, name: rec.Name, producer: true}, rec.ID)
	p := cs.producers[rec.ID]
	if p == nil {
		p = &Producer{host: h, name: rec.Name, id: rec.ID, shard: cs.replica.number}
		cs.producers[rec.ID] = p
	}
	p.RememberExpiry(rec.Expiry)
	if o := cs.observers(e, p.host); o != nil {
		o.ProducerChanged(p)
	}
}

// end drops the client with an id, if the shard has it. A session takes its will and its queue with it.
func (cs *Clients) end(e entry, id uint64) {
	r := cs.replica
	if s := cs.Session(id); s != nil {
		s.ended.Store(true)
		delete(cs.sessions, s)
		r.Wills.drop(s)
		r.Queues.Drop(s.queue)
		// In a cluster only the observer removes a session, also if this node has proposed the end.
		if o := s.queue.Host.Observers(); o != nil && !r.recovering && (!e.proposed || r.set.clustered) {
			o.SessionEnded(s)
		}
	}
	if p := cs.producers[id]; p != nil {
		p.ended.Store(true)
		delete(cs.producers, id)
		if o := p.host.Observers(); o != nil { // also if proposed: a change of leader may have reported it again
			o.ProducerEnded(p)
		}
	}
}

// observers returns the observers to tell of an applied record; nil if there are none, or if they know of it.
func (cs *Clients) observers(e entry, h *Host) *Observers {
	if e.proposed || cs.replica.recovering {
		return nil
	}
	return h.Observers()
}

func (cs *Clients) sessionChanged(e entry, s *Session, filters []string) {
	if o := cs.observers(e, s.queue.Host); o != nil {
		o.SessionChanged(s, filters)
	}
}

// report reports the clients of a virtual host that the log had before the catalogue.
func (cs *Clients) report(h *Host) {
	for _, id := range cs.idsIn(h) {
		if s := cs.Session(id); s != nil {
			h.Observers().SessionChanged(s, s.Filters())
		} else {
			h.Observers().ProducerChanged(cs.producers[id])
		}
	}
}

// ReportLeadership tells the observers that this node begins to lead the sessions.
func (cs *Clients) ReportLeadership() {
	for s := range cs.sessions {
		if o := s.queue.Host.Observers(); o != nil {
			o.SessionLed(s)
		}
	}
}

// capture takes no lock: only the shard's goroutine changes the fields that it reads.
func (cs *Clients) capture(c *checkpoint.State) {
	c.LastID = cs.lastID
	for s, expiry := range cs.sessions {
		s.capture(c, expiry)
	}
	for _, p := range cs.producers {
		p.capture(c)
	}
}

func (cs *Clients) restore(c *checkpoint.State) error {
	cs.lastID = max(cs.lastID, c.LastID)
	for _, saved := range c.Sessions {
		s, _, err := record.DecodeSession(saved.State)
		if err != nil {
			return fmt.Errorf("session: %w", err)
		}
		cs.putSession(entry{}, &record.Session{VirtualHost: saved.VirtualHost, State: s})
	}
	for _, p := range c.Producers {
		cs.putProducer(entry{}, &p)
	}
	for _, o := range c.Owners {
		cs.apply(entry{}, &o)
	}
	return nil
}

// clear ends the clients that next lacks, and the clients of superseded virtual hosts.
func (cs *Clients) clear(next *checkpoint.State) {
	present := queuesIn(next)
	for _, p := range next.Producers {
		present[p.ID] = true
	}
	endUnlessPresent := func(id uint64, h *Host) {
		if !present[id] || h != cs.replica.hostOf(h.name) {
			cs.end(entry{}, id)
		}
	}
	for s := range cs.sessions {
		endUnlessPresent(s.queue.ID, s.queue.Host)
	}
	for id, p := range cs.producers {
		endUnlessPresent(id, p.host)
	}
}

func (*Clients) eachRef(uint64, uint64, func(queue.Ref)) {}

func (cs *Clients) dropHost(e entry, h *Host) {
	for _, id := range cs.idsIn(h) {
		cs.end(e, id)
	}
}
