package shardrpc

import (
	"cmp"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// handle handles an event of the present epoch; the client's lock is held.
func (k *Consumer) handle(e *Event) {
	switch {
	case e.Kind == Cancelled:
		if k.gone = true; k.active() {
			k.sink.Cancelled()
		}
	case e.Kind == Permitted && e.Permit == 0:
		k.permits.revoke()
	case e.Round != k.round:
	case e.Kind == Permitted:
		k.permits.add(e.Permit)
	case e.Kind == Delivered && !k.options.Passive:
		k.deliver(e.Deliveries)
	case e.Kind == Credited && k.options.Credited:
		k.progress.Given, k.progress.Ask = e.Credit.Given, e.Asks < k.asks
		k.progress.Drain = k.progress.Drain && k.progress.Ask
		k.sink.Credit(e.Credit)
	}
}

// active reports whether the consumer gets messages without Get.
func (k *Consumer) active() bool { return !k.options.Passive && !k.stopped }

// deliver passes deliveries to the sink, as far as its memory and the flow have room. The others go back to the queue. A flow is the
// prefetch limit that several consumers share. Their node enforces it, because lending credit to leaders would cost each message a
// round trip, and would favour the consumers near a leader.
//
// The sink is a client.linkSink, which counts the deliveries and calls the Deliver method of the front end's consumer.
func (k *Consumer) deliver(ds []queue.Delivery) {
	var u Update
	fitting, promised := k.fitting(ds)
	defer promised.end()
	n := 0
	for ; n < fitting && k.takeRoom(&ds[n]); n++ {
		k.received += Weight(&ds[n])
		k.progress.Given++
		k.take(&ds[n], &u)
	}
	if n > 0 && !k.sink.Deliver(ds[:n]) {
		k.open = false
	}
	if n < len(ds) {
		starved := k.open && n == fitting
		k.rewind(&u)
		if k.open = starved && n > 0; starved && n == 0 { // the rest of a batch is asked for again at once
			k.awaitMemory(&ds[0])
		}
	}
	k.widen(&u)
	k.send(&u)
}

func (k *Consumer) takeRoom(d *queue.Delivery) bool {
	switch {
	case k.flow == nil || d.Tag < k.nextTag:
		return true
	case k.noAck:
		return k.flow.Open(true)
	}
	return k.flow.Open(false) && k.flow.Take()
}

// take records a delivery. If it needs no settling, it loses its tag, and the update settles it.
func (k *Consumer) take(d *queue.Delivery, u *Update) {
	k.progress.Marks.Add(&d.Item)
	switch tag := d.Tag; {
	case tag == 0: // it is browsed
	case tag < k.nextTag:
		if i := slices.Index(k.progress.Again, tag); i >= 0 {
			k.progress.Again = k.progress.Again[i+1:]
		}
	case k.options.Locks:
		k.nextTag = tag + 1
	case k.noAck:
		k.nextTag, d.Tag = tag+1, 0
		u.Runs = queue.AppendRun(u.Runs, queue.Run{Tag: tag, ID: d.ID, Length: 1})
	default:
		k.nextTag = tag + 1
		k.held.add(tag, d.ID, d.Count)
	}
}

// Inspect calls fn for the consumers of a queue on this node that get messages without Get, under the client's lock. If there are
// any, it asks the leader which of them stand by.
func (c *Client) Inspect(queueID uint64, fn func(sink Sink, exclusive bool, s queue.ConsumerState)) {
	all := c.activeIn(queueID)
	if len(all) == 0 {
		return
	}
	r, _ := c.Call(Call{Operation: Standby, Queue: queueID}) // without a leader none is known to stand by
	standby := slices.Sorted(slices.Values(r.Standby))
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k := range all {
		_, standsBy := slices.BinarySearch(standby, k.id)
		s := queue.ConsumerState{
			NoAck: k.noAck, Standby: standsBy, Credited: k.options.Credited,
			Limit: k.options.Limit, Priority: k.options.Priority, Unsettled: k.held.live,
		}
		if s.Credited {
			s.Credit = uint32(max(int32(k.progress.UpTo-k.progress.Given), 0))
		}
		fn(k.sink, k.options.Exclusive, s)
	}
}

func (c *Client) activeIn(queueID uint64) []*Consumer {
	c.mu.Lock()
	defer c.mu.Unlock()
	active := slices.DeleteFunc(slices.Clone(c.byQueue[queueID]), func(k *Consumer) bool { return !k.active() || k.gone })
	slices.SortFunc(active, func(a, b *Consumer) int { return cmp.Compare(a.id, b.id) })
	return active
}

// addConsumer lists a consumer that has joined; mu is held.
func (c *Client) addConsumer(k *Consumer) {
	k.listed = len(c.byQueue[k.queue])
	c.consumers[k.id], c.byQueue[k.queue] = k, append(c.byQueue[k.queue], k)
}

// removeConsumer is the reverse of addConsumer.
func (c *Client) removeConsumer(k *Consumer) {
	delete(c.consumers, k.id)
	all := c.byQueue[k.queue]
	last := len(all) - 1
	all[k.listed], all[last].listed = all[last], k.listed
	if c.byQueue[k.queue] = slices.Delete(all, last, last+1); last == 0 {
		delete(c.byQueue, k.queue)
	}
}
