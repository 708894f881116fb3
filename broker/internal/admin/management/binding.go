package management

import (
	"context"
	"slices"
	"strings"
	"unsafe"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A routerBinding is a binding or a subscription as the router has it.
type routerBinding = router.Binding[*hub.Queue]

var bindingTable = table[*client.Binding, client.Binding]{
	key: func(b *client.Binding) (string, string) { return b.VirtualHost, b.Source },
	tie: func(a, b *client.Binding) int {
		if d := strings.Compare(a.Destination, b.Destination); d != 0 {
			return d
		}
		return strings.Compare(a.Name(), b.Name())
	},
	labels: func(b *client.Binding) []string { return []string{b.Source, b.Destination, b.RoutingKey} },
	texts: map[string]func(*client.Binding) string{
		"vhost":       func(b *client.Binding) string { return b.VirtualHost },
		"source":      func(b *client.Binding) string { return b.Source },
		"destination": func(b *client.Binding) string { return b.Destination },
		"routingKey":  func(b *client.Binding) string { return b.RoutingKey },
	},
	item:     itself[client.Binding],
	rowBytes: unsafe.Sizeof(client.Binding{}),
}

// Bindings lists the bindings, transient ones and those of the default exchange included; with Query.Sessions also the
// subscriptions of MQTT. A source or destination that does not exist has no bindings.
func (s *Service) Bindings(c *Caller, q Query) (List[client.Binding], error) {
	hosts, err := s.visibleHosts(c, q.VirtualHost)
	if err != nil {
		return List[client.Binding]{}, err
	}
	var rows []*client.Binding
	for _, v := range hosts {
		rows = c.appendBindings(rows, v, c.selectBindings(v, q), q.Sessions)
	}
	return bindingTable.list(c, rows, q)
}

// selectBindings returns the bindings with the ends that a query names.
func (c *Caller) selectBindings(v *hub.VirtualHost, q Query) (all []routerBinding) {
	routes, source := v.Router(), exchangeNamed(q.Source)
	switch {
	case q.Queue != "":
		if queue, err := c.findQueue(v, q.Queue); err == nil {
			all = routes.BindingsOf(queue)
		}
	case q.Exchange != "":
		all = routes.BindingsTo(exchangeNamed(q.Exchange))
	case q.Source != "":
		return routes.BindingsFrom(source)
	default:
		for _, x := range routes.Exchanges() {
			all = append(all, routes.BindingsFrom(x.Name)...)
		}
	}
	return slices.DeleteFunc(all, func(b routerBinding) bool { return q.Source != "" && b.Source != source })
}

func (c *Caller) appendBindings(dst []*client.Binding, v *hub.VirtualHost, all []routerBinding, subscriptions bool) []*client.Binding {
	for _, b := range all {
		if (subscriptions || b.Form != topic.MQTT) && c.seesBinding(v, b) {
			dst = append(dst, new(describeBinding(v, b)))
		}
	}
	return dst
}

// seesBinding reports whether the caller may know of a binding. The subscription of a live view is never shown.
func (c *Caller) seesBinding(v *hub.VirtualHost, b routerBinding) bool {
	switch {
	case b.ToExchange:
		return true
	case hub.IsTap(b.Target):
		return false
	case b.Form == topic.MQTT && strings.HasPrefix(b.Target.Name(), "$share/"):
		return c.Has(Monitoring) || v.Sessions().Shares(c.User(), b.Target.Name())
	}
	return c.seesQueue(v, b.Target)
}

func describeBinding(v *hub.VirtualHost, b routerBinding) client.Binding {
	spec := object.BindingSpec{Source: b.Source, DestinationType: object.DestinationExchange, Destination: b.Exchange, RoutingKey: b.Key, Arguments: b.Arguments}
	if !b.ToExchange {
		spec.DestinationType, spec.Destination = object.DestinationQueue, b.Target.Name()
	}
	return client.Binding{VirtualHost: v.Name(), BindingSpec: spec, Subscription: !b.ToExchange && b.Form == topic.MQTT, Suspended: b.Suspended}
}

// bindingOf returns the hub's form of a binding, and whether the binding exists.
func bindingOf(limits *config.Limits, v *hub.VirtualHost, spec object.BindingSpec) (b hub.Binding, exists bool, err error) {
	b = hub.Binding{Source: exchangeNamed(spec.Source), Destination: spec.Destination, Key: spec.RoutingKey, Arguments: spec.Arguments}
	var present []hub.Binding
	switch spec.DestinationType {
	case object.DestinationQueue:
		present = v.Exchanges.BindingsOf(b.Destination)
	case object.DestinationExchange:
		b.ToExchange, b.Destination = true, exchangeNamed(b.Destination)
		present = v.Exchanges.BindingsTo(b.Destination)
	default:
		return b, false, errcode.Errorf(errcode.Invalid, "destinationType %q is neither %s nor %s", spec.DestinationType, object.DestinationQueue, object.DestinationExchange)
	}
	if err := checkShort("routing key", b.Key); err != nil {
		return b, false, err
	}
	if _, err := tableOf(limits, b.Arguments); err != nil {
		return b, false, err
	}
	return b, slices.ContainsFunc(present, func(p hub.Binding) bool {
		_, differ := p.Arguments.Differ(b.Arguments)
		return p.Source == b.Source && p.Key == b.Key && !differ
	}), nil
}

// Bind creates a binding as an AMQP client does.
func (s *Service) Bind(ctx context.Context, c *Caller, vhost string, spec object.BindingSpec) (client.Declared, error) {
	v, access, err := s.connect(c, vhost)
	if err != nil {
		return client.Declared{}, err
	}
	b, existed, err := bindingOf(s.hub.Limits(), v, spec)
	if err != nil {
		return client.Declared{}, err
	}
	if err := v.Exchanges.Bind(ctx, access, b); err != nil {
		return client.Declared{}, err
	}
	if !existed {
		c.actor.Change("binding created", "vhost", v.Name(), "spec", spec)
	}
	return client.Declared{Created: !existed}, nil
}

// Unbind deletes a binding as an AMQP client does, but a binding that does not exist is an error.
func (s *Service) Unbind(ctx context.Context, c *Caller, vhost string, spec object.BindingSpec) error {
	v, access, err := s.connect(c, vhost)
	if err != nil {
		return err
	}
	b, existed, err := bindingOf(s.hub.Limits(), v, spec)
	if err != nil {
		return err
	}
	if existed {
		if err = v.Exchanges.Unbind(ctx, access, b); err == nil {
			c.actor.Change("binding deleted", "vhost", v.Name(), "spec", spec)
		}
		return err
	}
	if err := v.Exchanges.MayUnbind(ctx, access, b); err != nil { // see DeleteQueue
		return err
	}
	return errcode.Errorf(errcode.NotFound, "no binding of %s '%s' to exchange '%s' with key '%s' in vhost '%s'", spec.DestinationType, b.Destination, b.Source, b.Key, v.Name())
}

// Route returns the queues that a message would reach, and the bindings on its way. It publishes nothing, and evaluates no
// permission and no topic policy. An exchange that chooses at random makes the same choice for every request.
func (s *Service) Route(c *Caller, r client.RouteRequest) (client.Route, error) {
	v, err := s.visibleHost(c, r.VirtualHost)
	if err != nil {
		return client.Route{}, err
	}
	exchange := exchangeNamed(r.Exchange)
	m := router.Message{Key: r.RoutingKey, Form: topic.AMQP, Attributes: attributes{&r.Properties}, Mapping: v.TopicMapping()}
	if r.Topic != "" {
		exchange, m.Key, m.Form = s.hub.Configuration().MQTT.Exchange, r.Topic, topic.MQTT
		err = checkTopic(s.hub.Limits(), r.Topic)
	} else if m.ExtraKeys, err = extraKeys(r.Properties.Headers); err == nil {
		err = checkShort("routing key", m.Key)
	}
	if err != nil {
		return client.Route{}, err
	}
	m.Read, m.Content = mapping.ReadFields, &message.Message{Key: m.Key, Encoding: message.AMQP091, Mapping: m.Mapping, Priority: r.Properties.Priority, Durable: r.Properties.DeliveryMode == frame.Persistent}
	if m.Content.Properties, err = encodeAMQP(s.hub.Configuration(), &r.Properties); err != nil {
		return client.Route{}, err
	}
	steps, err := v.Router().Trace(exchange, &m)
	if err != nil {
		return client.Route{}, noExchange(v, exchange)
	}
	const stepBytes = 1 << 10 // with its JSON
	if err := c.Reserve(int64(len(steps))*stepBytes, "a response"); err != nil {
		return client.Route{}, err
	}
	out := client.Route{Queues: []string{}, Steps: []client.RouteStep{}}
	for _, step := range steps {
		if !c.seesBinding(v, step.Binding) {
			continue
		}
		out.Steps = append(out.Steps, client.RouteStep{Binding: describeBinding(v, step.Binding), Alternate: step.Alternate})
		if !step.ToExchange {
			out.Queues = append(out.Queues, step.Target.Name())
		}
	}
	slices.Sort(out.Queues)
	out.Queues = slices.Compact(out.Queues)
	return out, nil
}
