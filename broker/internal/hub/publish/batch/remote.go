package batch

import (
	"cmp"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/ephemeral"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/counters"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// The messages for the clean sessions and exclusive queues of other nodes go there in parcels, and count as taken when that node has
// put them into its queues (inbox.go).

// remote is the state of a batch that has had proxies among its targets.
type remote struct {
	homes   []*shardEntries   // one for each peer
	sentTo  []*ephemeral.Peer // by the last Submit
	parcel  ephemeral.Parcel
	to      []ephemeral.Destination // scratch
	deposed func() bool             // see SendAsLeader; nil for a client

	outlasts bool            // see OutlastHomes
	sending  *ephemeral.Peer // during submitTo
}

// homeEntries returns the part of the batch for the objects of a peer.
func (b *Batch) homeEntries(p *ephemeral.Peer) *shardEntries {
	if b.remote == nil {
		b.remote = new(remote)
	}
	r := b.remote
	if i := slices.IndexFunc(r.homes, func(h *shardEntries) bool { return h.home == p }); i >= 0 {
		return r.homes[i]
	}
	r.homes = slices.DeleteFunc(r.homes, func(h *shardEntries) bool { return syncs.Closed(h.home.Closed()) })
	r.homes = append(r.homes, &shardEntries{home: p})
	return r.homes[len(r.homes)-1]
}

// fenceUnlogged refuses the messages that have tokens and pass no log, if the batch's claim is lost. If they were delivered,
// their keys would stay in the node's ephemeral.Taken and hide later messages from its objects. Messages that pass a
// log are refused by their shards.
func (b *Batch) fenceUnlogged() {
	if b.Claim == nil {
		return
	}
	if homes := b.host.Store().Ephemerals(); homes == nil || homes.Tenure() == b.Claim.Tenure() && !b.Claim.IsLost() {
		return
	}
	refuse := func(it entry) bool {
		b.Refuse(it.token, nil, client.ErrClaimLost)
		return it.token != 0
	}
	for _, to := range b.local {
		to.items = slices.DeleteFunc(to.items, refuse)
	}
	for _, to := range b.homes {
		to.items = slices.DeleteFunc(to.items, refuse)
	}
	b.homes = slices.DeleteFunc(b.homes, func(h *shardEntries) bool { return len(h.items) == 0 })
	b.once.offered = nil
}

// submitRemote sends the batch's messages for proxies. The confirmation of f waits for them, unless f is nil. A connection waits
// while a home has no memory, except in a transaction, which holds room in other queues.
func (b *Batch) submitRemote(f *submission, t ephemeral.Ticket) {
	for _, h := range b.homes {
		b.submitTo(h, f, t)
		h.items = h.items[:0]
	}
	b.homes = b.homes[:0]
}

// submitTo is submitRemote for one home. It leaves the entries in the batch.
func (b *Batch) submitTo(h *shardEntries, f *submission, t ephemeral.Ticket) {
	b.Claim.UseParcels()
	turn := b.awaitTurn()
	b.remote.sending = h.home
	for items := h.items; len(items) > 0; {
		n := b.pack(t, items)
		done, obsolete := b.outcomeOf(f, items[:n]), b.remote.deposed
		if b.Claim != nil && done != nil {
			obsolete = b.Claim.IsOver
		}
		if !h.home.Send(b.host.Name(), &b.remote.parcel, (*sender)(b), obsolete, done) {
			b.host.Store().Stats().Refused.Add(uint64(n))
		}
		items = items[n:]
	}
	b.remote.sending = nil
	turn.End()
	if !slices.Contains(b.remote.sentTo, h.home) {
		b.remote.sentTo = append(b.remote.sentTo, h.home)
	}
}

// A sender is a batch as an ephemeral.Sender.
type sender Batch

func (s *sender) AwaitAlarm(p *ephemeral.Peer, over <-chan struct{}) bool {
	if s.Ended == nil || syncs.Closed(s.Ended) {
		return false
	}
	if s.OnBlock != nil {
		s.OnBlock()
	}
	return (*Batch)(s).awaitHome(p, over)
}

func (s *sender) AwaitPeer(wait func(ended <-chan struct{})) {
	if s.remote.outlasts {
		wait(s.remote.sending.Departure())
		return
	}
	if s.OnBlock != nil {
		s.OnBlock()
	}
	s.Blockage.Set(counters.PeerLimit)
	defer s.Blockage.Set(counters.NoLimit)
	wait(s.Ended)
}

// pack fills the parcel with the first messages of some entries, and returns how many entries it has taken.
func (b *Batch) pack(t ephemeral.Ticket, items []entry) (n int) {
	r, count := b.remote, uint64(0)
	for r.parcel.Begin(t, b.parcelBytes(items)); n < len(items) && r.parcel.Len() < ephemeral.MaxParcelBytes; {
		first := &items[n]
		for r.to = r.to[:0]; n < len(items) && items[n].message == first.message; n++ {
			r.to = append(r.to, ephemeral.Destination{ID: items[n].queue.Ephemeral().ID, QoS: items[n].qos})
		}
		var key *record.DedupKey
		if first.dedup != nil {
			key = &first.dedup.DedupKey
		}
		r.parcel.Add(&b.messages[first.message], key, r.to)
		count++
	}
	b.host.Store().Stats().Parcelled.Add(count)
	return n
}

// parcelBytes returns about how many bytes pack will write.
func (b *Batch) parcelBytes(items []entry) (size int) {
	var previous *message.Message
	for i, whole := 0, 0; i < len(items) && whole < ephemeral.MaxParcelBytes; i++ {
		if m := &b.messages[items[i].message]; m != previous {
			size, whole, previous = size+ephemeral.BytesAfter(previous, m), whole+ephemeral.MessageBytes(m), m
		}
	}
	return size
}

// A receipt has what the confirmation of a parcel needs.
type receipt struct {
	submission *submission
	tokens     []uint64        // by the index of a message in the parcel
	queues     []*client.Queue // its destinations that can refuse a message
	claimed    bool            // it was sent under a claim
}

// outcomeOf returns the function that takes the outcome of a parcel with some entries; nil if no publisher waits for it.
func (b *Batch) outcomeOf(f *submission, items []entry) func([]ephemeral.Refusal, error) {
	if f == nil || f.upTo == 0 {
		return nil
	}
	f.waiting.Add(1)
	last := items[len(items)-1].message
	r := &receipt{submission: f, tokens: make([]uint64, 0, last-items[0].message+1), claimed: b.Claim != nil}
	for i := range items {
		it := &items[i]
		if i == 0 || it.message != items[i-1].message {
			r.tokens = append(r.tokens, it.token)
		}
		if !it.queue.IsSession() && (len(r.queues) == 0 || r.queues[len(r.queues)-1] != it.queue) {
			r.queues = append(r.queues, it.queue)
		}
	}
	return r.finish
}

func (r *receipt) finish(refusals []ephemeral.Refusal, err error) {
	defer r.submission.Done()
	if err != nil {
		if r.claimed {
			err = client.ErrClaimLost
		}
		for _, token := range r.tokens {
			r.submission.Refuse(nil, token, err)
		}
		return
	}
	if len(refusals) > 0 {
		slices.SortFunc(r.queues, func(a, b *client.Queue) int { return cmp.Compare(a.Ephemeral().ID, b.Ephemeral().ID) })
	}
	for _, refusal := range refusals {
		if refusal.Message < len(r.tokens) {
			q, why := r.reason(refusal)
			r.submission.Refuse(q, r.tokens[refusal.Message], why)
		}
	}
}

// reason returns the proxy of a refusal, or nil, and the error for the publisher.
func (r *receipt) reason(refusal ephemeral.Refusal) (*shard.Queue, error) {
	i, found := slices.BinarySearchFunc(r.queues, refusal.ID, func(q *client.Queue, id uint64) int { return cmp.Compare(q.Ephemeral().ID, id) })
	if !found || refusal.Reason == ephemeral.NoMemory {
		return nil, errHomeFull
	}
	q := r.queues[i].Unwrap()
	return q, queue.ErrNoRoom(q.Name(), refusal.Reason == ephemeral.Sealed)
}

// sendRemote is submitRemote that waits for the outcome, and returns the refusals. All entries must have tokens.
func (b *Batch) sendRemote(t ephemeral.Ticket) []Refusal {
	if len(b.homes) == 0 {
		return nil
	}
	f, refused := beginAwaited()
	b.submitRemote(f, t)
	f.Done()
	select {
	case all := <-refused: // is signalled also when the store stops
		return all
	case <-time.After(shardrpc.Timeout): // a node that is cut off does not learn that its lease has ended
		return []Refusal{{Token: 1, Err: ephemeral.ErrLeaseLost}}
	}
}

// beginAwaited returns a submission for entries with the token 1, and the channel that gets its refusals after Done.
func beginAwaited() (*submission, <-chan []Refusal) {
	refused := make(chan []Refusal, 1)
	order := &confirmOrder{eachRefusal: true, confirmed: func(c Confirmation) { refused <- c.Refused }}
	return order.begin(1, 1, nil), refused
}

// awaitHomes blocks while the messages of the virtual host fill the memory of a node to which the last Submit has sent some.
func (b *Batch) awaitHomes() {
	for _, p := range b.remote.sentTo {
		if over := p.Full(ephemeral.Alarm{VirtualHost: b.host.Name()}); over != nil {
			b.awaitHome(p, over)
		}
	}
}

// awaitHome blocks until a peer's alarm is over. It returns false if the stream or the connection ends before.
func (b *Batch) awaitHome(p *ephemeral.Peer, over <-chan struct{}) bool {
	b.Blockage.Set(counters.PeerMemoryLimit)
	defer b.Blockage.Set(counters.NoLimit)
	select {
	case <-over:
		return true
	case <-p.Closed():
	case <-b.Ended:
	}
	return false
}
