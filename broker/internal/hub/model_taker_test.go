package hub_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// The consumers of the model.

type itemKey struct {
	queue string
	id    uint64
}

// item is what consumers know of a message in one queue.
type item struct {
	*sent
	label    string
	holder   *taker
	settled  bool // for good
	fresh    bool // it has come as not redelivered
	failures int  // each has left an annotation
	history  []string
}

func (it *item) String() string { return fmt.Sprintf("%q %q", it.label, it.history) }

func (it *item) log(k *taker, what string) {
	it.history = append(it.history, fmt.Sprintf("%s %s node %d #%d", time.Now().Format("04:05.000"), what, k.site.number, k.id))
}

// A taker is a consumer that does a few random things, and leaves.
type taker struct {
	hub.ConsumerOptions
	model    *model
	site     *site
	stream   *stream
	id       uint64
	rng      *rand.Rand
	consumer *hub.Consumer

	// Guarded by model.mu.
	held                        []heldItem
	again                       []uint64       // tags that are to be redelivered
	newest                      map[string]int // the highest number, by publisher and priority
	given, upTo                 uint32         // of its credit
	drained                     bool
	stopped, closing, cancelled bool
}

type heldItem struct {
	*item
	tag uint64
}

// takeFrom runs one consumer after the other.
func (m *model) takeFrom(s *site, from *stream) {
	for rng := m.newRand(); pause(rng, 200, nil) && !s.left.Load(); {
		k := &taker{model: m, site: s, stream: from, id: m.seeds.Add(1) & 0xffffff, rng: rng, newest: make(map[string]int)}
		if !k.join() {
			continue
		}
		for steps := rng.IntN(20); steps > 0 && pause(rng, 150, nil) && !s.left.Load(); steps-- {
			k.step()
		}
		k.leave()
	}
}

func (k *taker) locked(do func()) {
	k.model.mu.Lock()
	defer k.model.mu.Unlock()
	do()
}

func (k *taker) join() bool {
	k.ConsumerOptions = hub.ConsumerOptions{Sink: k, Origin: 1, Exclusive: k.stream.exclusive, Limit: k.rng.IntN(3) * 4}
	switch k.rng.IntN(5) {
	case 0:
		k.NoAck = true
	case 1, 2:
		k.Credited = true
	case 3:
		k.Flow = new(queue.Flow)
		k.Flow.SetLimit(5)
	}
	if k.stream.selects {
		colour := colours[k.rng.IntN(2)]
		k.Select, k.Selector = has(colour), []byte(colour)
	}
	var err error
	k.consumer, err = k.site.host.Queues.Consume(k.site.access, k.stream.name, k.ConsumerOptions)
	if k.isExcluded(err) || k.model.failed(k.site, "consume", err) {
		return false
	}
	k.locked(k.activate)
	k.consumer.Resume()
	return true
}

func (k *taker) isExcluded(err error) bool {
	return k.Exclusive && errcode.CodeOf(err) == errcode.Refused
}

// activate records that the consumer takes messages; model.mu is held.
func (k *taker) activate() {
	for other := range k.model.takers {
		if k.Exclusive && !k.model.rough && other.stream == k.stream {
			k.model.violate("nodes %d and %d both have an exclusive consumer", k.site.number, other.site.number)
		}
	}
	k.model.takers[k] = true
}

// deactivate runs a function after which no delivery may come.
func (k *taker) deactivate(do func()) {
	k.locked(func() { delete(k.model.takers, k) })
	do()
	k.locked(func() { k.stopped = true })
}

func (k *taker) step() {
	k.settle()
	switch n := k.rng.IntN(10); {
	case k.Credited && n == 0:
		k.reattach()
	case k.Credited:
		k.grant(n < 4)
	case n == 0:
		k.consumer.SetLimit(k.rng.IntN(3) * 4)
	case n == 1 && k.NoAck:
		k.consumer.Keep(k.rng.IntN(2) == 0, func() {})
	}
	k.consumer.Resume()
}

func (k *taker) grant(drain bool) {
	if k.stopped {
		return
	}
	k.locked(func() { k.upTo, k.drained = max(k.upTo, k.given+1+k.rng.Uint32N(12)), false })
	k.consumer.Resume()
	if k.consumer.Grant(k.upTo, drain, false); !drain {
		return
	}
	k.model.await(k.site, fmt.Sprintf("the end of a drain of %s by #%d, from %s", k.stream.name, k.id, time.Now().Format("04:05.000")), func() (ended bool) {
		k.locked(func() { ended = k.drained || k.cancelled })
		return ended
	})
}

// reattach suspends the consumer, and has its deliveries sent again.
func (k *taker) reattach() {
	k.deactivate(k.consumer.Suspend)
	pause(k.rng, 200, nil)
	there, err := k.consumer.Reattach(k, k.Exclusive)
	if k.isExcluded(err) || k.model.failed(k.site, "reattach", err) || !there {
		return
	}
	var tags []uint64
	k.locked(func() {
		for _, h := range k.held {
			tags = append(tags, h.tag)
		}
		k.stopped, k.given, k.upTo, k.again = false, 0, 0, slices.Clone(tags)
		k.activate()
	})
	k.consumer.Redeliver(tags, false)
	k.grant(true)
}

// settle gives most deliveries an outcome.
func (k *taker) settle() {
	var all []heldItem
	k.locked(func() {
		if len(k.again) == 0 {
			all = slices.Clone(k.held[:max(0, len(k.held)-k.rng.IntN(2))])
		}
	})
	for _, h := range all {
		o, tag := k.outcome(), hub.Range{From: h.tag, To: h.tag}
		k.locked(func() {
			k.held = k.held[1:]
			k.end(h.item, o)
		})
		if o == queue.Fail {
			k.consumer.SettleAnnotated(o, tag, []byte("x"))
		} else {
			k.consumer.Settle(o, tag)
		}
	}
	if k.Flow != nil {
		k.Flow.Release(len(all))
	}
}

func (k *taker) outcome() queue.Outcome {
	switch n := k.rng.IntN(10); {
	case n < 4 && k.stream.annotates:
		return queue.Fail
	case n < 6 && k.stream.rejects:
		return queue.Reject
	case n == 6:
		return queue.Release
	}
	return queue.Accept
}

// end records the outcome of a delivery; model.mu is held.
func (k *taker) end(it *item, o queue.Outcome) {
	it.log(k, fmt.Sprint("outcome ", o))
	switch it.holder = nil; o {
	case queue.Accept:
		it.settled, it.consumed[k.stream.name] = true, true
	case queue.Reject:
		it.settled = true
	case queue.Fail:
		it.failures++
		it.settled = it.failures > deliveryLimit
	}
}

func (k *taker) leave() {
	if k.rng.IntN(2) == 0 {
		k.deactivate(k.consumer.Stop)
		k.settle()
	}
	k.locked(func() { k.closing = true })
	k.deactivate(k.consumer.Close)
}

func (k *taker) Cancelled(*hub.Consumer) {
	k.locked(func() { k.cancelled = true })
	if !k.site.left.Load() && !(k.model.rough && k.Exclusive) { // another one may have come while its node was away
		k.model.violate("a consumer of %s on node %d was cancelled", k.stream.name, k.site.number)
	}
}

func (k *taker) Credit(_ *hub.Consumer, c queue.Credit) {
	k.locked(func() {
		if c.Given != k.given+c.Drained {
			k.model.violate("#%d of %s has got %d deliveries, and is told %+v", k.id, k.stream.name, k.given, c)
		}
		k.given, k.drained = c.Given, c.Given == k.upTo
	})
}

func (k *taker) Deliver(_ *hub.Consumer, ds []queue.Delivery) (room bool) {
	k.locked(func() {
		for i := range ds {
			k.take(&ds[i])
		}
		room = k.Credited || k.given%5 != 0
	})
	return room
}

// take checks a delivery; model.mu is held.
func (k *taker) selects(d *queue.Delivery) bool {
	if k.Select == nil {
		return true
	}
	matches, _ := k.Select(&d.Item)
	return matches
}

func (k *taker) take(d *queue.Delivery) {
	m, it := k.model, k.itemOf(d)
	it.log(k, fmt.Sprintf("%s tag %d returned %t", k.stream.name, d.Tag, d.Returned))
	if k.given++; k.stopped || k.Credited && k.given > k.upTo || !k.selects(d) {
		m.violate("%v came unasked", it)
	}
	if i := slices.Index(k.again, d.Tag); i >= 0 {
		k.again = slices.Delete(k.again, i, i+1)
		return
	}
	if !d.Returned && it.fresh {
		m.violate("%v came twice as new", it)
	}
	if k.stream.delays && time.Until(it.due) > time.Millisecond && (!m.rough || time.Until(it.due) > maxSkew) {
		m.violate("%v came %v early", it, time.Until(it.due))
	}
	if k.checkOrder(it, d); !m.rough {
		k.checkSole(it, d)
	}
	if it.holder, it.fresh = k, it.fresh || !d.Returned; d.Tag == 0 {
		k.end(it, queue.Accept)
	} else {
		k.held = append(k.held, heldItem{it, d.Tag})
	}
}

// itemOf returns the item of a delivery, which is the only one of its message, and has no other.
func (k *taker) itemOf(d *queue.Delivery) *item {
	m, name, label := k.model, k.stream.name, labelOf(d.Message)
	it := m.items[itemKey{name, d.ID}]
	if it == nil {
		it = &item{sent: m.sent[label], label: label}
		if other := it.items[name]; other != nil && !k.stream.dead {
			m.violate("%v is in %s twice", other, name)
		}
		m.items[itemKey{name, d.ID}], it.items[name] = it, it
	}
	if it.label != label {
		m.violate("%v came as %q", it, label)
	}
	return it
}

func (k *taker) checkOrder(it *item, d *queue.Delivery) {
	if k.stream.dead || k.stream.delays {
		return
	}
	newest, key := k.newest, fmt.Sprint(it.publisher, it.priority)
	if k.stream.groups {
		if key += it.key; !k.model.rough {
			newest = k.model.newest
		}
	}
	if !d.Returned && it.number < newest[key] {
		k.model.violate("%v came after number %d", it, newest[key])
	}
	newest[key] = max(newest[key], it.number)
}

// checkSole checks what holds while no node fails.
func (k *taker) checkSole(it *item, d *queue.Delivery) {
	m := k.model
	if it.settled || it.holder != nil && !it.holder.closing {
		m.violate("%v came again", it)
	}
	if k.stream.annotates && (int(d.Count) != it.failures || string(d.Annotations) != strings.Repeat("x", it.failures)) {
		m.violate("%v has the count %d and the annotations %q", it, d.Count, d.Annotations)
	}
	for other := range m.takers {
		if k.stream.groups && other != k && other.stream == k.stream {
			if i := slices.IndexFunc(other.held, func(h heldItem) bool { return h.key == it.key }); i >= 0 {
				m.violate("%v came while another consumer has %v", it, other.held[i].item)
			}
		}
	}
}
