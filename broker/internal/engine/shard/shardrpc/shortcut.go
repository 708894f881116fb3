package shardrpc

import "github.com/turnstone-mq/turnstone/broker/internal/model/queue"

// A transient message without a confirmation, for a consumer without acknowledgements, is promised at most once. While that consumer is
// its queue's only one and keeps up, the log adds nothing to this promise. So the publisher's node sends such messages straight to the
// consumer's node, by a shortcut:
//
//  1. A publisher calls OpenShortcut, behind its messages, and holds its next ones back.
//  2. When the queue is empty, the leader sends the consumer a permit, behind its deliveries, and answers with the same permit.
//  3. The consumer takes the messages that come with a permit which it has. So they follow all that the publisher has sent before.
//  4. Once the consumer has refused a permit, it always does. The publisher's node sends the refused messages to the queue, in their
//     order, and the publisher follows them.
//
// The consumer refuses when its sink is full, after it has undone deliveries, and in a new epoch. The leader revokes the permits when
// messages wait, or the consumer is no longer alone. The loss of the leader neither loses nor repeats a message, since none passes it.
// When the publisher's node or the consumer's node loses its lease, the messages on their way go to the queue as redelivered ones.
//
// The rejected alternative is a leader that delivers before it logs. Its successor would have to learn which messages of each repeated
// request the consumers have had.

// A Shortcut leads to a consumer.
type Shortcut struct {
	Member, Consumer uint64
	Permit           uint64 // rises with the terms of the leaders, and within each
}

// permits are the permits of a consumer: above void, and up to last.
type permits struct{ void, last uint64 }

func (p *permits) add(permit uint64) {
	if p.last <= p.void { // those in between were given to other consumers, or were lost
		p.void = max(p.void, permit-1)
	}
	p.last = permit
}

func (p *permits) revoke()                { p.void = max(p.void, p.last) }
func (p *permits) has(permit uint64) bool { return p.void < permit && permit <= p.last }

// A ShortcutRequest is a call of OpenShortcut.
type ShortcutRequest struct {
	done     chan struct{}
	shortcut Shortcut
}

// RequestShortcut asks for a shortcut to the consumer of a queue. It does not block.
func (c *Client) RequestShortcut(queueID uint64) *ShortcutRequest {
	r := &ShortcutRequest{done: make(chan struct{})}
	c.Start(Call{Operation: OpenShortcut, Queue: queueID}, func(result *Result) {
		r.shortcut = result.Shortcut
		close(r.done)
	})
	return r
}

// Done returns a channel that is closed when the request has ended, within Timeout.
func (r *ShortcutRequest) Done() <-chan struct{} { return r.done }

// Shortcut returns the result after Done. It is zero if there is none.
func (r *ShortcutRequest) Shortcut() Shortcut { return r.shortcut }

// Pass gives the messages of a shortcut to its consumer on this node: all of them, or none. They are valid during the call.
func (c *Client) Pass(to Shortcut, ds []queue.Delivery) (taken bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := c.consumers[to.Consumer]
	if k == nil {
		return false
	}
	if !k.permits.has(to.Permit) || !k.pass(ds) {
		k.permits.void = max(k.permits.void, to.Permit)
		return false
	}
	c.passed[k.queue] += uint64(len(ds))
	return true
}

func (k *Consumer) pass(ds []queue.Delivery) bool {
	if !k.noAck || !k.open || k.gone || k.client.unleased || !k.flow.Open(true) {
		return false
	}
	n, promised := k.fitting(ds)
	defer promised.end()
	if n == len(ds) && !k.sink.Deliver(ds) {
		k.open = false
	}
	return n == len(ds)
}

// reportPassed has the leader count the messages of shortcuts as published, delivered and settled; mu is held.
func (c *Client) reportPassed() {
	for id, n := range c.passed {
		c.addCall(Call{Operation: CountPassed, Queue: id, Before: n})
	}
	clear(c.passed)
}
