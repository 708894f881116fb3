package manifest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"errors"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// kinds has a function for each kind that returns the Kubernetes object for an object of a broker, without its metadata, its broker and
// its name. They are the reverse of the operator's translation.
var kinds = map[object.Kind]func(object.Object) (v1.Topology, error){
	object.KindVirtualHost:          from(virtualHost),
	object.KindUser:                 from(user),
	object.KindPermission:           from(permission),
	object.KindRole:                 from(overlay[v1.Role, object.RoleSpec]),
	object.KindTopicPolicy:          from(topicPolicy),
	object.KindPolicy:               from(policy),
	object.KindOperatorPolicy:       from(policy),
	object.KindExchange:             from(exchange),
	object.KindQueue:                from(queue),
	object.KindBinding:              from(binding),
	object.KindLink:                 from(link),
	object.KindRule:                 from(overlay[v1.Rule, object.RuleSpec]),
	object.KindDevicePolicy:         from(devicePolicy),
	object.KindDeviceGroup:          from(overlay[v1.DeviceGroup, object.DeviceGroupSpec]),
	object.KindProvisioningTemplate: from(overlay[v1.ProvisioningTemplate, object.ProvisioningTemplateSpec]),
	object.KindDevice:               from(overlay[v1.Device, object.DeviceSpec]),
	object.KindBan:                  from(ban),
}

func from[S any](f func(object.Object, S) (v1.Topology, error)) func(object.Object) (v1.Topology, error) {
	return func(o object.Object) (v1.Topology, error) {
		spec, err := object.Decode[S](o)
		if err != nil {
			return nil, err
		}
		return f(o, spec)
	}
}

// overlay returns an object of the kind T whose spec has each field of the given spec that has the same JSON name.
func overlay[T, S any](o object.Object, spec S) (v1.Topology, error) {
	out := any(new(T)).(v1.Topology)
	if vhost := specField(out, "VHost"); vhost.IsValid() {
		vhost.SetString(o.VirtualHost)
	}
	err := resource.Overlay(out, map[string]S{"spec": spec})
	if unfit, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		err = fmt.Errorf("a Kubernetes object cannot express all of it: %s has no room for the %s", unfit.Field, unfit.Value)
	}
	return out, err
}

func virtualHost(o object.Object, s object.VirtualHostSpec) (v1.Topology, error) {
	if s.MaxConnections > math.MaxInt32 || s.MaxQueues > math.MaxInt32 {
		return nil, fmt.Errorf("a limit is over %d", math.MaxInt32)
	}
	out, err := overlay[v1.VirtualHost](o, s)
	if s.ProtectedFromDeletion {
		out.(*v1.VirtualHost).Spec.DeletionPolicy = v1.DeletionRetain
	}
	return out, err
}

func user(_ object.Object, s object.UserSpec) (v1.Topology, error) {
	out := &v1.User{Spec: v1.UserSpec{Tags: s.Tags, ClientIDs: s.ClientIDs}}
	out.Spec.Disabled, out.Spec.DisplayName, out.Spec.Description = s.Disabled, s.DisplayName, s.Description
	if s.Limits == (object.UserLimits{}) {
		return out, nil
	}
	if s.Limits.MaxConnections > math.MaxInt32 {
		return nil, fmt.Errorf("limits.maxConnections is over %d", math.MaxInt32)
	}
	if err := cmp.Or(checkRate("limits.client.", s.Limits.Client), checkRate("limits.user.", s.Limits.User)); err != nil {
		return nil, err
	}
	return out, resource.Overlay(&out.Spec.Limits, s.Limits)
}

// checkRate returns an error if a Kubernetes object cannot hold a rate, whose fields begin with prefix.
func checkRate(prefix string, r object.Rate) error {
	return cmp.Or(
		checkWhole(prefix+"messagesPerSecond", r.MessagesPerSecond),
		checkWhole(prefix+"bytesPerSecond", r.BytesPerSecond),
		checkWhole(prefix+"connectsPerSecond", r.ConnectsPerSecond),
	)
}

// checkWhole returns an error if an integer field of a Kubernetes object cannot hold a number.
func checkWhole(field string, f float64) error {
	if f != math.Trunc(f) || math.Abs(f) >= 1<<53 {
		return fmt.Errorf("%s: %v is not a whole number, and nothing else can be written", field, f)
	}
	return nil
}

func permission(o object.Object, s object.PermissionSpec) (v1.Topology, error) {
	if s.NoAccess {
		return nil, fmt.Errorf("user %q has only topic permissions there, and a Permission would let it connect", o.Name)
	}
	out, err := overlay[v1.Permission](o, s)
	out.(*v1.Permission).Spec.User = o.Name
	return out, err
}

func topicPolicy(o object.Object, s object.TopicPolicySpec) (v1.Topology, error) {
	if err := cmp.Or(checkWhole("maxMessagesPerSecond", s.MaxMessagesPerSecond), checkWhole("maxBytesPerSecond", s.MaxBytesPerSecond)); err != nil {
		return nil, err
	}
	out, err := overlay[v1.TopicPolicy](o, s)
	if s.QueuePattern != "" {
		typed, rest := queueSettings(s.QueueArguments)
		if len(rest) > 0 {
			return nil, fmt.Errorf("queues: arguments %v have no field", slices.Sorted(maps.Keys(rest)))
		}
		out.(*v1.TopicPolicy).Spec.Queues = &v1.QueuePolicy{Pattern: s.QueuePattern, QueueSettings: typed}
	}
	return out, err
}

func devicePolicy(o object.Object, s object.DevicePolicySpec) (v1.Topology, error) {
	if s.Document != "" { // the statements are its translation
		s.Statements = nil
	}
	return overlay[v1.DevicePolicy](o, s)
}

func policy(o object.Object, s object.PolicySpec) (v1.Topology, error) {
	s.ApplyTo = appliesTo(o.Kind, s.ApplyTo)
	return Policy(o.Kind, "", o.VirtualHost, s)
}

// appliesTo returns the applyTo of a policy with its default. The limits of an operator policy are for queues.
func appliesTo(kind object.Kind, to object.ApplyTo) object.ApplyTo {
	if to = cmp.Or(to, object.ApplyToAll); kind == object.KindOperatorPolicy && to == object.ApplyToAll {
		return object.ApplyToQueues
	}
	return to
}

// Policy returns the Kubernetes object for the spec of a policy or an operator policy.
func Policy(kind object.Kind, name, vhost string, s object.PolicySpec) (v1.Topology, error) {
	definition, err := Raw(s.Definition)
	spec := v1.PolicySpec{Name: name, VHost: vhost, Pattern: s.Pattern, ApplyTo: string(s.ApplyTo), Priority: int32(s.Priority), Definition: definition}
	if kind == object.KindOperatorPolicy {
		return &v1.OperatorPolicy{Spec: v1.OperatorPolicySpec(spec)}, err
	}
	return &v1.Policy{Spec: spec}, err
}

func exchange(o object.Object, s object.ExchangeSpec) (v1.Topology, error) {
	return Exchange(o.VirtualHost, s)
}

func queue(o object.Object, s object.QueueSpec) (v1.Topology, error) {
	return Queue(o.VirtualHost, s)
}

// Exchange returns the Kubernetes object for the spec of an exchange.
func Exchange(vhost string, s object.ExchangeSpec) (*v1.Exchange, error) {
	out := &v1.Exchange{Spec: v1.ExchangeSpec{VHost: vhost, Type: s.Type, Durable: unlessTrue(s.Durable), AutoDelete: s.AutoDelete, Internal: s.Internal}}
	rest := maps.Clone(s.Arguments)
	out.Spec.AlternateExchange = takeText(rest, object.AlternateExchange)
	out.Spec.DelayedType = takeText(rest, object.DelayedType)
	var err error
	out.Spec.Arguments, err = Raw(rest)
	return out, err
}

// Queue returns the Kubernetes object for the spec of a queue.
func Queue(vhost string, s object.QueueSpec) (*v1.Queue, error) {
	typed, rest := queueSettings(s.Arguments)
	arguments, err := Raw(rest)
	return &v1.Queue{Spec: v1.QueueSpec{
		VHost: vhost, Durable: unlessTrue(s.Durable), AutoDelete: s.AutoDelete, QueueSettings: typed, Arguments: arguments,
	}}, err
}

func binding(o object.Object, s object.BindingSpec) (v1.Topology, error) {
	arguments, err := Raw(s.Arguments)
	return &v1.Binding{Spec: v1.BindingSpec{
		VHost: o.VirtualHost, Source: s.Source, Destination: s.Destination, DestinationType: string(s.DestinationType), RoutingKey: s.RoutingKey, Arguments: arguments,
	}}, err
}

func ban(_ object.Object, s object.BanSpec) (v1.Topology, error) {
	out := &v1.Ban{Spec: v1.BanSpec{Target: v1.BanTarget(s.BanTarget), Reason: s.Reason}}
	if !s.Expires.IsZero() {
		out.Spec.Expires = &metav1.Time{Time: s.Expires}
	}
	return out, nil
}

// unlessTrue leaves out the default.
func unlessTrue(b bool) *bool {
	if b {
		return nil
	}
	return &b
}

// queueSettings returns the arguments of a queue that have a field, with values that the field can have, and the rest.
func queueSettings(a object.Arguments) (s v1.QueueSettings, rest object.Arguments) {
	rest = maps.Clone(a)
	s.MessageTTL = millis(takeInt(rest, "x-message-ttl", 0, maxMillis))
	s.Expires = millis(takeInt(rest, "x-expires", 1, maxMillis))
	s.MaxLength = takeInt(rest, "x-max-length", 0, math.MaxInt64)
	s.MaxLengthBytes = takeInt(rest, "x-max-length-bytes", 0, math.MaxInt64)
	s.DeliveryLimit = takeInt(rest, "x-delivery-limit", -1, math.MaxUint32)
	if p := takeInt(rest, "x-max-priority", 1, math.MaxUint8); p != nil {
		s.MaxPriority = new(int32(*p))
	}
	s.SingleActiveConsumer = takeBool(rest, "x-single-active-consumer")
	if k := takeText(rest, "x-last-value-key"); k != nil && *k != "" {
		s.LastValueKey = k
	}
	if n := takeInt(rest, "x-group-buckets", 1, object.MaxGroupBuckets); n != nil {
		s.MessageGroups = &v1.MessageGroups{Buckets: *n, Rebalance: takeBool(rest, "x-group-rebalance")}
	}
	overflows := []any{"drop-head", "reject-publish", "reject-publish-dlx"}
	if o := rest["x-overflow"]; slices.Contains(overflows, o) && (s.MaxLength != nil || s.MaxLengthBytes != nil) {
		s.Overflow = o.(string)
		delete(rest, "x-overflow")
	}
	if x := takeText(rest, "x-dead-letter-exchange"); x != nil {
		s.DeadLetter = &v1.DeadLetter{Exchange: *x, RoutingKey: takeText(rest, "x-dead-letter-routing-key")}
	}
	if strategy, _ := rest[object.DeadLetterStrategy].(string); strategy == object.AtMostOnce || strategy == object.AtLeastOnce {
		s.DeadLetterStrategy = strategy
		delete(rest, object.DeadLetterStrategy)
	}
	s.WorkSettings = takeWorkSettings(rest)
	return s, rest
}

// maxMillis is the longest duration that the fields of a queue admit.
const maxMillis = int64(1193 * time.Hour / time.Millisecond)

func takeWorkSettings(a object.Arguments) v1.WorkSettings {
	s := v1.WorkSettings{
		LockDuration:      millis(takeInt(a, object.LockDuration, 0, maxMillis)),
		DuplicateWindow:   millis(takeInt(a, object.DuplicateWindow, 1, maxMillis)),
		Scheduling:        takeBool(a, object.Scheduling),
		ExclusiveGroups:   takeBool(a, object.ExclusiveGroups),
		DeadLetterQueue:   takeBool(a, object.DeadLetterQueue),
		DeadLetterExpired: takeBool(a, object.DeadLetterExpired),
	}
	if kind, _ := a[object.DelayedRetryType].(string); slices.Contains(object.DelayedRetryTypes, kind) {
		if delay := millis(takeInt(a, object.DelayedRetryMin, 0, maxMillis)); delay != nil { // the field would add its default
			s.DelayedRetry = &v1.DelayedRetry{Type: kind, MinDelay: delay, MaxDelay: millis(takeInt(a, object.DelayedRetryMax, 0, maxMillis))}
			delete(a, object.DelayedRetryType)
		}
	}
	if x := takeText(a, object.ForwardExchange); x != nil {
		s.Forward = &v1.Forward{Exchange: *x, RoutingKey: takeText(a, object.ForwardRoutingKey)}
	}
	return s
}

func takeBool(a object.Arguments, name string) *bool {
	b, ok := a[name].(bool)
	if !ok {
		return nil
	}
	delete(a, name)
	return &b
}

func takeInt(a object.Arguments, name string, minimum, limit int64) *int64 {
	n, ok := a[name].(int64)
	if !ok || n < minimum || n > limit {
		return nil
	}
	delete(a, name)
	return &n
}

func takeText(a object.Arguments, name string) *string {
	const longest = 255
	s, ok := a[name].(string)
	if !ok || len(s) > longest {
		return nil
	}
	delete(a, name)
	return &s
}

func millis(n *int64) *metav1.Duration {
	if n == nil {
		return nil
	}
	return &metav1.Duration{Duration: time.Duration(*n) * time.Millisecond}
}

// Raw returns arguments in the form of a Kubernetes object.
func Raw(a object.Arguments) (map[string]apiextensionsv1.JSON, error) {
	if len(a) == 0 {
		return nil, nil
	}
	out := make(map[string]apiextensionsv1.JSON, len(a))
	for k, v := range a {
		b, err := json.Marshal(v)
		if err != nil {
			return nil, fmt.Errorf("argument %q: %w", k, err)
		}
		out[k] = apiextensionsv1.JSON{Raw: b}
	}
	return out, nil
}
