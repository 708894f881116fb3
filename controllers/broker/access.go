package broker

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// access applies the pods' ServiceAccount, PodDisruptionBudget and NetworkPolicy, and warns of namespaces with too much control.
func access(ctx context.Context, s *scope) (wait, error) {
	s.noteNamespaces()
	if a := s.broker.Spec.ServiceAccount; a == nil || a.Name == "" {
		if err := s.apply(ctx, resource.ServiceAccount(s.broker)); err != nil {
			return wait{}, err
		}
	}
	if err := s.keepBudget(ctx); err != nil {
		return wait{}, err
	}
	b := s.Defaults.Fill(s.broker)
	policy, err := s.networkPolicy(ctx, b)
	if err != nil {
		return wait{}, err
	}
	s.adminClosed = closesAdminPort(b.Spec.NetworkPolicy, policy)
	if err := s.admit(ctx, b, policy); err != nil {
		return wait{}, err
	}
	if s.replicas > 1 && !disabled(b.Spec.NetworkPolicy) {
		return wait{}, s.apply(ctx, resource.PeersPolicy(b))
	}
	return wait{}, s.close(ctx, resource.PeersPolicy(b))
}

// noteNamespaces warns of other namespaces that can reach beyond their virtual hosts.
func (s *scope) noteNamespaces() {
	s.clear(condition.NamespacesRestricted)
	switch a := s.broker.Spec.AllowedNamespaces; {
	case a == nil:
	case a.Administrators && (len(a.Names) > 0 || a.Selector != nil):
		s.note(condition.NamespacesRestricted, metav1.ConditionFalse, condition.FullControl,
			"anyone who can create Users in the namespaces of spec.allowedNamespaces.names and selector controls the whole broker: remove spec.allowedNamespaces.administrators to restrict them")
	default:
		if hazards := sharedUserNames(s.broker.Spec.LoginSources); len(hazards) > 0 {
			s.note(condition.NamespacesRestricted, metav1.ConditionFalse, condition.UserNamesShared, "a User of a restricted namespace can "+strings.Join(hazards, "; it can "))
		}
	}
}

// sharedUserNames returns what a User can do to the users of each login source by its name, and the remedy.
func sharedUserNames(sources []v1.LoginSource) (hazards []string) {
	for _, source := range sources {
		asksAboutPasswords := source.LDAP != nil || source.HTTP != nil
		switch {
		case source.InternalUsers:
		case source.UserPrefix == "" && (asksAboutPasswords || source.Token != nil || source.Certificate != nil):
			hazards = append(hazards, fmt.Sprintf("take the name of a user of login source %q: give the source a userPrefix", source.Name))
		case asksAboutPasswords: // the broker looks for an internal user under the name that the client sends, which lacks the prefix
			hazards = append(hazards, fmt.Sprintf("lock out the user of login source %q who logs in with the User's name: limit the names of Users by an admission policy", source.Name))
		}
	}
	return hazards
}

// keepBudget applies the PodDisruptionBudget, or removes it if the spec wants none. The broker runs without a refused budget.
func (s *scope) keepBudget(ctx context.Context) error {
	budget := resource.PodDisruptionBudget(s.decided())
	if p := s.broker.Spec.PodDisruptionBudget; p != nil && p.Enabled != nil && !*p.Enabled {
		return s.close(ctx, budget)
	}
	no, err := refused(s.apply(ctx, budget), "the pods have no PodDisruptionBudget")
	if no != nil {
		s.hold(&trouble{condition.BudgetRefused, no.message + "; allow the budget, or set spec.podDisruptionBudget.enabled to false", true, refusedEvery})
	}
	return err
}

// closesAdminPort reports whether a policy restricts the admin port to the peers that the operator chooses.
func closesAdminPort(spec *v1.NetworkPolicy, policy *networkingv1.NetworkPolicy) bool {
	if disabled(spec) || spec != nil && len(spec.AdminFrom) > 0 {
		return false
	}
	return !resource.OpensAdminPort(policy)
}

func disabled(n *v1.NetworkPolicy) bool { return n != nil && n.Enabled != nil && !*n.Enabled }

// networkPolicy returns the policy of a broker with its defaults, and warns of an admin port that is open to all.
func (s *scope) networkPolicy(ctx context.Context, b *v1.MessageBroker) (*networkingv1.NetworkPolicy, error) {
	s.clear(condition.AdminRestricted)
	policy := resource.NetworkPolicy(b, s.Namespace)
	if s.Namespace == "" { // no peer describes an operator outside of the cluster
		return policy, nil
	}
	wasOpen, err := s.hadOpenAdminPort(ctx)
	if err != nil || b.Spec.NetworkPolicy != nil {
		return policy, err
	}
	if wasOpen || resource.ExposesAdmin(b) {
		s.note(condition.AdminRestricted, metav1.ConditionFalse, condition.EveryPeer,
			"the NetworkPolicy allows all connections to the admin port: list its clients, such as Prometheus, in spec.networkPolicy.adminFrom, or set spec.networkPolicy to {} for the operator alone")
	}
	if wasOpen {
		return policy, nil
	}
	return resource.DefaultNetworkPolicy(b, s.Namespace), nil
}

// admit applies a NetworkPolicy, or removes it if the broker must not have one.
func (s *scope) admit(ctx context.Context, b *v1.MessageBroker, policy *networkingv1.NetworkPolicy) error {
	if disabled(b.Spec.NetworkPolicy) {
		return s.remove(ctx, policy)
	}
	return s.apply(ctx, policy)
}

// services applies the broker's Services, and reads the addresses that the cluster gave them.
func services(ctx context.Context, s *scope) (wait, error) {
	present, err := s.service(ctx, resource.ClientService(s.broker, nil))
	if err != nil {
		return wait{}, err
	}
	if present != nil {
		s.clusterIP = present.Spec.ClusterIP
	}
	isBalancer := present != nil && present.Spec.Type == corev1.ServiceTypeLoadBalancer
	if isBalancer {
		s.everyPort = true
		if err := s.record(ctx, annotationEveryPort, "true"); err != nil {
			return wait{}, err
		}
	}
	exposed, withheld := s.exposure(present, isBalancer)
	clients, outside := resource.ClientService(s.broker, exposed), present
	clients.Spec.Ports = slices.DeleteFunc(clients.Spec.Ports, func(p corev1.ServicePort) bool { return slices.Contains(withheld, p.Name) })
	external := resource.ExternalService(s.broker, exposed)
	if len(exposed) == 0 { // first, since the broker's own Service may take over its node ports
		if err := s.close(ctx, external); err != nil {
			return wait{}, err
		}
	}
	for _, service := range []*corev1.Service{resource.HeadlessService(s.decided()), clients} {
		if err := s.applyService(ctx, service); err != nil {
			return wait{}, err
		}
	}
	s.clear(condition.ExposureRestricted)
	switch {
	case len(exposed) > 0:
		if outside, err = s.applyOrHold(ctx, external, "no Service exposes the broker outside the cluster"); err != nil {
			return wait{}, err
		}
	case clients.Spec.Type == corev1.ServiceTypeLoadBalancer:
		s.note(condition.ExposureRestricted, metav1.ConditionFalse, condition.EveryPort,
			"the load balancer has every port, those without TLS and the admin API included: leave only the ones that are needed in spec.service.ports; it gets another address then")
	}
	var addresses []corev1.LoadBalancerIngress
	if outside != nil && s.broker.Spec.Service.Type == corev1.ServiceTypeLoadBalancer {
		addresses = outside.Status.LoadBalancer.Ingress
	}
	devices, err := s.deviceService(ctx)
	if err != nil {
		return wait{}, err
	}
	urls := append(resource.External(s.broker, exposed, addresses), devices...)
	if !slices.Equal(urls, s.external) {
		s.again(waitingEvery) // the certificate has the addresses of the status
	}
	s.external = urls
	return wait{}, nil
}

// exposure returns the ports of the external Service, and those that the broker's own Service must lack. Where the spec leaves open what
// may leave the cluster, the status asks for a decision.
func (s *scope) exposure(own *corev1.Service, isBalancer bool) (exposed, withheld []string) {
	exposed, withheld = resource.Exposed(s.broker, isBalancer), resource.Withheld(s.broker, own)
	switch {
	case len(withheld) > 0:
		s.hold(&trouble{reason: condition.InvalidConfiguration, stuck: true, message: "spec.service.ports: add " + strings.Join(withheld, ", ") +
			" to expose it on the load balancer, or remove the ports that must stay inside, which gives the load balancer another address"})
		return nil, withheld
	case len(exposed) == 0 && s.broker.Spec.Service.Type == corev1.ServiceTypeNodePort:
		s.hold(&trouble{reason: condition.InvalidConfiguration, stuck: true,
			message: "spec.service.ports: name the ports for clients outside: by default they are the listeners with TLS, and there are none"})
	}
	return exposed, nil
}

// adminService applies the Service of the admin API, or removes it if the spec has none.
func adminService(ctx context.Context, s *scope) (wait, error) {
	service := resource.AdminService(s.broker)
	if s.broker.Spec.AdminService == nil {
		return wait{}, s.close(ctx, service)
	}
	no, err := refused(s.applyService(ctx, service), "cannot create the Service of the admin API")
	if no != nil {
		s.hold(no)
	}
	return wait{}, err
}

// applyOrHold applies a Service that may lead outside, and returns it in its current state. If it cannot be made, the status has the
// consequence, and the other steps continue.
func (s *scope) applyOrHold(ctx context.Context, wanted *corev1.Service, consequence string) (*corev1.Service, error) {
	present, err := s.service(ctx, wanted)
	if err == nil {
		err = s.applyService(ctx, wanted)
	}
	if err == nil {
		return present, nil
	}
	no, err := refused(err, consequence)
	if no != nil {
		s.hold(no)
		s.again(no.after)
	}
	return present, err
}

// close deletes an object of a watched kind that the spec no longer has. If it exists, it is in the cache, so that the check costs no call.
func (s *scope) close(ctx context.Context, o client.Object) error {
	if err := s.Client.Get(ctx, client.ObjectKeyFromObject(o), o.DeepCopyObject().(client.Object)); err != nil {
		return client.IgnoreNotFound(err)
	}
	return s.remove(ctx, o)
}

// service reads a Service; nil if there is none.
func (s *scope) service(ctx context.Context, wanted *corev1.Service) (*corev1.Service, error) {
	o, found, err := s.observe(ctx, wanted)
	if err != nil || !found {
		return nil, err
	}
	return o.(*corev1.Service), nil
}

// annotationDualStack marks a Service for which the spec asked for two IP families. The API server keeps the policy of a
// Service when the field is removed, so the operator has to ask for one family again.
const annotationDualStack = "messaging.turnstone.dev/dual-stack"

// applyService applies a Service. An existing Service keeps its primary IP family, which Kubernetes cannot change.
func (s *scope) applyService(ctx context.Context, wanted *corev1.Service) error {
	present, err := s.service(ctx, wanted)
	if err != nil {
		return err
	}
	spec := &wanted.Spec
	switch {
	case spec.IPFamilyPolicy != nil && *spec.IPFamilyPolicy != corev1.IPFamilyPolicySingleStack:
		metav1.SetMetaDataAnnotation(&wanted.ObjectMeta, annotationDualStack, "true")
	case present != nil && metav1.HasAnnotation(present.ObjectMeta, annotationDualStack):
		spec.IPFamilyPolicy = new(corev1.IPFamilyPolicySingleStack)
	}
	if present != nil && len(spec.IPFamilies) > 0 && len(present.Spec.IPFamilies) > 0 && spec.IPFamilies[0] != present.Spec.IPFamilies[0] {
		s.hold(&trouble{condition.IPFamilyImmutable, fmt.Sprintf(
			"Service %s cannot change its primary IP family from %s to %s: revert spec.service.ipFamilies, or delete the Service, which returns with other addresses",
			wanted.Name, present.Spec.IPFamilies[0], spec.IPFamilies[0]), true, refusedEvery})
		spec.IPFamilies, spec.IPFamilyPolicy = present.Spec.IPFamilies, present.Spec.IPFamilyPolicy
	}
	return s.apply(ctx, wanted)
}
