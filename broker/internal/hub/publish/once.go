package publish

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/session"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/session/producer"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
)

// PublishOnce is Publish for a message of QoS 2 with a packet identifier of its session. One whose identifier was
// taken and not completed since is the same message again, with or without the DUP flag: then it goes only to queues
// that lack it. The publisher publishes for no other session.
func (p *Publisher) PublishOnce(r *Route, m *message.Message, a router.Attributes, token uint64, s *session.Session, packet uint16) (routed int, err error) {
	if err := s.BeginPublish(packet); err != nil {
		return 0, err
	}
	taken, id := &s.State().Unfinished, record.MessageID{Packet: packet}
	if s.Resumable() {
		p.onceFor = s
		p.batch.BeginOnce(s.State().Dedup(), id)
		routed, err = p.Publish(r, m, a, token)
		p.batch.EndOnce(routed, err, token)
		return routed, err
	}
	if taken.Has(id) {
		p.delayUntil = 0
		p.Confirm(token)
		return 1, nil
	}
	if routed, err = p.Publish(r, m, a, token); err == nil {
		taken.Add(id, nil)
	}
	return routed, err
}

// PublishTagged is Publish for a message of a producer. One whose tag was taken before and not settled since is the
// same message again: it goes only to queues that lack it.
func (p *Publisher) PublishTagged(r *Route, m *message.Message, a router.Attributes, token uint64, s *producer.Producer, tag string) (routed int, err error) {
	taken := s.State().Dedup()
	p.SetClaim(taken.Claim)
	p.batch.BeginOnce(taken, record.MessageID{Tag: tag})
	routed, err = p.Publish(r, m, a, token)
	p.batch.EndOnce(routed, err, token)
	return routed, err
}

// NewWill makes a will from a message, within the topic policies of its route. The message must stay valid.
func (p *Publisher) NewWill(r *Route, m *message.Message, delay, wait, lifetime time.Duration) (*record.Will, error) {
	now := p.host.Node.Now()
	if lifetime > 0 {
		m.Expiry = now + lifetime.Milliseconds()
	}
	if err := p.limit(r, m); err != nil {
		return nil, err
	}
	if wait > 0 { // it stays in the log as a delayed message
		if err := p.host.State.CheckDelayedBytes(); err != nil {
			return nil, err
		}
	}
	w := &record.Will{Message: m, Delay: delay.Milliseconds(), Wait: wait.Milliseconds()}
	if m.Expiry > 0 {
		w.Lifetime = max(m.Expiry-now, 1)
		m.Expiry = 0
	}
	return w, nil
}
