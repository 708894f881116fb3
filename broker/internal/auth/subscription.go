package auth

import (
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
)

// A subscription of MQTT may match more than its client may read: with mqtt.subscribe: filter, and where a role denies receiving. Its holder
// then filters the messages. The methods in this file take a valid subscription to topics, with its prefix if it has any.

// Filters reports whether subscriptions deliver only the messages that the peer may read, instead of being refused. A server cannot be asked
// about each message, so that is never so with delegated rights. The policies of devices have their own rules for receiving.
func (a *Access) Filters() bool {
	return a.authority.config().MQTT.Subscribe == config.SubscribeFilter && !a.IsDelegated() && !a.IsDevice()
}

// cutShare returns the filter of a subscription, and the beginning $share/GROUP/ if it is shared.
func cutShare(subscription string) (share, filter string) {
	kind, filter, err := topic.Parse(subscription)
	switch {
	case err != nil:
		return "", subscription
	case kind == topic.Shared:
		return strings.TrimSuffix(subscription, filter), filter
	}
	return "", filter
}

// SubscribePartly is Subscribe for a caller that filters out the messages that the peer may not read. With mqtt.subscribe: filter, a peer
// may have a subscription with wildcards as long as it may read some of its topics.
func (a *Access) SubscribePartly(subscription string) error {
	share, filter := cutShare(subscription)
	err := a.OverMQTT().mayRequest(a.authority.config().MQTT.Exchange, share, filter)
	if err == nil || !a.Filters() || !strings.ContainsAny(filter, "+#") || !a.OverMQTT().something(filter) {
		return err
	}
	return nil
}

// NeedsFilter reports whether a subscription that SubscribePartly allows matches more than the peer may read.
func (a *Access) NeedsFilter(subscription string) bool {
	_, filter := cutShare(subscription)
	if a.Filters() {
		return a.Subscribe(filter) != nil
	}
	return a.Withholds(filter)
}

// Delivers reports whether the peer may have a subscription as a whole, and may receive a topic that it matches.
func (a *Access) Delivers(subscription, name string) bool {
	share, filter := cutShare(subscription)
	return a.OverMQTT().mayRequest(a.authority.config().MQTT.Exchange, share, filter) == nil && !a.Withholds(name)
}

// Withholds reports whether the peer may not receive a topic, or some topic that a filter matches, by any subscription.
func (a *Access) Withholds(subject string) bool {
	return a.OverMQTT().receive(a.authority.config().MQTT.Exchange, subject) != nil
}

// Unsubscribe returns an error if a role forbids the peer to end a subscription.
func (a *Access) Unsubscribe(subscription string) error {
	p := a.permission()
	if p == nil || len(p.roles) == 0 {
		return nil
	}
	share, filter := cutShare(subscription)
	return a.OverMQTT().unlessDenied(p, &unsubscribing, a.authority.config().MQTT.Exchange, share, filter)
}

// receive returns an error if a role withholds a topic, or some topic that a filter matches.
func (a *Access) receive(exchange, subject string) error {
	p := a.permission()
	switch {
	case p == nil:
		return a.denied(verbReceive, subject, "")
	case p.device != nil:
		return a.deviceReceives(p, subject)
	case !p.withholds:
		return nil
	}
	return a.unlessDenied(p, &receiving, exchange, "", subject)
}

func (a *Access) unlessDenied(p *permission, q *question, exchange, share, subject string) error {
	if v, by := a.byRoles(p, q, exchange, share, subject); v == denies {
		return a.denied(q.verb, subject, "role '"+by.name+"' denies it")
	}
	return nil
}

// something reports whether the peer may read a topic that a filter matches, as far as can be determined without knowing
// the topics.
func (a *Access) something(filter string) bool {
	p, n := a.permission(), a.placeholders()
	if p == nil {
		return false
	}
	overlaps := func(r rule) bool { return r.subscribe && !r.filter.spans(n.client) && r.filter.overlaps(filter, n) }
	for _, r := range p.roles {
		if r.noWildcards {
			return false
		}
		if slices.ContainsFunc(r.rules, func(r roleRule) bool {
			return !r.deny && !r.verbatim && r.modes.orAll()&a.modes.orAll() != 0 && overlaps(r.rule)
		}) {
			return true
		}
	}
	exchange := a.authority.config().MQTT.Exchange
	if len(p.roles) > 0 {
		if p.opens(&subscribing, exchange) {
			return true
		}
		if p = p.own; p == nil || !p.read(exchange) {
			return false
		}
	}
	return len(p.topics) == 0 || slices.ContainsFunc(p.topics, overlaps)
}
