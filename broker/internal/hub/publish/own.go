package publish

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/publish/batch"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// OwnMessage returns a durable message of the broker itself, for a topic of MQTT. It keeps the payload.
func (h *Host) OwnMessage(name string, payload []byte) *message.Message {
	return &message.Message{
		Exchange: h.Node.Configuration().MQTT.Exchange, Key: name, Encoding: message.MQTT, Mapping: h.Mapping(),
		QoS: 1, Durable: true, Owned: true, Payload: payload,
	}
}

// HasSubscribers reports whether an OwnMessage with a topic may reach a queue or a client now. The caller has awaited the lease.
func (h *Host) HasSubscribers(name string) bool {
	exchange := h.Node.Configuration().MQTT.Exchange
	if !h.Router.Cacheable(exchange) {
		return true
	}
	var room [4]router.Match[*client.Queue]
	matches, err := h.Router.Route(exchange, &router.Message{Key: name, Form: topic.MQTT, Mapping: h.Mapping()}, room[:0])
	return err == nil && len(matches) > 0
}

// AdmitOwn waits while the virtual host's messages exceed their share of memory. It fails if ended is closed meanwhile.
func (h *Host) AdmitOwn(ended <-chan struct{}) error {
	if memory := h.State.Memory(); memory.Excess() > 0 {
		if memory.Wait(h.Node.Done(), ended); syncs.Closed(ended) {
			return errcode.Errorf(errcode.Unavailable, "the messages in vhost '%s' exceed its share of limits.memoryBudgetBytes", h.Name())
		}
	}
	return nil
}

// CheckBacklogs returns an error if a result of OwnMessage goes to a queue that is overrun.
func (h *Host) CheckBacklogs(all []*message.Message) error {
	if !h.State.Memory().HasFullBacklog() {
		return nil
	}
	p := h.NewPublisher(Options{Access: internal, Encoding: message.MQTT})
	for _, m := range all {
		r, err := p.Route([]byte(m.Exchange), []byte(m.Key))
		if err != nil {
			continue
		}
		if err := r.checkBacklogs(p.batch.IsOverrun); err != nil {
			return err
		}
	}
	return nil
}

// checkBacklogs returns the refusal for the route's first queue that is too full.
func (r *Route) checkBacklogs(isTooFull func(*client.Queue) bool) error {
	for i := range r.to {
		if q := r.to[i].Queue; isTooFull(q) {
			return batch.BacklogFull(q)
		}
	}
	return nil
}

// PublishOwn publishes results of OwnMessage that the caller has had admitted, and does not wait until they are stored.
func (h *Host) PublishOwn(ended <-chan struct{}, all ...*message.Message) error {
	if err := h.AwaitLease(ended); err != nil {
		return err
	}
	p := h.NewPublisher(Options{Access: internal, Encoding: message.MQTT})
	defer p.Submit()
	for _, m := range all {
		r, err := p.Route([]byte(m.Exchange), []byte(m.Key))
		if err == nil {
			_, err = p.Publish(r, m, nil, 0)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
