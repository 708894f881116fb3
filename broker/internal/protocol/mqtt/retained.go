package mqtt

import (
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/retain"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// replay sends the retained messages of new subscriptions, a page at a time and only while there is room: those of QoS 0
// straight to the outbox, the others through the session's queue, like every delivery that must be acknowledged. Its
// goroutine exists only while there is more than the first page, which the reader sends: a message that is retained after
// the subscription is delivered to it as it is published, and should not come twice.
type replay struct {
	conn  *connection
	wake  endpoint.Signal // there may be room
	order *replayOrder    // nil on a single node, and before the first replay; the reader sets it with outgoing locked

	mu      sync.Mutex
	pending map[string]replaying // guarded by mu; by filter, as the session has it; nil while no goroutine runs
}

// replaying is how far the replay of one subscription is.
type replaying struct {
	qos    uint8 // that was granted
	at     retain.Cursor
	queued bool  // messages went to the session's queue
	lacks  int64 // bytes of the next page, if there was no memory or no turn for them
}

const (
	replayPage    = 128
	replayBacklog = 1024 // messages waiting in the session's queue from which the replay waits
	// heavyPage is the size from which a page must have reached the session's queue before the next one is read. Until then it is
	// in memory, and the queue's backlog does not show it.
	heavyPage = 256 << 10
)

// start sends the retained messages that the subscriptions of prepare match. Only the reader calls it. [MQTT-3.3.1-6],
// [MQTT-3.8.4-3]
func (r *replay) start(subs []hub.Subscription) {
	if len(subs) == 0 {
		return
	}
	defer r.withSuperseded((*retain.Superseded).Release)
	queued := false
	for _, s := range subs {
		p, more := replaying{qos: s.QoS}, true
		if !r.busy() && r.hasRoom() {
			more = r.sendPage(s.Filter, &p)
		}
		if more {
			r.later(s.Filter, p)
		}
		queued = queued || p.queued
	}
	if queued { // later messages of QoS 0 bypass the queue, and must not overtake older values
		r.conn.session.AwaitReplay()
	}
}

// busy reports whether earlier subscriptions are being replayed still.
func (r *replay) busy() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.pending != nil
}

// later leaves the rest of a replay to the goroutine.
func (r *replay) later(filter string, p replaying) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.pending == nil {
		r.pending = make(map[string]replaying)
		r.withSuperseded(func(s *retain.Superseded) { s.Hold(1) })
		r.conn.Spawn(r.run) // ends when nothing is pending or the connection ends
	}
	r.pending[filter] = p
}

// sendPage sends the next page, and reports whether there is another. A page is read and copied only if there is memory for it. The
// bytes that it lacked at the previous call must have been promised since.
func (r *replay) sendPage(filter string, p *replaying) (more bool) {
	promised := p.lacks
	p.lacks = 0
	defer func() { r.conn.Account().Promise(-promised) }()
	if order := r.order; order != nil {
		order.paging.Lock()
		defer order.paging.Unlock()
	}
	page, next, more := r.conn.session.Retained(filter, p.at, replayPage)
	if len(page) == 0 {
		p.at, p.queued = next, false
		return more
	}
	if size := r.conn.session.RetainedBytes(page); size > max(promised, budget.SmallDelivery) {
		if p.needsTurn(size) || !r.conn.Account().MayDeliver(size-promised) {
			p.lacks = size
			return true
		}
		r.conn.Account().Promise(size - promised)
		promised = size
	}
	p.at = next
	queued := r.sendRetained(r.conn.session.LoadRetained(page), p.qos)
	if p.queued = queued > 0; queued >= heavyPage {
		r.conn.session.AwaitReplay()
	}
	return more
}

// drop cancels replays that have not begun.
func (r *replay) drop(filters []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, f := range filters {
		delete(r.pending, f)
	}
}

// next takes one of the subscriptions; false ends the goroutine.
func (r *replay) next() (filter string, p replaying, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for filter, p = range r.pending {
		delete(r.pending, filter)
		return filter, p, true
	}
	r.pending = nil
	return "", replaying{}, false
}

func (r *replay) run() {
	defer r.withSuperseded((*retain.Superseded).Release)
	for {
		filter, p, ok := r.next()
		if !ok {
			return
		}
		for more := true; more; {
			if !r.await() || p.lacks > 0 && !r.conn.Account().AwaitPromise(p.lacks, r.conn.End.Done()) {
				return
			}
			turn, ok := r.conn.endpoint.heavyPages.enter(&p, r.conn.End.Done())
			if !ok {
				return
			}
			more = r.sendPage(filter, &p)
			turn.End()
		}
	}
}

func (r *replay) hasRoom() bool {
	switch {
	case r.conn.Out.Full():
		return false
	case r.conn.session.BacklogBytes() > retain.PageBytes: // that count lags, and only a waiting message leads to another wake
		return r.conn.session.ExactBacklog() == 0
	case r.order != nil:
		return r.conn.session.ExactBacklog() <= replayBacklog
	}
	return r.conn.session.Backlog() <= replayBacklog
}

// await waits until there is room for a page; it returns false if the connection ends.
func (r *replay) await() bool {
	wake, stopping := r.wake.Channel(), r.conn.End.Done()
	for !r.hasRoom() {
		select {
		case <-wake:
		case <-stopping:
			return false
		}
	}
	return !r.conn.End.Begun()
}

// sendRetained sends a page of retained messages with the RETAIN flag, and returns how many bytes of them go through the session's
// queue. [MQTT-3.3.1-8]
func (r *replay) sendRetained(page []*message.Message, qos uint8) (queued int) {
	now := time.Now().UnixMilli()
	acknowledged, order := page[:0], r.order
	r.conn.outgoing.appendLocked(func(dst []byte) []byte {
		for _, m := range page {
			switch {
			case m.Expiry != 0 && m.Expiry <= now: // [MQTT5-3.3.2-5]
			case min(m.QoS, qos) > 0:
				acknowledged, queued = append(acknowledged, m), queued+m.Size()
			case order == nil || !order.superseded.Replayed(m.Topic(), 0):
				if dst = r.conn.outgoing.appendMessage(dst, packet.PublishFlags{Retain: true}, 0, m, false); r.conn.IsTraced() {
					r.conn.TraceMessage(object.TraceDelivered, m, asRetained)
				}
			}
		}
		if order != nil {
			order.superseded.Hold(len(acknowledged))
		}
		return dst
	})
	r.conn.session.Replay(acknowledged, qos)
	return queued
}

// appendLocked appends packets to the outbox with outgoing locked.
func (o *outgoing) appendLocked(fill func(dst []byte) []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.conn.Out.Append(fill)
}
