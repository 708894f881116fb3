package subscription

import (
	"cmp"
	"crypto/sha256"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Label has the name of the Subscription to which a Queue or a Binding belongs.
const Label = "messaging.turnstone.dev/subscription"

// Parts returns the Queue of a Subscription, and then a Binding for each rule.
func Parts(s *v1.Subscription) []v1.Topology {
	s = s.DeepCopy()
	queue := s.Spec.Topic + object.SubscriptionInfix + cmp.Or(s.Spec.Name, s.Name)
	parts := []v1.Topology{&v1.Queue{TypeMeta: typeOf("Queue"), ObjectMeta: metaOf(s, ""), Spec: v1.QueueSpec{
		BrokerRef: s.Spec.BrokerRef, Management: s.Spec.Management, VHost: s.Spec.VHost, Name: queue, Durable: new(true),
		Defaults: v1.DefaultsServiceBus, QueueSettings: s.Spec.QueueSettings, DeletionPolicy: s.Spec.DeletionPolicy,
	}}}
	deletion := v1.DeletionDelete
	if s.Spec.DeletionPolicy == v1.DeletionRetain {
		deletion = v1.DeletionRetain
	}
	rules := s.Spec.Rules
	if len(rules) == 0 {
		rules = []v1.SubscriptionRule{{Name: "$Default"}}
	}
	for _, r := range rules {
		sum := sha256.Sum256([]byte(r.Name))
		parts = append(parts, &v1.Binding{TypeMeta: typeOf("Binding"), ObjectMeta: metaOf(s, fmt.Sprintf("-%x", sum[:6])), Spec: v1.BindingSpec{
			BrokerRef: s.Spec.BrokerRef, Management: s.Spec.Management, VHost: s.Spec.VHost, Source: s.Spec.Topic, Destination: queue,
			DestinationType: string(object.DestinationQueue), RoutingKey: r.RoutingKey, Filter: cmp.Or(r.Filter, &v1.BindingFilter{SQL: "1=1"}),
			Action: r.Action, RuleName: r.Name, DeletionPolicy: deletion,
		}})
	}
	return parts
}

func typeOf(kind string) metav1.TypeMeta {
	return metav1.TypeMeta{APIVersion: v1.GroupVersion.String(), Kind: kind}
}

func metaOf(s *v1.Subscription, suffix string) metav1.ObjectMeta {
	m := metav1.ObjectMeta{Namespace: s.Namespace, Name: s.Name + "-subscription" + suffix, Labels: map[string]string{Label: s.Name}}
	if v1.IsPlanned(s) {
		m.Annotations = map[string]string{v1.PlanAnnotation: "true"}
	}
	return m
}
