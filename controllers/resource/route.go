package resource

import (
	"cmp"
	"maps"
	"slices"

	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// Ingress routes HTTP to the WebSocket listener.
func Ingress(b *v1.MessageBroker, i v1.Ingress) *networkingv1.Ingress {
	return ingress(meta(b, RouteName(b.Name)), i, webSocketPath(b), b.Name, "ws")
}

// ManagementIngress routes HTTP to the admin listener, which serves the web page. Its backend is the Service of the
// admin API if there is one, since some controllers read their settings from the annotations of the Service.
func ManagementIngress(b *v1.MessageBroker, i v1.Ingress) *networkingv1.Ingress {
	service := b.Name
	if b.Spec.AdminService != nil {
		service = AdminServiceName(b.Name)
	}
	i.Annotations = labels.Merge(httpsBackend(service), i.Annotations)
	return ingress(meta(b, ManagementName(b.Name)), i, "/", service, AdminListener)
}

// httpsBackend returns the annotations that make common controllers use HTTPS and WebSocket with a Service: the Ingress
// API has no field for that. Traefik goes by the name of the port.
func httpsBackend(service string) map[string]string {
	return map[string]string{
		"nginx.ingress.kubernetes.io/backend-protocol":   "HTTPS",
		"nginx.org/ssl-services":                         service,
		"nginx.org/websocket-services":                   service,
		"haproxy.org/server-ssl":                         "true",
		"alb.ingress.kubernetes.io/backend-protocol":     "HTTPS",
		"alb.ingress.kubernetes.io/healthcheck-protocol": "HTTPS",
	}
}

// ingress routes the paths with a prefix to a named port of a Service.
func ingress(m metav1.ObjectMeta, i v1.Ingress, prefix, service, port string) *networkingv1.Ingress {
	o := &networkingv1.Ingress{TypeMeta: typeMeta("networking.k8s.io/v1", "Ingress"), ObjectMeta: m}
	o.Annotations = maps.Clone(i.Annotations)
	o.Spec.IngressClassName = i.ClassName
	path := networkingv1.HTTPIngressPath{Path: prefix, PathType: new(networkingv1.PathTypePrefix)}
	path.Backend.Service = &networkingv1.IngressServiceBackend{Name: service, Port: networkingv1.ServiceBackendPort{Name: port}}
	rule := networkingv1.IngressRule{Host: i.Host}
	rule.HTTP = &networkingv1.HTTPIngressRuleValue{Paths: []networkingv1.HTTPIngressPath{path}}
	o.Spec.Rules = []networkingv1.IngressRule{rule}
	if i.TLSSecretRef != nil {
		o.Spec.TLS = []networkingv1.IngressTLS{{Hosts: []string{i.Host}, SecretName: i.TLSSecretRef.Name}}
	}
	return o
}

// HTTPRoute routes HTTP from a Gateway to the WebSocket listener. It is unstructured: the cluster may not have the Gateway API.
func HTTPRoute(b *v1.MessageBroker, g v1.Gateway) *unstructured.Unstructured {
	u := Foreign(b, HTTPRouteKind, RouteName(b.Name))
	match := map[string]any{"path": map[string]any{"type": "PathPrefix", "value": webSocketPath(b)}}
	rule := map[string]any{"matches": []any{match}, "backendRefs": []any{backend(b.Name, PortWS)}}
	u.Object["spec"] = routeSpec(g.ParentRefs, g.Hostnames, rule)
	return u
}

// ListenerRouteName returns the name of the route to a listener.
func ListenerRouteName(broker, listener string) string { return broker + "-" + listener }

// ListenerRouteKind returns the kind of a route to a listener: one that reads the name in the TLS handshake, or one
// with a port of its own.
func ListenerRouteKind(r v1.ListenerRoute) schema.GroupVersionKind {
	if len(r.Hostnames) > 0 {
		return TLSRouteKind
	}
	return TCPRouteKind
}

// ListenerRoute routes from Gateways to one of RoutableListeners. The kind is ListenerRouteKind, in the version
// that the cluster has.
func ListenerRoute(b *v1.MessageBroker, r v1.ListenerRoute, kind schema.GroupVersionKind) *unstructured.Unstructured {
	u := Foreign(b, kind, ListenerRouteName(b.Name, r.Listener))
	to := backend(DeviceServiceName(b.Name), PortDevices)
	if i := slices.IndexFunc(ports, func(p port) bool { return p.name == r.Listener }); i >= 0 {
		to = backend(b.Name, ports[i].number)
	}
	u.Object["spec"] = routeSpec(r.ParentRefs, r.Hostnames, map[string]any{"backendRefs": []any{to}})
	return u
}

func backend(service string, port int32) map[string]any {
	return map[string]any{"group": "", "kind": "Service", "name": service, "port": int64(port)}
}

func routeSpec(gateways []v1.GatewayReference, hostnames []string, rule map[string]any) map[string]any {
	var parents []any
	for _, p := range gateways {
		parent := map[string]any{"group": gatewayGroup, "kind": "Gateway", "name": p.Name}
		if p.Namespace != "" {
			parent["namespace"] = p.Namespace
		}
		if p.SectionName != "" {
			parent["sectionName"] = p.SectionName
		}
		parents = append(parents, parent)
	}
	spec := map[string]any{"parentRefs": parents, "rules": []any{rule}}
	if len(hostnames) > 0 {
		spec["hostnames"] = list(hostnames)
	}
	return spec
}

func webSocketPath(b *v1.MessageBroker) string {
	return cmp.Or(b.Spec.WebSocket.Path, "/")
}
