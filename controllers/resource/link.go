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
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/privatenet"
)

// LinkURLs are the URLs of a broker's links and rules, by the users as whom those act.
type LinkURLs struct {
	Administrators, Tenants []string
}

// LinksPolicy returns the NetworkPolicy that lets the pods of a broker reach the URLs of its links: their ports, in the allowed networks
// if there are any. For tenants it opens a private network only if that is allowed itself. It has no rules if no link may leave the pod.
//
// A policy applies to the pod and the port behind a Service, which the URL does not tell. So a URL that names a Service opens all TCP
// ports of that Service's namespace. The broker itself still checks the Service's address against the allowed networks.
func LinksPolicy(b *v1.MessageBroker, allowedNetworks []string, urls LinkURLs) *networkingv1.NetworkPolicy {
	n := networkPolicy(b, b.Name+"-links", networkingv1.PolicyTypeEgress)
	var allowed []netip.Prefix
	for _, text := range allowedNetworks {
		if network, err := object.ParseNetwork(text); err == nil { // Config has refused others
			allowed = append(allowed, network)
		}
	}
	namespaces := make(map[string]bool)
	if ports := portsToOpen(b, urls.Administrators, namespaces, func(string) bool { return true }); len(ports) > 0 {
		n.Spec.Egress = append(n.Spec.Egress, networkingv1.NetworkPolicyEgressRule{Ports: tcpPorts(ports...), To: blocksOf(allowed)})
	}
	if ports := portsToOpen(b, urls.Tenants, namespaces, func(host string) bool { return tenantsMayReach(host, allowed) }); len(ports) > 0 {
		n.Spec.Egress = append(n.Spec.Egress, networkingv1.NetworkPolicyEgressRule{Ports: tcpPorts(ports...), To: blocksOfTenants(allowed)})
	}
	if len(n.Spec.Egress) == 0 {
		return n
	}
	n.Spec.Egress = slices.Insert(n.Spec.Egress, 0, toDNS())
	if len(namespaces) > 0 {
		inside := networkingv1.NetworkPolicyEgressRule{Ports: []networkingv1.NetworkPolicyPort{{Protocol: new(corev1.ProtocolTCP)}}}
		for _, namespace := range slices.Sorted(maps.Keys(namespaces)) {
			inside.To = append(inside.To, namespacePeer(namespace))
		}
		n.Spec.Egress = append(n.Spec.Egress, inside)
	}
	return n
}

// portsToOpen returns the sorted ports of the URLs whose hosts may be reached outside of the pod. It adds the namespaces of their Services.
func portsToOpen(b *v1.MessageBroker, urls []string, namespaces map[string]bool, mayReach func(host string) bool) []int32 {
	ports := make(map[int32]bool)
	for _, text := range urls {
		u, err := url.Parse(text)
		if err != nil {
			continue // the broker stores no such URL
		}
		host := strings.ToLower(u.Hostname())
		if address, err := netip.ParseAddr(host); host == "localhost" || err == nil && address.IsLoopback() || !mayReach(host) {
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
	return slices.Sorted(maps.Keys(ports))
}

// tenantsMayReach reports whether the broker may let a tenant's link connect to a host. A Service has a private address.
func tenantsMayReach(host string, allowed []netip.Prefix) bool {
	if address, err := netip.ParseAddr(host); err == nil {
		address = address.Unmap()
		return !privatenet.Contains(address) || slices.ContainsFunc(allowed, func(n netip.Prefix) bool { return privatenet.Covers(n) && n.Contains(address) })
	}
	return serviceNamespace(host, metav1.NamespaceDefault) == "" || slices.ContainsFunc(allowed, privatenet.Covers)
}

func blocksOf(networks []netip.Prefix) (peers []networkingv1.NetworkPolicyPeer) {
	for _, network := range networks {
		peers = append(peers, networkingv1.NetworkPolicyPeer{IPBlock: &networkingv1.IPBlock{CIDR: network.String()}})
	}
	return peers
}

// blocksOfTenants returns the allowed networks, or else all addresses, without the private networks that they merely include.
func blocksOfTenants(allowed []netip.Prefix) []networkingv1.NetworkPolicyPeer {
	if len(allowed) == 0 {
		allowed = []netip.Prefix{netip.PrefixFrom(netip.IPv4Unspecified(), 0), netip.PrefixFrom(netip.IPv6Unspecified(), 0)}
	}
	peers := blocksOf(allowed)
	for i, network := range allowed {
		for _, private := range privatenet.Within(network) {
			peers[i].IPBlock.Except = append(peers[i].IPBlock.Except, private.String())
		}
	}
	return peers
}

// ServicesIn returns the Services that URLs name, as the pods of a broker resolve them.
func ServicesIn(b *v1.MessageBroker, urls []string) (services []types.NamespacedName) {
	for _, text := range urls {
		u, err := url.Parse(text)
		if err != nil {
			continue
		}
		host := strings.ToLower(u.Hostname())
		name, _, _ := strings.Cut(host, ".")
		if namespace := serviceNamespace(host, b.Namespace); namespace != "" && len(validation.IsDNS1123Label(name)) == 0 {
			services = append(services, types.NamespacedName{Namespace: namespace, Name: name})
		}
	}
	return services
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
