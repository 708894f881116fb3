package auth

import (
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
)

// question is an operation on a topic, or on all topics that a filter matches.
type question struct {
	verb   string
	action Action
	asks   func(r rule) bool // whether a rule applies to the operation
	// within reports whether a template matches the topic, or everything that the filter matches.
	within func(t template, subject string, n placeholders) bool
	// touches reports whether a template matches the topic, or something that the filter matches.
	touches func(t template, subject string, n placeholders) bool
	// opener is that of the expressions over exchanges that opens them for it.
	opener func(e expressions) expression
	key    func(k *keyRule, subject, clientID string) bool
}

var (
	publishing = question{
		verb: verbPublish, action: ActionPublish, asks: func(r rule) bool { return r.publish }, within: template.matches, touches: template.matches,
		opener: func(e expressions) expression { return e.write },
		key:    func(k *keyRule, topic, clientID string) bool { return k.write.allows(keyOf(topic), clientID) },
	}
	publishingAll = question{
		verb: verbPublish, action: ActionForward, asks: publishing.asks, within: template.covers, touches: template.overlaps,
		opener: publishing.opener,
		key:    func(k *keyRule, filter, clientID string) bool { return k.write.allowsAll(filter, clientID) },
	}
	subscribing = question{
		verb: verbSubscribe, action: ActionSubscribe, asks: func(r rule) bool { return r.subscribe }, within: template.covers, touches: template.overlaps,
		opener: func(e expressions) expression { return e.read },
		key:    func(k *keyRule, filter, clientID string) bool { return k.read.allows(keyOf(filter), clientID) },
	}
)

// allows reports whether a topic rule of a permission, or one of a role that does not deny, allows the operation on a topic
// or filter.
func (q *question) allows(r rule, subject string, n placeholders) bool {
	return q.asks(r) && !r.filter.spans(n.client) && q.within(r.filter, subject, n)
}

// onTopic asks the roles of the peer, whose first rule that matches decides, and then its permission or its server.
func (a *Access) onTopic(q *question, exchange, subject string) error {
	p := a.permission()
	if p == nil {
		return a.denied(q.verb, subject, "")
	}
	if len(p.roles) > 0 || p.rights.isDelegated() {
		switch v, by := a.byRoles(p, q, exchange, subject); {
		case v == denies:
			return a.denied(q.verb, subject, "role '"+by.name+"' denies it")
		case v == allows || p.opens(q, exchange):
			return nil
		case p.rights.isDelegated():
			return a.askAboutTopic(q, exchange, subject)
		case p.own == nil || !q.opener(p.own.expressions)(resourceName(exchange)):
			return a.denied(q.verb, subject, "no topic rule of its roles allows all of it")
		}
		p = p.own
	}
	if k := p.keyRuleOf(exchange); k != nil && !q.key(k, subject, a.clientID) {
		return a.denied(q.verb, subject, "its topic permission for exchange '"+exchange+"' does not match")
	}
	if p.scopes != nil && !p.scopes.allows(q, exchange, subject) {
		return a.denied(q.verb, subject, "no scope of its token matches the routing key")
	}
	if len(p.topics) > 0 && a.allowing(p, q, subject) < 0 {
		if q == &publishing {
			return a.denied(q.verb, subject, "no topic rule of its permission allows it")
		}
		return a.denied(q.verb, subject, "no topic rule of its permission allows all of it")
	}
	return nil
}

// allowing returns the place of the first topic rule of a permission that allows something, -1 when none does.
func (a *Access) allowing(p *permission, q *question, subject string) int {
	n := a.placeholders()
	return slices.IndexFunc(p.topics, func(r rule) bool { return q.allows(r, subject, n) })
}

// Filters reports whether subscriptions deliver only the messages that the peer may read, instead of being refused. A server cannot be asked
// about each message, so that is never so with delegated rights.
func (a *Access) Filters() bool {
	return a.authority.config().MQTT.Subscribe == config.SubscribeFilter && !a.IsDelegated()
}

// SubscribePartly is Subscribe for a subscription of MQTT whose caller filters out messages that the peer may not read.
// With mqtt.subscribe: filter, a peer may have one with wildcards as long as it may read some of its topics.
func (a *Access) SubscribePartly(filter string) error {
	err := a.Subscribe(filter)
	if err == nil || !a.Filters() || !strings.ContainsAny(filter, "+#") || !a.OverMQTT().something(filter) {
		return err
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
		if slices.ContainsFunc(r.rules, func(r roleRule) bool { return !r.deny && overlaps(r.rule) }) {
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
