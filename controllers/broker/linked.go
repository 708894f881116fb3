package broker

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// A link whose user is no administrator reaches no private address, and so no other broker of the cluster. Unless the spec lists the
// allowed networks itself, the operator allows the Services of the brokers that Link objects name and may use.

// annotationLinked lists the addresses of those Services. It is on the ConfigMap, so that they stay while the broker does not answer.
const annotationLinked = "messaging.turnstone.dev/linked-addresses"

// A linkedBroker is a broker that a Link of a namespace names in a URL.
type linkedBroker struct {
	broker client.ObjectKey
	from   string
}

// allowLinked adds the recorded addresses to the configuration. The ConfigMap may be nil.
func (s *scope) allowLinked(m *corev1.ConfigMap) {
	if m == nil || m.Annotations[annotationLinked] == "" || len(s.config.Links.AllowedNetworks) > 0 {
		return
	}
	s.config.Links.AllowedNetworks = append([]string{"0.0.0.0/0", "::/0"}, strings.Fields(m.Annotations[annotationLinked])...)
}

// recordLinked writes annotationLinked. The change of the ConfigMap causes the reconcile that applies it.
func (s *scope) recordLinked(ctx context.Context, all map[linkedBroker]bool) error {
	var addresses []string
	for l := range all {
		own, err := s.addressesOf(ctx, l)
		if err != nil {
			return fmt.Errorf("find the linked broker %s: %w", l.broker, err)
		}
		addresses = append(addresses, own...)
	}
	slices.Sort(addresses)
	text := strings.Join(slices.Compact(addresses), " ")
	m, _, err := s.lastAccepted(ctx)
	if err != nil || m == nil || m.Annotations[annotationLinked] == text {
		return err
	}
	return s.patchMetadata(ctx, m.DeepCopy(), recordOwner, withAnnotation(annotationLinked, text))
}

// addressesOf returns the addresses of a broker's Service, if the Link's namespace has that broker or one of its users.
func (s *scope) addressesOf(ctx context.Context, l linkedBroker) ([]string, error) {
	b, service := &v1.MessageBroker{}, &corev1.Service{}
	// The cache fails only for what it does not have, such as a namespace that the operator does not serve.
	isKnown := s.Client.Get(ctx, l.broker, b) == nil && s.Client.Get(ctx, client.ObjectKeyFromObject(resource.ClientService(b, nil)), service) == nil
	if !isKnown || !metav1.IsControlledBy(service, b) {
		return nil, nil
	}
	if l.from == b.Namespace {
		return service.Spec.ClusterIPs, nil
	}
	var users v1.UserList
	err := s.Live.List(ctx, &users, client.InNamespace(l.from), client.MatchingFields{"spec.brokerRef.name": b.Name})
	if err != nil && !apierrors.IsForbidden(err) { // the namespace may be another operator's
		return nil, err
	}
	isAdmitted := func(u v1.User) bool {
		ready := meta.FindStatusCondition(u.Status.Conditions, condition.Ready)
		return u.Spec.BrokerRef.Namespace == b.Namespace && u.Status.Binding != nil && ready != nil && ready.Reason != condition.NamespaceNotAllowed
	}
	if !slices.ContainsFunc(users.Items, isAdmitted) {
		return nil, nil
	}
	return service.Spec.ClusterIPs, nil
}
