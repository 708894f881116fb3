package hub

import (
	"cmp"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/publish"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/pattern"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Messages reach an exchange without a publisher when they die in a queue, when an exchange with an alternate cannot
// route them, and by bindings between exchanges. The user who declares such a path is responsible for it, and needs
// the permissions of a publisher for every topic that it can carry. They stay needed: see author.go and forwarder.go.

// everyTopic is the filter of messages whose routing keys are not known.
const everyTopic = "#"

// MayForwardAll reports whether a user may have messages with any topic forwarded to an exchange.
func (v *VirtualHost) MayForwardAll(access *auth.Access, exchange string) error {
	return v.mayForward(access, exchange, everyTopic)
}

// mayForward reports whether a user may have messages forwarded to an exchange; filter, in MQTT form, matches their topics.
func (v *VirtualHost) mayForward(access *auth.Access, exchange, filter string) error {
	if err := access.Write(auth.OnExchange, exchange); err != nil { // its refusal comes before those for topics
		return err
	}
	if err := publish.CheckReserved(v.hub.Configuration(), v.TopicMapping(), filter); err != nil {
		return err
	}
	if _, err := publish.CheckDialect(v.Dialect(), v.TopicMapping(), filter); err != nil {
		return err
	}
	return mayPublishAll(v.router, access, exchange, filter)
}

// mayPublishAll reports whether a user may publish to an exchange with every topic that a filter matches.
func mayPublishAll(r *routerTable, access *auth.Access, exchange, filter string) error {
	if err := access.Write(auth.OnExchange, exchange); err != nil {
		return err
	}
	// An exchange that does not exist yet may become a topic exchange.
	if spec, ok := r.Exchange(exchange); ok && spec.RoutesAs() != object.ExchangeTopic {
		return nil
	}
	return access.PublishAll(exchange, filter)
}

// queueTargets are the policy keys of the exchanges to which a queue publishes, and of their routing keys. Their arguments begin with x-.
var queueTargets = [...]struct{ exchange, key string }{{"dead-letter-exchange", "dead-letter-routing-key"}, {"forward-exchange", "forward-routing-key"}}

// mayDeadLetter reports whether a user may declare a queue with the dead-letter exchange and the forward exchange that its arguments
// name, if any.
func (qs *Queues) mayDeadLetter(access *auth.Access, name string, a object.Arguments) error {
	for _, t := range queueTargets {
		exchange, ok, err := a.Text("x-" + t.exchange)
		if err != nil {
			return precondition(err)
		} else if !ok {
			continue
		}
		filter := everyTopic
		if key, ok, _ := a.Text("x-" + t.key); ok {
			filter = qs.host.TopicMapping().Topic(key)
		}
		if err := cmp.Or(access.Read(auth.OnQueue, name), qs.host.mayForward(access, exchange, filter)); err != nil {
			return err
		}
	}
	return nil
}

// mayDivert reports whether a user may declare an exchange with the alternate exchange that its arguments name, if any.
func (xs *Exchanges) mayDivert(access *auth.Access, name string, a object.Arguments) error {
	alternate, ok, err := a.Text(object.AlternateExchange)
	if err != nil || !ok {
		return precondition(err)
	}
	if err := access.Read(auth.OnExchange, name); err != nil {
		return err
	}
	return xs.host.mayForward(access, alternate, everyTopic)
}

// MayApplyPolicy reports whether a user may have the messages forwarded that a policy forwards, if any: it must be able to
// declare the same for each queue and exchange that the policy matches now.
func (v *VirtualHost) MayApplyPolicy(access *auth.Access, o object.Object) error {
	p, err := object.Decode[object.PolicySpec](o)
	if err != nil {
		return precondition(err)
	}
	names, err := pattern.Compile(p.Pattern)
	if err != nil {
		return precondition(err)
	}
	if forwards(p) && access.IsDelegated() {
		return errcode.Errorf(errcode.Refused, "a policy that forwards messages needs rights that the broker knows, and a server decides about the rights of user '%s': "+
			"have an administrator write it", access.User())
	}
	var refused error
	mayRead := func(r auth.Resource, name string) {
		if refused == nil && names.Match(name) {
			refused = access.Read(r, name)
		}
	}
	for _, t := range queueTargets {
		if exchange, ok, _ := p.Definition.Text(t.exchange); ok || p.Definition[t.key] != nil {
			refused = cmp.Or(refused, v.mayForward(access, exchange, everyTopic))
			for _, q := range v.Queues.Append(nil) {
				mayRead(auth.OnQueue, q.Name())
			}
		}
	}
	if alternate, ok, _ := p.Definition.Text(object.AlternateExchange); ok {
		refused = cmp.Or(refused, v.mayForward(access, alternate, everyTopic))
		for _, x := range v.router.Exchanges() {
			mayRead(auth.OnExchange, x.Name)
		}
	}
	return refused
}

// AuthorsOfPolicy returns the authors of a policymaker's policy; none unless the policy forwards messages.
func (h *Hub) AuthorsOfPolicy(access *auth.Access, o object.Object) []string {
	p, _ := object.Decode[object.PolicySpec](o) // the catalogue refuses one that cannot be read
	if !forwards(p) {
		return nil
	}
	return h.storable(forwardersOf(access))
}

func forwards(p object.PolicySpec) bool {
	return queueForwards(p.Definition, "") || p.Definition[object.AlternateExchange] != nil
}

// queueForwards reports whether settings, whose names have a prefix, say where a queue's messages go.
func queueForwards(a object.Arguments, prefix string) bool {
	for _, t := range queueTargets {
		if len(a) > 0 && (a[prefix+t.exchange] != nil || a[prefix+t.key] != nil) {
			return true
		}
	}
	return false
}

// mayBindExchange reports whether a user may have an exchange forward its messages to another one. The key of the binding
// does not limit their topics: a message matches it by any key of CC and BCC, and continues with all of its keys.
func (xs *Exchanges) mayBindExchange(access *auth.Access, b Binding) error {
	source, _ := xs.host.router.Exchange(b.Source)
	if kind := source.RoutesAs(); kind == object.ExchangeTopic || kind == object.ExchangeDirect {
		if err := xs.host.mayForward(access, b.Destination, xs.host.TopicMapping().Topic(b.Key)); err != nil { // the broker's own topics
			return err
		}
	}
	return xs.host.mayForward(access, b.Destination, everyTopic)
}

func precondition(err error) error {
	if err == nil {
		return nil
	}
	return &errcode.Error{Code: errcode.Precondition, Text: err.Error()}
}
