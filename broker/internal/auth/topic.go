package auth

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"
)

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
	if p.device != nil {
		return a.deviceOnTopic(p, q, share, subject)
	}
	if len(p.roles) > 0 || p.rights.isDelegated() {
		switch v, by := a.byRoles(p, q, exchange, share, subject); {
		case v == denies && by.name == credentialRole:
			return a.denied(q.verb, subject, "the acl of its credential denies it"+a.describeMode(by, q, subject, v))
		case v == denies:
			return a.denied(q.verb, subject, "role '"+by.name+"' denies it")
		case v == allows || p.opens(q, exchange):
			return nil
		case p.rights.isDelegated():
			return a.askAboutTopic(q, exchange, subject)
		case p.own == nil || !q.opener(p.own.expressions)(resourceName(exchange)):
			return a.denied(q.verb, subject, a.whyNoRule(p, q, subject))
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

// whyNoRule returns the reason of a refusal about which the roles of a permission are silent.
func (a *Access) whyNoRule(p *permission, q *question, subject string) string {
	acl, where := p.roles[0], "the acl of its credential"
	if acl.name != credentialRole {
		return "no topic rule of its roles allows all of it"
	}
	if len(p.roles) > 1 {
		where += " or in its roles"
	}
	return "no rule in " + where + " allows all of it" + a.describeMode(acl, q, subject, silent)
}

// describeMode returns the end of a refusal: the QoS and the retain flag of the operation, each only if a rule of the acl for the subject
// depends on it. An operation without a mode needs all modes, and is denied by any.
func (a *Access) describeMode(acl *role, q *question, subject string, v verdict) string {
	n, byQoS, byRetain := a.placeholders(), false, false
	for _, r := range acl.rules {
		if r.modes == 0 || !q.asks(r.rule) || r.exact != "" && r.exact != subject {
			continue
		}
		if r.exact != "" || q.within(r.filter, subject, n) || r.deny && q.touches(r.filter, subject, n) {
			unretained, retained := r.modes&Unretained, r.modes>>qosLevels
			byQoS, byRetain = byQoS || unretained|retained != Unretained, byRetain || unretained != retained
		}
	}
	qos, flag := "with every QoS", "with both retain flags"
	switch {
	case bits.OnesCount8(uint8(a.modes)) == 1:
		qos, flag = fmt.Sprintf("with QoS %d", bits.TrailingZeros8(uint8(a.modes))%qosLevels), "without the retain flag"
		if a.modes&Retained != 0 {
			flag = "with the retain flag"
		}
	case v == denies:
		qos, flag = "with some QoS", "with one of the retain flags"
	}
	var parts []string
	if byQoS {
		parts = append(parts, " "+qos)
	}
	if byRetain {
		parts = append(parts, " "+flag)
	}
	return strings.Join(parts, " and")
}

// allowing returns the place of the first topic rule of a permission that allows something, -1 when none does.
func (a *Access) allowing(p *permission, q *question, subject string) int {
	n := a.placeholders()
	return slices.IndexFunc(p.topics, func(r rule) bool { return q.allows(r, subject, n) })
}
