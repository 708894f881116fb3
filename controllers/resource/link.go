package resource

import (
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/turnstone-mq/turnstone/api/v1alpha1"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// LinksPolicy returns the NetworkPolicy that lets the pods of a broker reach the URLs of its links: their ports, in the allowed networks
// if there are any. It has no rules if no link leaves the pod.
//
// A policy applies to the pod and the port behind a Service, which the URL does not tell. So a URL that names a Service opens all TCP
// ports of that Service's namespace. The broker itself still checks the Service's address against the allowed networks.
func LinksPolicy(b *v1alpha1.MessageBroker, allowedNetworks, urls []string) *networkingv1.NetworkPolicy {
	n := &networkingv1.NetworkPolicy{TypeMeta: typeMeta("networking.k8s.io/v1", "NetworkPolicy"), ObjectMeta: meta(b, b.Name+"-links")}
	n.Spec.PodSelector = metav1.LabelSelector{MatchLabels: Selector(b.Name)}
	n.Spec.PolicyTypes = []networkingv1.PolicyType{networkingv1.PolicyTypeEgress}
	ports, namespaces := make(map[int32]bool), make(map[string]bool)
	for _, text := range urls {
		u, err := url.Parse(text)
		if err != nil {
			continue // the broker stores no such URL
		}
		host := strings.ToLower(u.Hostname())
		if address, err := netip.ParseAddr(host); host == "localhost" || err == nil && address.IsLoopback() {
			continue
		}
		if namespace := serviceNamespace(host, b.Namespace); namespace != "" {
			namespaces[namespace] = true
		}
		// Also for the name of a Service, which may stand for an address outside of the cluster.
		if port, err := strconv.ParseUint(object.LinkPort(u), 10, 16); err == nil && port > 0 {
			ports[int32(port)] = true
		}
	}
	if len(ports) == 0 {
		return n
	}
	outside := networkingv1.NetworkPolicyEgressRule{Ports: tcpPorts(slices.Sorted(maps.Keys(ports))...)}
	for _, text := range allowedNetworks {
		if network, err := object.ParseNetwork(text); err == nil { // Config has refused others
			outside.To = append(outside.To, networkingv1.NetworkPolicyPeer{IPBlock: &networkingv1.IPBlock{CIDR: network.String()}})
		}
	}
	n.Spec.Egress = []networkingv1.NetworkPolicyEgressRule{toDNS(), outside}
	if len(namespaces) > 0 {
		inside := networkingv1.NetworkPolicyEgressRule{Ports: []networkingv1.NetworkPolicyPort{{Protocol: new(corev1.ProtocolTCP)}}}
		for _, namespace := range slices.Sorted(maps.Keys(namespaces)) {
			inside.To = append(inside.To, namespacePeer(namespace))
		}
		n.Spec.Egress = append(n.Spec.Egress, inside)
	}
	return n
}

// serviceNamespace returns the namespace of a host of the form NAME or NAME.NAMESPACE.svc[.DOMAIN]; empty for other hosts.
func serviceNamespace(host, own string) string {
	labels := strings.Split(host, ".")
	if len(labels) == 1 && !strings.Contains(host, ":") {
		return own
	}
	if i := slices.Index(labels, "svc"); i >= 2 && len(validation.IsDNS1123Label(labels[i-1])) == 0 {
		return labels[i-1]
	}
	return ""
}
