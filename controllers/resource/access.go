package resource

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// ServiceAccount returns that of the pods, unless the spec names another one. It has no permissions, and the pods no token of it.
func ServiceAccount(b *v1.MessageBroker) *corev1.ServiceAccount {
	a := &corev1.ServiceAccount{
		TypeMeta: typeMeta("v1", "ServiceAccount"), ObjectMeta: meta(b, accountName(b)), AutomountServiceAccountToken: new(false),
	}
	if s := b.Spec.ServiceAccount; s != nil {
		a.Annotations = maps.Clone(s.Annotations)
	}
	return a
}

// accountName returns the name in the spec or that of the broker, except for a broker called default: every
// namespace has a ServiceAccount of that name.
func accountName(b *v1.MessageBroker) string {
	if s := b.Spec.ServiceAccount; s != nil && s.Name != "" {
		return s.Name
	}
	if b.Name == "default" {
		return "default-broker"
	}
	return b.Name
}

// NetworkPolicy allows connections of clients to the listeners only, and of the broker only for backups and logins; LinksPolicy
// adds the links. The admin port is always open for the namespace of the operator; an empty one means that the operator runs outside of
// the cluster.
func NetworkPolicy(b *v1.MessageBroker, operator string) *networkingv1.NetworkPolicy {
	n := networkPolicy(b, b.Name, networkingv1.PolicyTypeIngress, networkingv1.PolicyTypeEgress)
	if restoring(b) {
		n.Spec.Egress = toStore(b.Spec.Restore.S3)
	}
	n.Spec.Egress = append(n.Spec.Egress, toLoginServers(b)...)
	if b.Spec.NetworkPolicy == nil {
		n.Spec.Ingress = []networkingv1.NetworkPolicyIngressRule{admitTo(listenersOf(b))}
		return n
	}
	var clients, admin []port
	for _, p := range listenersOf(b) {
		if p.number == PortAdmin {
			admin = append(admin, p)
		} else {
			clients = append(clients, p)
		}
	}
	admins := slices.Clone(b.Spec.NetworkPolicy.AdminFrom)
	if operator != "" {
		admins = append(admins, namespacePeer(operator))
	}
	if b.Spec.Backup != nil {
		admins = append(admins, networkingv1.NetworkPolicyPeer{PodSelector: &metav1.LabelSelector{MatchLabels: jobSelector(b.Name)}})
	}
	n.Spec.Ingress = []networkingv1.NetworkPolicyIngressRule{admitTo(clients, b.Spec.NetworkPolicy.From...)}
	if len(admins) > 0 { // a rule without peers admits all
		n.Spec.Ingress = append(n.Spec.Ingress, admitTo(admin, admins...))
	}
	return n
}

// networkPolicy returns a policy without rules for the pods of a broker.
func networkPolicy(b *v1.MessageBroker, name string, directions ...networkingv1.PolicyType) *networkingv1.NetworkPolicy {
	spec := networkingv1.NetworkPolicySpec{PodSelector: metav1.LabelSelector{MatchLabels: Selector(b.Name)}, PolicyTypes: directions}
	return &networkingv1.NetworkPolicy{TypeMeta: typeMeta("networking.k8s.io/v1", "NetworkPolicy"), ObjectMeta: meta(b, name), Spec: spec}
}

// MonitoringNamespace may reach the admin port by default. It is where kube-prometheus runs.
const MonitoringNamespace = "monitoring"

// DefaultNetworkPolicy returns the policy of a new broker without spec.networkPolicy. All clients may connect, and to
// the admin port the operator and monitoring, or all if a Service exposes it. With the API of EMQX there, so may the broker's namespace.
func DefaultNetworkPolicy(b *v1.MessageBroker, operator string) *networkingv1.NetworkPolicy {
	b = b.DeepCopy()
	b.Spec.NetworkPolicy = &v1.NetworkPolicy{AdminFrom: []networkingv1.NetworkPolicyPeer{namespacePeer(MonitoringNamespace)}}
	if ServesEMQX(b) {
		b.Spec.NetworkPolicy.AdminFrom = append(b.Spec.NetworkPolicy.AdminFrom, namespacePeer(b.Namespace))
	}
	n := NetworkPolicy(b, operator)
	if ExposesAdmin(b) {
		n.Spec.Ingress[slices.IndexFunc(n.Spec.Ingress, hasAdminPort)].From = nil
	}
	return n
}

// ExposesAdmin reports whether the spec asks for a Service that exposes the admin port outside of the cluster.
func ExposesAdmin(b *v1.MessageBroker) bool {
	if s := b.Spec.AdminService; s != nil && leavesCluster(s.Type) {
		return true
	}
	const isBalancer = false
	return slices.Contains(Exposed(b, isBalancer), "https")
}

// SharesAdminRule reports whether a policy has one rule for clients and the admin port, as in version 0.1.0.
func SharesAdminRule(n *networkingv1.NetworkPolicy) bool {
	rules := n.Spec.Ingress
	return len(rules) == 1 && len(rules[0].From) == 0 && hasAdminPort(rules[0])
}

// OpensAdminPort reports whether a policy allows all peers to connect to the admin port.
func OpensAdminPort(n *networkingv1.NetworkPolicy) bool {
	return slices.ContainsFunc(n.Spec.Ingress, func(r networkingv1.NetworkPolicyIngressRule) bool { return len(r.From) == 0 && hasAdminPort(r) })
}

func hasAdminPort(r networkingv1.NetworkPolicyIngressRule) bool {
	return slices.ContainsFunc(r.Ports, func(p networkingv1.NetworkPolicyPort) bool { return p.Port != nil && p.Port.IntVal == PortAdmin })
}

func namespacePeer(name string) networkingv1.NetworkPolicyPeer {
	return networkingv1.NetworkPolicyPeer{NamespaceSelector: &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelMetadataName: name}}}
}

// admitTo returns a rule that allows peers to connect to ports; without peers, it allows all.
func admitTo(ports []port, from ...networkingv1.NetworkPolicyPeer) networkingv1.NetworkPolicyIngressRule {
	rule := networkingv1.NetworkPolicyIngressRule{From: from}
	for _, p := range ports {
		rule.Ports = append(rule.Ports, networkingv1.NetworkPolicyPort{Protocol: new(corev1.ProtocolTCP), Port: new(intstr.FromInt32(p.number))})
	}
	return rule
}

// PodDisruptionBudget allows the eviction of one pod at a time: a node can be drained, and two of them not at once.
func PodDisruptionBudget(b *v1.MessageBroker) *policyv1.PodDisruptionBudget {
	p := &policyv1.PodDisruptionBudget{TypeMeta: typeMeta("policy/v1", "PodDisruptionBudget"), ObjectMeta: meta(b, b.Name)}
	p.Spec.MaxUnavailable = new(intstr.FromInt32(1))
	p.Spec.Selector = &metav1.LabelSelector{MatchLabels: Selector(b.Name)}
	p.Spec.UnhealthyPodEvictionPolicy = new(policyv1.AlwaysAllow)
	if b.WantedReplicas() > 1 { // a pod that is not ready may be one that the quorum waits for
		p.Spec.UnhealthyPodEvictionPolicy = new(policyv1.IfHealthyBudget)
	}
	return p
}
