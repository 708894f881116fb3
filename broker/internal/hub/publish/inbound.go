package publish

import (
	"context"
	"maps"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// translate returns the canonical topic of a route, and keeps the rest of the dialect's answer in it.
func (p *Publisher) translate(r *Route) (string, error) {
	d, ok := r.source.dialect.(dialect.Publishing)
	if !ok || p.encoding != message.MQTT || r.Exchange != p.host.Node.Configuration().MQTT.Exchange {
		return r.asked, nil
	}
	in, err := d.Inbound(p.access, r.asked)
	if err != nil {
		return r.asked, err
	}
	if in.Topic != r.asked {
		if err := topic.CheckName(in.Topic, p.host.Node.Limits().TopicLevels); err != nil {
			return r.asked, errcode.Errorf(errcode.BadTopic, "%.256q stands for %.256q, and that %v", r.asked, in.Topic, err)
		}
	}
	r.inbound = &in
	return in.Topic, nil
}

// limitAsDialect adds the dialect's limits to the topic policies' limits.
func (r *Route) limitAsDialect() {
	if r.inbound == nil {
		return
	}
	l, most := &r.Limits, r.inbound.MaxPayload
	l.RetainForbidden = l.RetainForbidden || r.inbound.ClearsRetain
	if most > 0 && (l.MaxPayloadBytes == 0 || most < l.MaxPayloadBytes) {
		l.MaxPayloadBytes = most
	}
}

// NeedsPreparation reports whether the publisher must call Prepare before it publishes a permitted message.
func (r *Route) NeedsPreparation() bool { return r.inbound != nil && r.inbound.Prepare != nil }

// Prepare calls dialect.Inbound.Prepare, which may wait.
func (r *Route) Prepare(ctx context.Context) error {
	err := r.inbound.Prepare(ctx)
	if err == nil {
		r.inbound.Prepare = nil
	}
	return err
}

// Observe calls dialect.Inbound.Observe, if the route has that. For a message that gets a confirmation, Submit calls Inbound.Store.
func (p *Publisher) Observe(r *Route, payload []byte, confirmed bool) {
	if r.inbound == nil || r.inbound.Observe == nil {
		return
	}
	r.inbound.Observe(payload)
	if confirmed && r.inbound.Store != nil {
		if p.observed == nil {
			p.observed = make(map[*Route]struct{})
		}
		p.observed[r] = struct{}{}
	}
}

// maxStoring is how many routes of a batch store at a time what they have observed. They share the fsyncs.
const maxStoring = 32

func (p *Publisher) storeObserved() {
	for some := range slices.Chunk(slices.Collect(maps.Keys(p.observed)), maxStoring) {
		var storing crash.Group
		for _, r := range some {
			storing.Go(r.inbound.Store) // ends with the timeout of its request
		}
		storing.Wait()
	}
	p.observed = nil
}

// disclose gives the route of a service the queues of rules as its destinations, if the dialect wants that.
func (p *Publisher) disclose(r *Route) {
	d, ok := r.source.dialect.(dialect.Disclosing)
	if !ok || !r.IsService(r.err) || r.source.perMessage || !d.Discloses(r.Key) {
		return
	}
	if _, err := p.find(r, nil, nil); err == nil {
		r.to = slices.DeleteFunc(r.to, func(to destination) bool { return !goesToRule(to) })
	}
}
