package topology

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/internal/spec"
)

// overlay returns the broker's object whose spec S has each field of the given spec that has the same JSON name. The function finish, which
// may be nil, completes the spec.
func overlay[S any](kind object.Kind, vhost, name string, given any, finish func(*S)) (object.Object, error) {
	var spec S
	if err := resource.Overlay(&spec, given); err != nil {
		return object.Object{}, fmt.Errorf("spec: %w", err)
	}
	if finish != nil {
		finish(&spec)
	}
	return object.New(kind, vhost, name, spec)
}

func virtualHost(o v1.Topology, _ *scope) (object.Object, error) {
	return overlay(object.KindVirtualHost, "", o.NameInBroker(), o.(*v1.VirtualHost).Spec, func(spec *object.VirtualHostSpec) {
		slices.Sort(spec.Tags)
		slices.Sort(spec.Events)
	})
}

func user(o v1.Topology, _ *scope) (object.Object, error) {
	s := o.(*v1.User).Spec
	spec := object.UserSpec{Tags: slices.Sorted(slices.Values(s.Tags)), ClientIDs: slices.Sorted(slices.Values(s.ClientIDs))}
	spec.Disabled, spec.DisplayName, spec.Description = s.Disabled, s.DisplayName, s.Description
	if err := resource.Overlay(&spec.Limits, s.Limits); err != nil {
		return object.Object{}, fmt.Errorf("limits: %w", err)
	}
	return object.New(object.KindUser, "", o.NameInBroker(), spec)
}

func permission(o v1.Topology, sc *scope) (object.Object, error) {
	p := o.(*v1.Permission)
	name := p.Spec.User
	if ref := p.Spec.UserRef; ref != nil {
		u := sc.users[types.NamespacedName{Namespace: p.Namespace, Name: ref.Name}]
		if u == nil {
			return object.Object{}, &missingError{fmt.Sprintf("User %q does not exist in namespace %q, or belongs to another broker", ref.Name, p.Namespace), userKey(p.Namespace, ref.Name)}
		}
		name = u.NameInBroker()
	}
	return overlay[object.PermissionSpec](object.KindPermission, p.Spec.VHost, name, p.Spec, nil)
}

func topicPolicy(o v1.Topology, _ *scope) (object.Object, error) {
	s := o.(*v1.TopicPolicy).Spec
	return overlay(object.KindTopicPolicy, s.VHost, o.NameInBroker(), s, func(spec *object.TopicPolicySpec) {
		if s.Queues != nil {
			spec.QueuePattern = s.Queues.Pattern
			spec.QueueArguments = object.Arguments{}
			settings(spec.QueueArguments, s.Queues.QueueSettings)
		}
	})
}

func policy(o v1.Topology, _ *scope) (object.Object, error) {
	s := o.(*v1.Policy).Spec
	return policyObject(object.KindPolicy, o, s.VHost, s.Pattern, s.ApplyTo, s.Priority, s.Definition)
}

func operatorPolicy(o v1.Topology, _ *scope) (object.Object, error) {
	s := o.(*v1.OperatorPolicy).Spec
	return policyObject(object.KindOperatorPolicy, o, s.VHost, s.Pattern, s.ApplyTo, s.Priority, s.Definition)
}

func policyObject(kind object.Kind, o v1.Topology, vhost, pattern, applyTo string, priority int32, raw map[string]apiextensionsv1.JSON) (object.Object, error) {
	definition, err := argumentsWithUnits(raw, "x-")
	if err != nil {
		return object.Object{}, fmt.Errorf("definition: %w", err)
	}
	return object.New(kind, vhost, o.NameInBroker(), object.PolicySpec{Pattern: pattern, ApplyTo: object.ApplyTo(applyTo), Priority: int(priority), Definition: definition})
}

func exchange(o v1.Topology, _ *scope) (object.Object, error) {
	s := o.(*v1.Exchange).Spec
	arguments, err := rawArguments(s.Arguments)
	if err != nil {
		return object.Object{}, err
	}
	setValue(arguments, object.AlternateExchange, s.AlternateExchange)
	setValue(arguments, object.DelayedType, s.DelayedType)
	return object.New(object.KindExchange, s.VHost, o.NameInBroker(), object.ExchangeSpec{
		Type: s.Type, Durable: s.Durable == nil || *s.Durable, AutoDelete: s.AutoDelete, Internal: s.Internal, Arguments: arguments,
	})
}

func queue(o v1.Topology, _ *scope) (object.Object, error) {
	s := o.(*v1.Queue).Spec
	arguments, err := argumentsWithUnits(s.Arguments, "")
	if err != nil {
		return object.Object{}, err
	}
	if s.Defaults == v1.DefaultsServiceBus {
		given := arguments
		arguments = object.ServiceBusArguments(o.NameInBroker())
		maps.Copy(arguments, given)
	}
	settings(arguments, s.QueueSettings)
	return object.New(object.KindQueue, s.VHost, o.NameInBroker(), object.QueueSpec{
		Durable: s.Durable == nil || *s.Durable, AutoDelete: s.AutoDelete, Arguments: arguments,
	})
}

func binding(o v1.Topology, _ *scope) (object.Object, error) {
	s := o.(*v1.Binding).Spec
	arguments, err := rawArguments(s.Arguments)
	if err != nil {
		return object.Object{}, err
	}
	if err := setRule(arguments, &s); err != nil {
		return object.Object{}, err
	}
	spec := object.BindingSpec{
		Source: s.Source, DestinationType: object.DestinationType(s.DestinationType), Destination: s.Destination,
		RoutingKey: s.RoutingKey, Arguments: arguments,
	}
	return object.New(object.KindBinding, s.VHost, spec.Name(), spec)
}

// setRule writes the filter and the action of a binding; a typed one wins over a raw argument of the same name.
func setRule(a object.Arguments, s *v1.BindingSpec) error {
	filter, action := cmp.Or(s.Filter, new(v1.BindingFilter)), cmp.Or(s.Action, new(v1.BindingAction))
	for name, text := range map[string]string{
		object.FilterSelector: filter.Selector, object.FilterSQL: filter.SQL, object.ActionSQL: action.SQL, object.RuleName: s.RuleName,
	} {
		if text != "" {
			a[name] = text
		}
	}
	for name, raw := range map[string]map[string]apiextensionsv1.JSON{
		object.FilterParameters: filter.Parameters, object.FilterEquals: filter.Equals, object.ActionParameters: action.Parameters,
	} {
		table, err := rawArguments(raw)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if len(table) > 0 {
			a[name] = map[string]any(table)
		}
	}
	return nil
}

// defaultGroupBuckets is the default of the CRD, for manifests that were not sent to an API server.
const defaultGroupBuckets = int64(1024)

// settings writes the typed arguments of a queue; a typed one wins over a raw one of the same name.
func settings(a object.Arguments, s v1.QueueSettings) {
	setMillis(a, "x-message-ttl", s.MessageTTL)
	setMillis(a, "x-expires", s.Expires)
	setValue(a, "x-max-length", s.MaxLength)
	setValue(a, "x-max-length-bytes", s.MaxLengthBytes)
	setValue(a, "x-delivery-limit", s.DeliveryLimit)
	if s.MaxPriority != nil {
		a["x-max-priority"] = int64(*s.MaxPriority)
	}
	setValue(a, "x-single-active-consumer", s.SingleActiveConsumer)
	setValue(a, "x-last-value-key", s.LastValueKey)
	if g := s.MessageGroups; g != nil {
		a["x-group-buckets"] = cmp.Or(g.Buckets, defaultGroupBuckets)
		setValue(a, "x-group-rebalance", g.Rebalance)
	}
	if s.Overflow != "" {
		a["x-overflow"] = s.Overflow
	}
	if d := s.DeadLetter; d != nil {
		a["x-dead-letter-exchange"] = d.Exchange
		setValue(a, "x-dead-letter-routing-key", d.RoutingKey)
	}
	if s.DeadLetterStrategy != "" {
		a[object.DeadLetterStrategy] = s.DeadLetterStrategy
	}
	workSettings(a, s.WorkSettings)
}

// defaultRetryMillis is the delayedRetry.minDelay of a queue that has none.
const defaultRetryMillis = int64(1000)

func workSettings(a object.Arguments, s v1.WorkSettings) {
	setMillis(a, object.LockDuration, s.LockDuration)
	setMillis(a, object.DuplicateWindow, s.DuplicateWindow)
	setValue(a, object.Scheduling, s.Scheduling)
	setValue(a, object.ExclusiveGroups, s.ExclusiveGroups)
	setValue(a, object.DeadLetterQueue, s.DeadLetterQueue)
	setValue(a, object.DeadLetterExpired, s.DeadLetterExpired)
	if r := s.DelayedRetry; r != nil {
		a[object.DelayedRetryType], a[object.DelayedRetryMin] = cmp.Or(r.Type, object.RetryAll), defaultRetryMillis
		setMillis(a, object.DelayedRetryMin, r.MinDelay)
		setMillis(a, object.DelayedRetryMax, r.MaxDelay)
	}
	if f := s.Forward; f != nil {
		a[object.ForwardExchange] = f.Exchange
		setValue(a, object.ForwardRoutingKey, f.RoutingKey)
	}
}

func setMillis(a object.Arguments, name string, d *metav1.Duration) {
	if d != nil {
		a[name] = int64(d.Duration / time.Millisecond)
	}
}

func setValue[T any](a object.Arguments, name string, v *T) {
	if v != nil {
		a[name] = *v
	}
}

// units has the units in the syntax of manifests.
var units = map[spec.Unit]v1.Unit{spec.Bytes: v1.Bytes, spec.Millis: v1.Millis}

// argumentsWithUnits is rawArguments with numbers for text such as 1Gi and 7d. The prefix turns a key into the name of a queue's argument.
func argumentsWithUnits(raw map[string]apiextensionsv1.JSON, prefix string) (object.Arguments, error) {
	a, err := rawArguments(raw)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(a)) {
		text, isText := a[name].(string)
		if unit := units[spec.UnitOfArgument(prefix+name)]; isText && unit != v1.NoUnit {
			if a[name], err = unit.Parse(text); err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	return a, nil
}

func rawArguments(raw map[string]apiextensionsv1.JSON) (object.Arguments, error) {
	a := object.Arguments{}
	if len(raw) == 0 {
		return a, nil
	}
	if err := resource.Overlay(&a, raw); err != nil {
		return nil, fmt.Errorf("arguments: %w", err)
	}
	return a, nil
}

// missingError means that a Kubernetes object is missing from which the wanted object in the broker follows.
type missingError struct {
	text string
	key  object.Sum // of it, see brokerState.waiting
}

func (e *missingError) Error() string { return e.text }

// Translate returns the object that a broker should have for a Kubernetes object, as the reconciler does, for other programs.
// The map has the Users of the object's namespace by name, for a Permission or a Link that names a User. The CRDs' defaults must be set.
// The result's ref is unmarked. A Link has object.HiddenSecret for the values of its Secrets.
func Translate(o v1.Topology, users map[string]*v1.User) (object.Object, error) {
	for _, k := range kinds {
		if reflect.TypeOf(k.sample) != reflect.TypeOf(o) {
			continue
		}
		byKey := make(map[types.NamespacedName]*v1.User, len(users))
		for name, u := range users {
			byKey[types.NamespacedName{Namespace: o.GetNamespace(), Name: name}] = u
		}
		wanted, err := k.translate(o, &scope{users: byKey})
		wanted.Owner, wanted.Ref = DefaultOwner, o.GetNamespace()+"/"+o.GetName()
		return wanted, err
	}
	return object.Object{}, fmt.Errorf("%T is not a topology object", o)
}
