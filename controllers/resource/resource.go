// Package resource builds the Kubernetes objects of a broker: pure functions of the MessageBroker and of generated
// data such as certificates. None of them calls an API; the golden files in testdata show the results.
package resource

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// Labels of all objects of a broker.
const (
	LabelName      = "app.kubernetes.io/name"
	LabelInstance  = "app.kubernetes.io/instance"
	LabelManagedBy = "app.kubernetes.io/managed-by"

	ManagedBy = "turnstone-operator"
	appName   = "turnstone"
)

// The names of a broker's objects; the Service, the StatefulSet, the ConfigMap and the rest have its own.
func AdminSecret(broker string) string       { return broker + "-admin" }
func DefaultUserSecret(broker string) string { return broker + "-default-user" }
func AuthoritySecret(broker string) string   { return broker + "-ca" }
func ServerSecret(broker string) string      { return broker + "-tls" }
func NodesService(broker string) string      { return broker + "-nodes" }
func IssuedSecret(broker string) string      { return broker + "-issued" }
func RouteName(broker string) string         { return broker + "-ws" }
func ManagementName(broker string) string    { return broker + "-management" }
func AdminServiceName(broker string) string  { return broker + "-admin" }
func ExternalName(broker string) string      { return broker + "-external" }

// Host returns the DNS name of a broker's Service inside the cluster.
func Host(broker types.NamespacedName) string {
	return fmt.Sprintf("%s.%s.svc", broker.Name, broker.Namespace)
}

// Labels of a broker's objects.
func Labels(broker string) map[string]string {
	l := Selector(broker)
	l[LabelManagedBy] = ManagedBy
	return l
}

// Selector returns the labels that select a broker's pods.
func Selector(broker string) map[string]string {
	return map[string]string{LabelName: appName, LabelInstance: broker}
}

func meta(b *v1.MessageBroker, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: b.Namespace, Name: name, Labels: Labels(b.Name)}
}

// Endpoints returns the URLs of a broker's Service; those of missing listeners are empty.
func Endpoints(b *v1.MessageBroker) *v1.Endpoints {
	host := Host(types.NamespacedName{Namespace: b.Namespace, Name: b.Name})
	urls := map[string]string{}
	for _, p := range portsOf(b) {
		urls[p.name] = p.url(b, host)
	}
	return &v1.Endpoints{
		MQTT: urls["mqtt"], MQTTS: urls["mqtts"], AMQP: urls["amqp"], AMQPS: urls["amqps"], Admin: urls["https"], WS: urls["ws"], WSS: urls["wss"],
		STOMP: urls["stomp"], STOMPS: urls["stomps"], STOMPWS: urls["stompws"], STOMPWSS: urls["stompwss"],
		OpenWire: urls["openwire"], OpenWires: urls["openwires"],
	}
}

// Exposed returns the ports that a separate Service exposes outside. There is none for a broker inside of the cluster. A broker whose
// own Service is a load balancer, as version 0.1.0 made it, has none either if the spec asks for every port: it keeps its address.
func Exposed(b *v1.MessageBroker, isBalancer bool) (names []string) {
	c := b.Spec.Service
	isUnnamed := func(p port) bool { return !slices.Contains(c.Ports, p.name) }
	switch {
	case isBalancer && c.Type == corev1.ServiceTypeLoadBalancer && !slices.ContainsFunc(portsOf(b), isUnnamed):
		return nil
	case len(c.Ports) > 0 || !leavesCluster(c.Type):
		return c.Ports
	}
	for _, p := range portsOf(b) {
		if p.is(withTLS) && p.number != PortAdmin || c.NodePorts != nil && p.node(c.NodePorts) != 0 {
			names = append(names, p.name)
		}
	}
	return names
}

// Withheld returns the new ports that a broker's own load balancer must not get, because the spec names all its present ports and not
// these. Replacing the balancer for them would lose its address.
func Withheld(b *v1.MessageBroker, own *corev1.Service) (names []string) {
	c := b.Spec.Service
	if own == nil || own.Spec.Type != corev1.ServiceTypeLoadBalancer || c.Type != corev1.ServiceTypeLoadBalancer {
		return nil
	}
	for _, p := range portsOf(b) {
		switch {
		case slices.Contains(c.Ports, p.name):
		case slices.ContainsFunc(own.Spec.Ports, func(has corev1.ServicePort) bool { return has.Name == p.name }):
			return nil
		default:
			names = append(names, p.name)
		}
	}
	return names
}

func leavesCluster(t corev1.ServiceType) bool {
	return t == corev1.ServiceTypeNodePort || t == corev1.ServiceTypeLoadBalancer
}

// External returns the URLs at which a broker is reached from outside: those of its load balancer's addresses, and
// of its Ingresses. Names are the ports of the load balancer; none is all.
func External(b *v1.MessageBroker, names []string, addresses []corev1.LoadBalancerIngress) (urls []string) {
	w := b.Spec.WebSocket
	for _, a := range addresses {
		host := cmp.Or(a.Hostname, a.IP)
		for _, p := range portsOf(b) {
			if len(names) == 0 || slices.Contains(names, p.name) {
				urls = append(urls, p.url(b, host))
			}
		}
	}
	if m := b.Spec.Management; m != nil && m.Ingress != nil {
		urls = append(urls, "https://"+m.Ingress.Host+"/") // without a Secret, the controller has a certificate of its own
	}
	if w == nil || w.Ingress == nil || w.Ingress.Host == "" {
		return urls
	}
	scheme := "ws"
	if w.Ingress.TLSSecretRef != nil {
		scheme = "wss"
	}
	return append(urls, scheme+"://"+w.Ingress.Host+webSocketPath(b))
}

// ClientService returns the Service for clients in the cluster. Exposed are the ports that another Service exposes
// outside; without them this one does.
func ClientService(b *v1.MessageBroker, exposed []string) *corev1.Service {
	s := service(b, b.Name)
	s.Spec.Type = corev1.ServiceTypeClusterIP
	if len(exposed) == 0 && b.Spec.Service.Type != corev1.ServiceTypeNodePort { // node ports are always in the external Service
		expose(s, b)
	}
	for i, p := range s.Spec.Ports { // a Gateway may refuse a backend whose protocol it does not know, and Contour refuses tcp
		if slices.ContainsFunc(b.Spec.Routes, func(r v1.ListenerRoute) bool { return r.Listener == p.Name }) {
			s.Spec.Ports[i].AppProtocol = nil
		}
	}
	addServiceBusPort(s, b)
	describeService(s, b.Spec.Service.Labels, b.Spec.Service.TrafficDistribution)
	return s
}

// ExternalService exposes some ports outside.
func ExternalService(b *v1.MessageBroker, exposed []string) *corev1.Service {
	s := service(b, ExternalName(b.Name))
	expose(s, b)
	s.Spec.Ports = slices.DeleteFunc(s.Spec.Ports, func(p corev1.ServicePort) bool { return !slices.Contains(exposed, p.Name) })
	addServiceBusPort(s, b)
	describeService(s, b.Spec.Service.Labels, b.Spec.Service.TrafficDistribution)
	return s
}

// AdminService returns the Service that has the admin API alone.
func AdminService(b *v1.MessageBroker) *corev1.Service {
	s := service(b, AdminServiceName(b.Name))
	s.Spec.Ports = slices.DeleteFunc(s.Spec.Ports, func(p corev1.ServicePort) bool { return p.Port != PortAdmin })
	if c := b.Spec.AdminService; c != nil {
		s.Annotations, s.Spec.Type, s.Spec.LoadBalancerSourceRanges = maps.Clone(c.Annotations), c.Type, c.LoadBalancerSourceRanges
		describeService(s, c.Labels, c.TrafficDistribution)
	}
	return s
}

// describeService gives a Service the labels and the traffic distribution of the spec. The schema refuses the operator's own labels.
func describeService(s *corev1.Service, labels map[string]string, distribution *string) {
	maps.Copy(s.Labels, labels)
	s.Spec.TrafficDistribution = distribution
}

// expose applies spec.service to a Service.
func expose(s *corev1.Service, b *v1.MessageBroker) {
	c := b.Spec.Service
	s.Annotations = maps.Clone(c.Annotations)
	s.Spec.Type = c.Type
	s.Spec.LoadBalancerClass = c.LoadBalancerClass
	s.Spec.LoadBalancerSourceRanges = c.LoadBalancerSourceRanges
	s.Spec.ExternalTrafficPolicy = c.ExternalTrafficPolicy
	if c.NodePorts != nil {
		for i, p := range portsOf(b) {
			s.Spec.Ports[i].NodePort = p.node(c.NodePorts)
		}
	}
}

// HeadlessService gives each pod a name of its own, also while it is not ready. It declares the peer port, since a service
// mesh routes only declared ports. The target is a number: while pods get their peer listener, some have no port of that name.
func HeadlessService(b *v1.MessageBroker) *corev1.Service {
	s := service(b, NodesService(b.Name))
	s.Spec.ClusterIP = corev1.ClusterIPNone
	s.Spec.PublishNotReadyAddresses = true
	if isMember(b) {
		s.Spec.Ports = append(s.Spec.Ports, servicePort("peer", PortPeer, intstr.FromInt32(PortPeer)))
	}
	return s
}

func service(b *v1.MessageBroker, name string) *corev1.Service {
	s := &corev1.Service{TypeMeta: typeMeta("v1", "Service"), ObjectMeta: meta(b, name)}
	s.Spec.Selector = Selector(b.Name)
	s.Spec.IPFamilies, s.Spec.IPFamilyPolicy = b.Spec.Service.IPFamilies, b.Spec.Service.IPFamilyPolicy
	for _, p := range portsOf(b) {
		s.Spec.Ports = append(s.Spec.Ports, servicePort(p.name, p.number, intstr.FromString(p.name)))
	}
	return s
}

// servicePort returns a TCP port of a Service, with the application protocol of its number.
func servicePort(name string, number int32, target intstr.IntOrString) corev1.ServicePort {
	return corev1.ServicePort{Name: name, Port: number, TargetPort: target, Protocol: corev1.ProtocolTCP, AppProtocol: new(appProtocol(number))}
}

func typeMeta(apiVersion, kind string) metav1.TypeMeta {
	return metav1.TypeMeta{APIVersion: apiVersion, Kind: kind}
}

// SelectorText returns a label selector as kubectl writes it.
func SelectorText(broker string) string {
	return strings.Join([]string{LabelInstance + "=" + broker, LabelName + "=" + appName}, ",")
}
