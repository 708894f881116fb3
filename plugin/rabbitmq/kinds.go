package rabbitmq

import (
	"fmt"
	"maps"
	"slices"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/plugin/manifest"
)

func (t *translation) queue(s queueSpec) (v1.Topology, error) {
	a := s.Arguments
	if kind, _, _ := a.Text(object.QueueType); kind == "stream" || s.Type == "stream" {
		return nil, fmt.Errorf("streams do not exist")
	}
	if s.Type == "quorum" {
		if a == nil {
			a = make(object.Arguments)
		}
		a[object.QueueType] = s.Type
	}
	o, err := manifest.Queue(s.VHost, object.QueueSpec{Durable: s.Durable, AutoDelete: s.AutoDelete, Arguments: a})
	o.Spec.Name, o.Spec.DeletionPolicy = t.nameIn(s.Name), deletion(s.DeletionPolicy)
	switch {
	case o.Spec.DeletionPolicy != "" || s.DeleteIfEmpty:
	case s.DeleteIfUnused:
		o.Spec.DeletionPolicy = v1.DeletionDeleteIfUnused
	default:
		o.Spec.DeletionPolicy = v1.DeletionDelete // as RabbitMQ's operator does
	}
	return o, err
}

func (t *translation) exchange(s exchangeSpec) (v1.Topology, error) {
	if s.Type != "" && !slices.Contains(object.ExchangeTypes, s.Type) {
		return nil, fmt.Errorf("exchanges of type %s do not exist; there are %v", s.Type, object.ExchangeTypes)
	}
	o, err := manifest.Exchange(s.VHost, object.ExchangeSpec{Type: s.Type, Durable: s.Durable, AutoDelete: s.AutoDelete, Arguments: s.Arguments})
	o.Spec.Name, o.Spec.DeletionPolicy = t.nameIn(s.Name), deletion(s.DeletionPolicy)
	return o, err
}

func (t *translation) binding(s bindingSpec) (v1.Topology, error) {
	if s.Source == "" {
		return nil, fmt.Errorf("every queue is bound to the default exchange already")
	}
	raw, err := manifest.Raw(s.Arguments)
	return &v1.Binding{Spec: v1.BindingSpec{
		VHost: s.VHost, Source: s.Source, Destination: s.Destination, DestinationType: s.DestinationType, RoutingKey: s.RoutingKey, Arguments: raw,
	}}, err
}

func (t *translation) virtualHost(s vhostSpec) (v1.Topology, error) {
	o := &v1.VirtualHost{Spec: v1.VirtualHostSpec{Name: t.nameIn(s.Name), DeletionPolicy: deletion(s.DeletionPolicy)}}
	if l := s.Limits; l != nil {
		o.Spec.MaxConnections, o.Spec.NoConnections = limit(l.Connections)
		o.Spec.MaxQueues, o.Spec.NoQueues = limit(l.Queues)
	}
	o.Spec.Tags, o.Spec.Tracing = slices.Compact(slices.Sorted(slices.Values(s.Tags))), s.Tracing
	if s.Tracing {
		t.skip("spec.tracing", "it is stored without effect: there is no tracing of messages here")
	}
	switch s.DefaultQueueType {
	case "", object.QueueClassic, object.QueueQuorum:
		o.Spec.DefaultQueueType = s.DefaultQueueType
	default:
		t.skip("spec.defaultQueueType", "there are classic and quorum queues here: those that name no type become classic ones")
	}
	o.Spec.TopicMapping = string(object.MappingRabbitMQ) // bindings may rely on it
	return o, nil
}

// limit translates a limit of RabbitMQ, where a negative number is none, and zero allows nothing.
func limit(n *int32) (maximum int32, nothing bool) {
	if n == nil || *n < 0 {
		return 0, false
	}
	return *n, *n == 0
}

func (t *translation) user(s userSpec) (v1.Topology, error) {
	o := &v1.User{Spec: v1.UserSpec{Tags: s.Tags}}
	if l := s.Limits; l != nil {
		maximum, nothing := limit(l.Connections)
		switch n, mute := limit(l.Channels); {
		case mute:
			t.skip("spec.limits.channels", "users have no channel limit: since it allows none, the user may not connect")
			nothing = true
		case n > 0:
			t.skip("spec.limits.channels", "users have no channel limit: limits.channels in the configuration applies to every connection")
		}
		if maximum > 0 || nothing {
			o.Spec.Limits = &v1.UserLimits{MaxConnections: maximum, NoConnections: nothing}
		}
	}
	if c := s.ImportCredentials; c != nil {
		t.credentials(&o.Spec, c.Name)
	} else {
		t.skip("name", "RabbitMQ's operator gave the user a random name and password; this one is called %q, with credentials in Secret %s", t.meta.Name, t.meta.Name+"-user-credentials")
	}
	return o, nil
}

func (t *translation) permission(s permissionSpec) (v1.Topology, error) {
	o := &v1.Permission{Spec: v1.PermissionSpec{
		VHost: s.VHost, Configure: s.Permissions.Configure, Write: s.Permissions.Write, Read: s.Permissions.Read,
	}}
	switch {
	case s.UserRef != nil:
		o.Spec.UserRef = s.UserRef
	case s.User != "":
		o.Spec.User = s.User
	default:
		return nil, fmt.Errorf("it names no user")
	}
	return o, nil
}

// policy leaves out the keys that the broker does not know.
func (t *translation) policy(kind object.Kind, s policySpec) (v1.Topology, error) {
	a := s.Definition
	operator := kind == object.KindOperatorPolicy
	known := object.PolicyKeys(operator)
	for _, key := range slices.Sorted(maps.Keys(a)) {
		if !slices.Contains(known, key) {
			t.skip("spec.definition."+key, "the key is not known here; there are %v", known)
			delete(a, key)
		}
	}
	switch {
	case len(a) == 0:
		return nil, fmt.Errorf("nothing is left of its definition")
	case !operator && s.ApplyTo == "streams":
		return nil, fmt.Errorf("streams do not exist")
	case operator && s.ApplyTo == "all":
		s.ApplyTo = "" // it can limit only queues, and applies to them by default
	}
	spec := object.PolicySpec{Pattern: s.Pattern, ApplyTo: object.ApplyTo(s.ApplyTo), Priority: int(s.Priority), Definition: a}
	return manifest.Policy(kind, t.nameIn(s.Name), s.VHost, spec)
}
