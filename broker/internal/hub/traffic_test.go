package hub_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// traffic has clients that stay connected to their nodes, and expect what a single node gives: no error, each message once, in order.
type traffic struct {
	*failover
	stop       chan struct{} // ends the publishers
	end        chan struct{} // ends the consumers
	publishers sync.WaitGroup
	receivers  sync.WaitGroup
	browser    *receiver

	lacksRoom bool // disks will be full, which refuses messages and transactions

	mu       sync.Mutex
	fates    map[copyOf]*fate
	holders  map[string]*receiver
	lostNode bool // first deliveries may count as redelivered
}

// fate is what clients know of a message in one queue.
type fate struct {
	confirmed, refused bool
	holder             *receiver // has it, or has settled it for good
	returns            uint32
}

func newTraffic(f *failover) *traffic {
	return &traffic{
		failover: f, stop: make(chan struct{}), end: make(chan struct{}),
		fates: make(map[copyOf]*fate), holders: make(map[string]*receiver),
	}
}

func (t *traffic) fate(c copyOf) *fate {
	if t.fates[c] == nil {
		t.fates[c] = new(fate)
	}
	return t.fates[c]
}

func (t *traffic) declare(name string, autoDelete bool, a object.Arguments) {
	t.leaderOf(0).queue(name, object.QueueSpec{Durable: true, AutoDelete: autoDelete, Arguments: a})
	for _, n := range t.nodes {
		hubtest.Patience.Until(t.T, "all nodes have the queue", func() bool {
			_, err := n.host.Queues.Get(name, 1)
			return err == nil
		})
	}
}

// pause waits for some milliseconds, and returns false if a channel is closed before.
func pause(rng *rand.Rand, most int, ended <-chan struct{}) bool {
	select {
	case <-time.After(time.Duration(1+rng.IntN(most)) * time.Millisecond):
		return true
	case <-ended:
		return false
	}
}

// publishTo has a node publish numbered messages to a queue, a third of them not persistent.
func (t *traffic) publishTo(n *failoverNode, name string) {
	rng, done := rand.New(rand.NewPCG(t.rng.Uint64(), 0)), uint64(0)
	body := func(token uint64) string { return fmt.Sprintf("%d %d", n.number, token) }
	p := n.host.NewPublisher(hub.PublisherOptions{Access: n.access, Encoding: message.AMQP091, Confirmed: func(c hub.Confirmation) {
		t.mu.Lock()
		defer t.mu.Unlock()
		for _, r := range c.Refused {
			if t.fate(copyOf{name, body(r.Token)}).refused = true; !errors.As(r.Err, new(queue.FullError)) && !(t.lacksRoom && errors.Is(r.Err, journal.ErrFull)) {
				t.violate("a publisher to %s on node %d got an error: %v", name, n.number, r.Err)
			}
		}
		for ; done < c.UpTo; done++ {
			f := t.fate(copyOf{name, body(done + 1)})
			f.confirmed = !f.refused
		}
	}})
	t.publishers.Go(func() {
		for token := uint64(0); pause(rng, 80, t.stop); p.Flush() {
			for range 1 + rng.IntN(4) {
				token++
				m := message.Message{Encoding: message.AMQP091, Key: name, Durable: rng.IntN(3) > 0, Payload: []byte(body(token))}
				r, err := p.Route(nil, []byte(name))
				if err == nil {
					_, err = p.Publish(r, &m, nil, token)
				}
				if err != nil {
					t.violate("publish to %s on node %d: %v", name, n.number, err)
					return
				}
			}
		}
		for !p.AllConfirmed() {
			time.Sleep(10 * time.Millisecond)
		}
	})
}

// A habit says how a receiver behaves.
type habit struct {
	hub.ConsumerOptions
	ordered  bool   // it gets the messages of each publisher in order, also redelivered ones
	sole     bool   // no other receiver of its queue gets any
	requeues bool   // it returns some
	movesTo  string // it settles in transactions that publish the messages to this queue
	shares   []*receiver
}

// receiver is a consumer that settles its deliveries a little later.
type receiver struct {
	habit
	traffic  *traffic
	node     *failoverNode
	queue    string
	consumer *hub.Consumer
	shared   *atomic.Int64 // deliveries that the consumers of its flow hold

	// Guarded by traffic.mu.
	held         []heldCopy
	count, limit uint32 // deliveries, and up to which it has given credit
	browsed      map[string]bool
	newest       [maxNodes]int // the highest number from each publisher
	full         bool
}

type heldCopy struct {
	copyOf
	tag uint64
}

func (t *traffic) receive(n *failoverNode, name string, h habit, shared *atomic.Int64) *receiver {
	r := &receiver{habit: h, traffic: t, node: n, queue: name, shared: shared, browsed: make(map[string]bool)}
	h.Sink, h.Origin = r, 1
	var err error
	r.consumer, err = n.host.Queues.Consume(n.access, name, h.ConsumerOptions)
	check(t.T, err)
	r.consumer.Resume()
	return r
}

func (r *receiver) start() {
	rng := rand.New(rand.NewPCG(r.traffic.rng.Uint64(), 0))
	r.traffic.receivers.Go(func() {
		for pause(rng, 60, r.traffic.end) {
			r.step(rng)
		}
	})
}

func (r *receiver) Deliver(_ *hub.Consumer, ds []queue.Delivery) bool {
	r.traffic.mu.Lock()
	defer r.traffic.mu.Unlock()
	for i := range ds {
		r.take(&ds[i])
	}
	full := r.count%7 == 0
	r.full = r.full || full
	return !full
}

// take checks a delivery; traffic.mu is held.
func (r *receiver) take(d *queue.Delivery) {
	t, c := r.traffic, copyOf{r.queue, string(d.Message.Payload)}
	if r.count++; r.Credited && r.count > r.limit {
		t.violate("%v came without credit", c)
	}
	if r.Browse {
		if r.browsed[c.body] {
			t.violate("%v was browsed twice", c)
		}
		r.browsed[c.body] = true
		return
	}
	f := t.fate(c)
	switch {
	case f.holder != nil && !f.holder.node.off.Load():
		t.violate("%v came again, to node %d; node %d had it", c, r.node.number, f.holder.node.number)
	case d.Returned != (f.returns > 0) && !(d.Returned && (t.lostNode || c.queue == "fetched")): // a lost get may be overtaken
		t.violate("%v: redelivered is %t after %d returns", c, d.Returned, f.returns)
	case r.requeues && d.Count != f.returns && !t.lostNode:
		t.violate("%v counts %d of %d returns", c, d.Count, f.returns)
	}
	if f.holder = r; d.Tag != 0 {
		r.held = append(r.held, heldCopy{c, d.Tag})
	}
	r.checkLimits(c)
	r.checkOrder(c, d)
}

func (r *receiver) checkLimits(c copyOf) {
	if r.Limit > 0 && len(r.held) > r.Limit || r.Flow != nil && r.shared.Add(1) > int64(r.Flow.Limit()) {
		r.traffic.violate("%v is beyond the prefetch limit", c)
	}
}

func (r *receiver) checkOrder(c copyOf, d *queue.Delivery) {
	t := r.traffic
	if first := t.holders[r.queue]; r.sole && first != nil && first != r {
		t.violate("%v went to a consumer that stands by", c)
	}
	t.holders[r.queue] = r
	var publisher, number int
	fmt.Sscan(c.body, &publisher, &number) //nolint:errcheck // the test wrote it
	if number <= r.newest[publisher] && (r.ordered || !d.Returned && !r.Passive && !r.Exclusive) {
		t.violate("%v came after %d", c, r.newest[publisher])
	}
	r.newest[publisher] = max(r.newest[publisher], number)
}

func (r *receiver) seen() int {
	r.traffic.mu.Lock()
	defer r.traffic.mu.Unlock()
	return len(r.browsed)
}

func (r *receiver) Credit(*hub.Consumer, queue.Credit) {}

func (r *receiver) Cancelled(*hub.Consumer) {
	if !r.node.off.Load() {
		r.traffic.violate("a consumer of %s on node %d was cancelled", r.queue, r.node.number)
	}
}

// step settles some deliveries, and makes room for more.
func (r *receiver) step(rng *rand.Rand) {
	t := r.traffic
	if r.Passive {
		r.get()
	}
	t.mu.Lock()
	settled := slices.Clone(r.held[:max(0, len(r.held)-rng.IntN(2))])
	r.held = r.held[len(settled):]
	outcome := queue.Accept
	if r.requeues && rng.IntN(4) == 0 {
		outcome = queue.Requeue
		for _, h := range settled {
			f := t.fate(h.copyOf)
			f.holder, f.returns = nil, f.returns+1
		}
	}
	r.limit = r.count + 20
	limit, full := r.limit, r.full
	r.full = false
	t.mu.Unlock()
	r.settle(outcome, settled)
	if r.Credited {
		r.consumer.Grant(limit, false, rng.IntN(2) == 0)
	}
	if full {
		r.consumer.Resume()
	}
}

func (r *receiver) get() {
	for range 10 {
		d, _, ok := r.consumer.Get()
		if !ok {
			return
		}
		r.Deliver(nil, []queue.Delivery{d})
	}
}

func (r *receiver) settle(o queue.Outcome, all []heldCopy) {
	var ranges []hub.Range
	for _, h := range all {
		ranges = append(ranges, hub.Range{From: h.tag, To: h.tag})
	}
	if r.movesTo != "" && len(all) > 0 {
		r.move(all, ranges)
		return
	}
	r.consumer.Settle(o, ranges...)
	if r.Flow == nil {
		return
	}
	if r.shared.Add(-int64(len(all))); r.Flow.Release(len(all)) {
		for _, other := range r.shares {
			other.consumer.Resume()
		}
	}
}

func (r *receiver) move(all []heldCopy, ranges []hub.Range) {
	t, p := r.traffic, r.node.publisher(message.AMQP091)
	for _, h := range all {
		p.put(r.movesTo, durable(h.body))
	}
	if err := p.Commit([]hub.Settlement{{Consumer: r.consumer, Ranges: ranges}}); err != nil {
		t.violate("a transaction on node %d: %v", r.node.number, err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, h := range all {
		t.fate(copyOf{r.movesTo, h.body}).confirmed = true
	}
}

// begin starts clients of every kind on some nodes.
func (t *traffic) begin(nodes []*failoverNode) {
	limited := object.Arguments{"x-max-length": 3, "x-overflow": "reject-publish"}
	queues := map[string]struct {
		arguments object.Arguments
		habit
	}{
		"plain":    {habit: habit{ConsumerOptions: hub.ConsumerOptions{Limit: 10}}},
		"expiring": {object.Arguments{"x-expires": 2000}, habit{ConsumerOptions: hub.ConsumerOptions{NoAck: true}}},
		"credited": {habit: habit{ConsumerOptions: hub.ConsumerOptions{Credited: true}}},
		"fetched":  {habit: habit{ConsumerOptions: hub.ConsumerOptions{Passive: true}}},
		"limited":  {limited, habit{ConsumerOptions: hub.ConsumerOptions{Limit: 1}}},
		"returned": {object.Arguments{"x-delivery-limit": 1000}, habit{ConsumerOptions: hub.ConsumerOptions{Limit: 10}, requeues: true}},
		"single":   {object.Arguments{"x-single-active-consumer": true}, habit{ordered: true, sole: true}},
		"source":   {habit: habit{ConsumerOptions: hub.ConsumerOptions{Limit: 10}, movesTo: "plain-2"}},
	}
	if t.lacksRoom {
		delete(queues, "source")
	}
	t.declare("plain-2", false, nil)
	t.receive(nodes[0], "plain-2", habit{ConsumerOptions: hub.ConsumerOptions{Exclusive: true}}, nil).start()
	for name, q := range queues {
		t.declare(name, name == "plain", q.arguments)
		for _, n := range nodes {
			t.receive(n, name, q.habit, nil).start()
			t.publishTo(n, name)
		}
	}
	t.beginSharing(nodes[len(nodes)-1], nodes[0])
}

// beginSharing starts consumers with a common prefetch limit, and one that browses.
func (t *traffic) beginSharing(n, publisher *failoverNode) {
	flow, held := new(queue.Flow), new(atomic.Int64)
	flow.SetLimit(20)
	var all []*receiver
	for _, name := range []string{"shared-1", "shared-2", "shared-3"} {
		t.declare(name, false, nil)
		all = append(all, t.receive(n, name, habit{ConsumerOptions: hub.ConsumerOptions{Flow: flow}, ordered: true}, held))
		t.publishTo(publisher, name)
	}
	for _, r := range all {
		r.shares = all
		r.start()
	}
	t.declare("browsed", false, nil)
	t.browser = t.receive(n, "browsed", habit{ConsumerOptions: hub.ConsumerOptions{Browse: true}}, nil)
	t.browser.start()
	t.publishTo(publisher, "browsed")
}

// finish stops the clients when the queues are empty, and checks that each confirmed message has arrived, and no refused one.
func (t *traffic) finish(n *failoverNode) {
	close(t.stop)
	t.publishers.Wait()
	time.Sleep(time.Second)
	if seen, ready := t.browser.seen(), t.browser.consumer.Queue().Count().Ready; seen != ready {
		t.violate("%d of %d messages were browsed", seen, ready)
	}
	t.receive(n, "browsed", habit{ordered: true}, nil).start()
	for _, q := range n.host.Queues.All() {
		hubtest.Patience.Until(t.T, q.Name()+" is empty", func() bool { return q.Count().Ready+q.Count().Unacked == 0 || t.Failed() })
	}
	time.Sleep(time.Second)
	close(t.end)
	t.receivers.Wait()
	refused := 0
	for c, f := range t.fates {
		if f.refused {
			refused++
		}
		if f.confirmed && f.holder == nil || f.refused && f.holder != nil {
			t.violate("%v is confirmed: %t, refused: %t, delivered: %t", c, f.confirmed, f.refused, f.holder != nil)
		}
	}
	if refused == 0 || len(t.fates) < 1000 {
		t.violate("of %d messages %d were refused: the test shows nothing", len(t.fates), refused)
	}
	for _, n := range t.nodes {
		if !n.off.Load() {
			check(t.T, n.hub.Audit())
			n.hub.Storage().Checkpoint() // logs the digests
		}
	}
}

// transferAll moves a random leadership ten times a second.
func (t *traffic) transferAll(lasts time.Duration) {
	for range lasts / (100 * time.Millisecond) {
		group := t.rng.IntN(1 + t.config.Storage.Shards)
		t.leaderOf(group).hub.Transfer(group, t.anyNode().hub.Node().Member())
		time.Sleep(100 * time.Millisecond)
	}
}
