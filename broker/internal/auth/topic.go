package auth

import "slices"

// question is an operation on a topic, or on all topics that a filter matches.
type question struct {
	verb   string
	action Action
	asks   func(r rule) bool // whether a rule applies to the operation
	// within reports whether a template matches the topic, or everything that the filter matches.
	within func(t template, subject string, n placeholders) bool
	// touches reports whether a rule with a template denies the topic or the filter.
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
		verb: verbSubscribe, action: ActionSubscribe, asks: func(r rule) bool { return r.subscribe }, within: template.covers, touches: template.restricts,
		opener: func(e expressions) expression { return e.read },
		key:    func(k *keyRule, filter, clientID string) bool { return k.read.allows(keyOf(filter), clientID) },
	}
	// Only roles answer these two.
	receiving = question{
		verb: verbReceive, asks: func(r rule) bool { return r.receive }, within: template.covers, touches: template.overlaps, opener: subscribing.opener,
	}
	unsubscribing = question{
		verb: verbUnsubscribe, asks: func(r rule) bool { return r.unsubscribe }, within: template.covers, touches: template.restricts, opener: subscribing.opener,
	}
)

// allows reports whether a topic rule of a permission, or one of a role that does not deny, allows the operation on a topic
// or filter.
func (q *question) allows(r rule, subject string, n placeholders) bool {
	return q.asks(r) && !r.filter.spans(n.client) && q.within(r.filter, subject, n)
}

// onTopic asks the roles of the peer, whose first rule that matches decides, and then its permission or its server.
func (a *Access) onTopic(q *question, exchange, share, subject string) error {
	p := a.permission()
	if p == nil {
		return a.denied(q.verb, subject, "")
	}
	if len(p.roles) > 0 || p.rights.isDelegated() {
		switch v, by := a.byRoles(p, q, exchange, share, subject); {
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
