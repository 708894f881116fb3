package auth

import (
	"cmp"
	"iter"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// policy is a TopicPolicySpec ready to be asked.
type policy struct {
	name                    string
	priority                int
	filter                  template
	hasFilter               bool
	publishers, subscribers []string
	publish                 PublishLimits
	subscribe               SubscribeLimits
	queues                  expression
	queueArguments          object.Arguments
	rewrite                 *rewrite // nil for none
	subscriptions           []object.AutoSubscription
}

func newPolicy(o *object.Object) *policy {
	s := catalog.Stored[object.TopicPolicySpec](o)
	const millis = 1000
	p := &policy{
		name: o.Name, priority: s.Priority, hasFilter: s.Filter != "",
		publishers: s.Publishers, subscribers: s.Subscribers,
		publish: PublishLimits{
			RetainForbidden:      s.RetainAllowed != nil && !*s.RetainAllowed,
			MessageExpiryMillis:  s.MessageExpirySeconds * millis,
			MaxPayloadBytes:      s.MaxPayloadBytes,
			MaxMessagesPerSecond: s.MaxMessagesPerSecond,
			MaxBytesPerSecond:    s.MaxBytesPerSecond,
			OnExcess:             s.OnExcess,
			Policy:               o.Name,
		},
		subscribe:      SubscribeLimits{MaxQoS: *cmp.Or(s.MaxQoS, new(uint8(highestQoS)))},
		queues:         compile(s.QueuePattern),
		queueArguments: s.QueueArguments,
		rewrite:        newRewrite(s.Rewrite),
		subscriptions:  s.AutoSubscribe,
	}
	if p.hasFilter {
		p.filter = newTemplate(s.Filter)
	}
	return p
}

// compare orders policies: the one that wins comes first.
func (p *policy) compare(o *policy) int {
	return cmp.Or(cmp.Compare(o.priority, p.priority), cmp.Compare(p.name, o.name))
}

func (p *policy) is(name string) bool { return p.name == name }

// PublishLimits are a topic policy's limits of messages; the zero value limits nothing.
type PublishLimits struct {
	RetainForbidden      bool  // the RETAIN flag is dropped
	MessageExpiryMillis  int64 // the longest that a message lives; zero is for ever
	MaxPayloadBytes      int64 // zero is unlimited
	MaxMessagesPerSecond float64
	MaxBytesPerSecond    float64
	OnExcess             object.OnExcess
	Policy               string // the policy's name
}

// SubscribeLimits are the topic policies' limits of a subscription.
type SubscribeLimits struct {
	MaxQoS uint8
}

const highestQoS = 2

// PublishLimits returns those of the policy that covers a topic.
func (a *Access) PublishLimits(topic string) PublishLimits {
	if p := a.policyOf(topic); p != nil {
		return p.publish
	}
	return PublishLimits{}
}

// SubscribeLimits returns the strictest limits of the policies that apply to a filter.
func (a *Access) SubscribeLimits(filter string) SubscribeLimits {
	l := SubscribeLimits{MaxQoS: highestQoS}
	for p := range a.OverMQTT().policiesOn(filter) {
		l.MaxQoS = min(l.MaxQoS, p.subscribe.MaxQoS)
	}
	return l
}

func (a *Access) policyList() *policyList {
	a.authority.mu.RLock()
	defer a.authority.mu.RUnlock()
	return a.authority.policies[a.host]
}

func (a *Access) policies() []*policy { return a.policyList().list() }

// policyOf returns the policy that decides for a topic; nil if none does.
func (a *Access) policyOf(topic string) *policy {
	return a.policyList().winner(topic, a.placeholders())
}

// policiesOn returns the policies that decide for some topic that a filter matches: those that overlap it, down to the
// first that covers all of it.
func (a *Access) policiesOn(filter string) iter.Seq[*policy] {
	return func(yield func(*policy) bool) {
		for _, p := range a.policies() {
			if !p.hasFilter || !p.filter.overlaps(filter, a.placeholders()) {
				continue
			}
			if !yield(p) || p.filter.covers(filter, a.placeholders()) {
				return
			}
		}
	}
}

// QueueArguments returns the arguments that topic policies have for a queue by its name, for those that the queue does not
// set itself.
func (a *Authority) QueueArguments(host, queue string) object.Arguments {
	a.mu.RLock()
	defer a.mu.RUnlock()
	for _, p := range a.policies[host].list() {
		if p.queues(queue) {
			return p.queueArguments
		}
	}
	return nil
}

// AutoSubscriptions returns the subscriptions that topic policies give the peer when it connects, in the order of the
// policies; of several with one filter, the first. Placeholders in their filters are replaced by names; a filter whose
// placeholder has no name, or one with a wildcard in it, which would match too much, is left out.
func (a *Access) AutoSubscriptions() (out []object.AutoSubscription) {
	seen := make(map[string]bool)
	for _, p := range a.policies() {
		if len(p.subscriptions) == 0 || !mayPass(p.subscribers, a.principal.name) {
			continue
		}
		for _, s := range p.subscriptions {
			filter, ok := fillIn(s.Filter, a.placeholders())
			if !ok || seen[filter] {
				continue
			}
			seen[filter] = true
			s.Filter = filter
			out = append(out, s)
		}
	}
	return out
}

// fillIn puts names in the place of placeholders.
func fillIn(filter string, n placeholders) (string, bool) {
	if !strings.Contains(filter, "%u") && !strings.Contains(filter, "%c") {
		return filter, true
	}
	wild := strings.Contains(filter, "%u") && strings.ContainsAny(n.user, "+#") || strings.Contains(filter, "%c") && strings.ContainsAny(n.client, "+#")
	if wild || lacks(filter, n) {
		return "", false
	}
	return strings.NewReplacer("%u", n.user, "%c", n.client).Replace(filter), true
}
