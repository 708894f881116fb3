package amqp10

import (
	"math"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/address"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/servicebus"
)

// attachEntity attaches a link on which a client of the dialect sends messages or requests.
func (l *incoming) attachEntity(a *frame.Attach) (err error) {
	e, d := l.entity, l.session.conn.dialect
	reply := l.reply(a)
	reply.Target = &frame.Target{Address: a.Target.Address, ExpiryPolicy: a.Target.ExpiryPolicy}
	l.node.Kind, l.count, l.credit = address.Management, a.InitialDeliveryCount.Value, linkCredit
	switch {
	case e.address.Path == servicebus.TokenAddress:
		reply.MaxMessageSize = maxTokenRequest
	case e.address.Management:
		e.node, err = d.OpenNode(e.address)
	default:
		if e.target, err = d.OpenTarget(e.address, a.Properties); err == nil {
			l.node.Kind = address.Queue
			e.target.Describe(&reply)
		}
	}
	if err != nil {
		return err
	}
	return l.attach(&reply)
}

// maxMessage returns the size of the largest message on the link.
func (l *incoming) maxMessage() int64 {
	if e := l.entity; e != nil && e.target == nil && e.node == nil {
		return maxTokenRequest
	}
	return l.session.conn.Config.Limits.MessageBytes
}

// limits returns the limits of a delivery in the dialect. A batch, or a request with messages, has elements for each of them.
func (l *incoming) limits(d *delivery) frame.Limits {
	limits := l.session.conn.limits()
	if d.batch || l.entity.node != nil {
		limits.Elements += servicebus.MaxElements
	}
	return limits
}

// replies are the responses of a link that wait for its credit. The session's lock guards them.
type replies struct {
	to      string // the address of the link's target
	upTo    uint32 // the delivery-count at which the credit ends
	sent    uint32
	waiting []queue.Delivery
	bytes   int64 // of those, in the connection's account
}

func (r *replies) size() int64 {
	if r == nil {
		return 0
	}
	return r.bytes
}

// attachReplies attaches a link on which the responses of $cbs or of a management node arrive.
func (l *outgoing) attachReplies(a *frame.Attach) (err error) {
	e := l.entity
	if e.address.Management {
		if e.node, err = l.session.conn.dialect.OpenNode(e.address); err != nil {
			return err
		}
	}
	e.replies, l.settled = new(replies), a.SenderSettleMode != frame.SenderUnsettled
	if a.Target != nil {
		e.replies.to = a.Target.Address
	}
	l.session.outgoing.Set(l.handle, l)
	return l.confirmAttach(l.answerTo(a))
}

// replyLink returns the link for the response to a request: one of the same node, and if there are several the one that the request names.
// The SDKs name it by its target, by its name, or not in a way that tells links apart.
func (l *incoming) replyLink(replyTo string) (found *outgoing) {
	find := func(s *session) (named bool) {
		for _, o := range s.outgoing.All() {
			if e := o.entity; e != nil && e.replies != nil && !o.detached && e.address == l.entity.address {
				if named = e.replies.to == replyTo || o.name == replyTo; named || found == nil {
					found = o
				}
			}
			if named {
				return true
			}
		}
		return false
	}
	if find(l.session); found != nil {
		return found
	}
	for _, s := range l.session.conn.sessions.All() {
		if find(s) {
			break
		}
	}
	return found
}

// request handles a message to $cbs or to a management node.
func (l *incoming) request(d *delivery, payload []byte) error {
	c, r := l.session.conn, servicebus.ParseRequest(payload)
	to := l.replyLink(r.ReplyTo)
	if to == nil {
		return fault.Link(frame.PreconditionFailed, "no link receives from %s: attach it first", l.entity.address.Path)
	}
	c.submit() // earlier messages must be published first
	if l.entity.node == nil {
		response, err := c.putToken(r)
		if err == nil {
			l.outcome(d.id, d.settled, frame.Accepted)
			to.respond(r.Answer(response))
		}
		return err
	}
	job, err := l.beginRequest(d, r)
	if err != nil {
		c.AuditRefusal(err)
		to.respond(r.Answer(servicebus.Failure(err)))
		return nil
	}
	size := int64(len(payload)) + jobBytes
	exceeded := c.Account().Take(size, "a request")
	c.dialect.jobs.add(c, func() { // also over the limit: later jobs may wait for this one
		to.respond(r.Answer(job()))
		if exceeded == nil {
			c.Account().Add(-size)
		}
	})
	if exceeded != nil {
		return exhausted(exceeded)
	}
	return nil
}

// beginRequest gives the delivery of a request its outcome, and begins the request.
func (l *incoming) beginRequest(d *delivery, r *servicebus.Request) (servicebus.Job, error) {
	if !d.transactional {
		l.outcome(d.id, d.settled, frame.Accepted)
		return l.entity.node.Begin(r, nil)
	}
	l.provisional(d, frame.Accepted)
	var job servicebus.Job
	err := l.session.conn.inTransaction([]byte(d.transaction), func(t *servicebus.Transaction) (err error) {
		job, err = l.entity.node.Begin(r, t)
		return err
	})
	return job, err
}

// respond sends a response when the link has credit. Any goroutine may call it.
func (l *outgoing) respond(encoded []byte) {
	s, r := l.session, l.entity.replies
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || l.gone {
		return
	}
	if err := s.conn.Account().TakeUrgent(replySize(encoded), "responses that wait for credit"); err != nil {
		s.conn.Stop(err)
		return
	}
	r.sent++
	r.bytes += replySize(encoded)
	r.waiting = append(r.waiting, queue.Delivery{Item: queue.Item{ID: uint64(r.sent), Message: &message.Message{Payload: encoded, Owned: true}}})
	l.sendReplies()
}

func replySize(encoded []byte) int64 { return int64(len(encoded)) + message.Overhead }

// grantReplies takes the credit of a link with responses.
func (l *outgoing) grantReplies(p *frame.Flow) {
	s, r := l.session, l.entity.replies
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.LinkCredit.Present {
		r.upTo = p.DeliveryCount.Value + min(p.LinkCredit.Value, math.MaxInt32)
	}
	l.sendReplies()
}

// sendReplies sends the responses for which there is credit; session.mu is held.
func (l *outgoing) sendReplies() {
	r := l.entity.replies
	passed := r.sent - uint32(len(r.waiting))
	n := min(int(max(int32(r.upTo-passed), 0)), len(r.waiting))
	if n == 0 || l.gone || l.session.closed {
		return
	}
	freed := int64(0)
	for i := range r.waiting[:n] {
		freed += replySize(r.waiting[i].Message.Payload)
	}
	l.session.conn.Account().Add(-freed)
	l.transmit(r.waiting[:n])
	clear(r.waiting[:n])
	r.waiting, r.bytes = r.waiting[n:], r.bytes-freed
}

// jobs runs the requests of a connection beside its reader. They start in their order.
type jobs struct {
	mu      sync.Mutex
	waiting []func()
	running int
}

const (
	// maxJobs is how many requests of a connection run at a time.
	maxJobs = 16
	// jobBytes estimates the memory of a request beside its message.
	jobBytes = 1 << 10
)

func (js *jobs) add(c *connection, job func()) {
	js.mu.Lock()
	defer js.mu.Unlock()
	if js.waiting = append(js.waiting, job); js.running < maxJobs {
		js.running++
		c.Spawn(func() {
			for job := js.next(c); job != nil; job = js.next(c) {
				job()
			}
		})
	}
}

// next returns the next job; nil if there is none, or the connection has ended.
func (js *jobs) next(c *connection) (job func()) {
	js.mu.Lock()
	defer js.mu.Unlock()
	if len(js.waiting) == 0 || c.readerEnded.Begun() {
		js.waiting = nil
		js.running--
		return nil
	}
	job, js.waiting[0] = js.waiting[0], nil
	js.waiting = js.waiting[1:]
	return job
}
