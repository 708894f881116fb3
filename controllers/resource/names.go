package resource

import (
	"net/url"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// DefaultClusterDomain ends the full names of Services in most clusters. Many clusters with another domain resolve it too.
const DefaultClusterDomain = "cluster.local"

// Reach is what the names of a broker depend on, beside its spec.
type Reach struct {
	// ClusterDomain ends the full names of Services; empty is DefaultClusterDomain.
	ClusterDomain string
	// External are the URLs that the function External returned.
	External []string
}

// ServerNames returns the names and IP addresses for which a certificate of the broker's own authority must be valid.
func ServerNames(b *v1.MessageBroker, r Reach) []string {
	names := append(r.names(b), b.Name, "localhost", "127.0.0.1", "::1")
	if b.Spec.AdminService != nil {
		names = append(names, AdminServiceName(b.Name))
	}
	if hasFleets(b) {
		names = append(names, DeviceServiceName(b.Name))
	}
	if t := b.Spec.TLS; t != nil {
		names = append(names, t.DNSNames...)
	}
	return unique(names)
}

// issuedNames returns the names and IP addresses in the request for a certificate of cert-manager.
func issuedNames(b *v1.MessageBroker, r Reach) []string {
	if names := b.Spec.TLS.DNSNames; len(names) > 0 {
		return unique(slices.Concat(names, fleetNames(b)))
	}
	return unique(r.names(b))
}

// BoundNames returns the names in the bindings of a broker.
func BoundNames(b *v1.MessageBroker) []string {
	return append([]string{Host(types.NamespacedName{Namespace: b.Namespace, Name: b.Name})}, podHosts(b)...)
}

// names returns every name at which a client meets the broker's certificate, the name of the Service first. They are the
// same for any number of pods, so scaling does not wait for a certificate.
func (r Reach) names(b *v1.MessageBroker) []string {
	names := append(r.inCluster(b, b.Name), b.Name+"."+b.Namespace)
	names = append(names, r.inCluster(b, "*."+NodesService(b.Name))...)
	if admin := AdminServiceName(b.Name); b.Spec.AdminService != nil {
		names = append(append(names, r.inCluster(b, admin)...), admin+"."+b.Namespace)
	}
	if devices := DeviceServiceName(b.Name); hasFleets(b) {
		names = slices.Concat(names, r.inCluster(b, devices), []string{devices + "." + b.Namespace}, fleetNames(b))
	}
	for _, route := range b.Spec.Routes {
		names = append(names, route.Hostnames...)
	}
	for _, text := range r.External {
		// The URL of an Ingress has no port, and the Ingress shows a certificate of its own.
		if u, err := url.Parse(text); err == nil && u.Port() != "" && u.Hostname() != "" {
			names = append(names, u.Hostname())
		}
	}
	return names
}

// inCluster returns the name of a Service with and without the cluster's domain.
func (r Reach) inCluster(b *v1.MessageBroker, service string) []string {
	host := Host(types.NamespacedName{Namespace: b.Namespace, Name: service})
	names := []string{host, host + "." + DefaultClusterDomain}
	if r.ClusterDomain != "" {
		names = append(names, host+"."+r.ClusterDomain)
	}
	return names
}

func unique(names []string) (out []string) {
	for _, n := range names {
		if !slices.Contains(out, n) {
			out = append(out, n)
		}
	}
	return out
}
