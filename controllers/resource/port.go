package resource

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// Ports of a broker.
const (
	PortMQTT      = 1883
	PortMQTTS     = 8883
	PortAMQP      = 5672
	PortAMQPS     = 5671
	PortAdmin     = 15671
	PortWS        = 8083
	PortWSS       = 8084
	PortSTOMP     = 61613
	PortSTOMPS    = 61614
	PortSTOMPWS   = 15674
	PortSTOMPWSS  = 15673
	PortOpenWire  = 61616
	PortOpenWires = 61617
)

// port is a listener, with the port of the Services and of the container for it.
type port struct {
	name   string // the scheme of the listener
	number int32
	traits trait
	scheme string   // in the URLs of clients, if that is not the name
	needs  *feature // nil for a port that every broker can have
	node   func(*v1.NodePorts) int32
}

// A trait is a set of facts about the clients of a port.
type trait uint8

const (
	withTLS    trait = 1 << iota
	overHTTP         // so an Ingress or HTTPRoute leads to the port, and spec.routes does not
	loginInURL       // clients read a user and a password from their URL
)

// A feature is a part of the spec that adds ports.
type feature struct {
	field string
	isOn  func(*v1.MessageBrokerSpec) bool
}

var (
	webSocket = &feature{"spec.webSocket", func(s *v1.MessageBrokerSpec) bool { return s.WebSocket != nil }}
	stomp     = &feature{"spec.stomp", func(s *v1.MessageBrokerSpec) bool { return stompOf(s) != nil }}
	webSTOMP  = &feature{"spec.stomp.webSocket", func(s *v1.MessageBrokerSpec) bool { return stompOf(s) != nil && stompOf(s).WebSocket }}
	openWire  = &feature{"spec.openWire", func(s *v1.MessageBrokerSpec) bool { return s.OpenWire != nil || s.ActiveMQ != nil }}
)

// ports has the order of a pod's ports and listeners. Another order would restart the pods.
var ports = []port{
	{"mqtt", PortMQTT, loginInURL, "", nil, func(n *v1.NodePorts) int32 { return n.MQTT }},
	{"mqtts", PortMQTTS, loginInURL | withTLS, "", nil, func(n *v1.NodePorts) int32 { return n.MQTTS }},
	{"amqp", PortAMQP, loginInURL, "", nil, func(n *v1.NodePorts) int32 { return n.AMQP }},
	{"amqps", PortAMQPS, loginInURL | withTLS, "", nil, func(n *v1.NodePorts) int32 { return n.AMQPS }},
	{"https", PortAdmin, overHTTP | withTLS, "", nil, func(n *v1.NodePorts) int32 { return n.Admin }},
	{"ws", PortWS, overHTTP, "", webSocket, func(n *v1.NodePorts) int32 { return n.WS }},
	{"wss", PortWSS, overHTTP | withTLS, "", webSocket, func(n *v1.NodePorts) int32 { return n.WSS }},
	{"stomp", PortSTOMP, loginInURL, "", stomp, func(n *v1.NodePorts) int32 { return n.STOMP }},
	{"stomps", PortSTOMPS, loginInURL | withTLS, "", stomp, func(n *v1.NodePorts) int32 { return n.STOMPS }},
	{"stompws", PortSTOMPWS, overHTTP, "ws", webSTOMP, func(n *v1.NodePorts) int32 { return n.STOMPWS }},
	{"stompwss", PortSTOMPWSS, overHTTP | withTLS, "wss", webSTOMP, func(n *v1.NodePorts) int32 { return n.STOMPWSS }},
	{"openwire", PortOpenWire, 0, "tcp", openWire, func(n *v1.NodePorts) int32 { return n.OpenWire }},
	{"openwires", PortOpenWires, withTLS, "ssl", openWire, func(n *v1.NodePorts) int32 { return n.OpenWires }},
}

func (p port) is(t trait) bool { return p.traits&t == t }

// isOffered reports whether spec.listeners may select the port.
func (p port) isOffered(b *v1.MessageBroker) bool {
	return p.needs == nil || p.needs.isOn(&b.Spec)
}

// url returns the URL of the port at a host, without a login.
func (p port) url(b *v1.MessageBroker, host string) string {
	text := cmp.Or(p.scheme, p.name) + "://" + net.JoinHostPort(host, strconv.Itoa(int(p.number)))
	if p.needs == webSocket {
		text += b.Spec.WebSocket.Path
	}
	return text
}

// urlKey returns the key of a credential Secret that has clientURL.
func (p port) urlKey() string { return p.name + "_url" }

// clientPaths are the paths of the URLs by which clients connect: the virtual host "/" for AMQP.
var clientPaths = map[int32]string{PortAMQP: "/%2F", PortAMQPS: "/%2F"}

// clientURL returns the URL by which a user connects to the port at a host.
func (p port) clientURL(b *v1.MessageBroker, host string, login *url.Userinfo) string {
	if p.is(loginInURL) {
		return fmt.Sprintf("%s://%s@%s:%d%s", cmp.Or(p.scheme, p.name), login, host, p.number, clientPaths[p.number])
	}
	return p.url(b, host)
}

// appProtocol returns what proxies may assume about a port. The broker's protocols are opaque, also with TLS: a mesh must neither
// guess them nor route them by the server name. Meshes pass https through, and Ingress controllers need it to use TLS.
func appProtocol(number int32) string {
	switch i := slices.IndexFunc(ports, func(p port) bool { return p.number == number }); {
	case i < 0 || !ports[i].is(overHTTP):
		return "tcp"
	case ports[i].is(withTLS):
		return "https"
	}
	return "kubernetes.io/ws"
}

// portsOf returns the ports of a broker. The admin API's port, which probes and the operator need, is always among them.
func portsOf(b *v1.MessageBroker) []port {
	return slices.DeleteFunc(slices.Clone(ports), func(p port) bool {
		isSelected := len(b.Spec.Listeners) == 0 || p.number == PortAdmin || slices.Contains(b.Spec.Listeners, p.name)
		return !isSelected || !p.isOffered(b)
	})
}

// hasPort reports whether a broker has a port.
func hasPort(b *v1.MessageBroker, number int32) bool {
	return slices.ContainsFunc(portsOf(b), func(p port) bool { return p.number == number })
}

// listenerNames returns the names of the ports that match, of any broker, and the name of the fleets' listener.
func listenerNames(match func(port) bool) (names []string) {
	for _, p := range ports {
		if match(p) {
			names = append(names, p.name)
		}
	}
	return append(names, devicePort.name)
}

// RoutableListeners returns the listeners that spec.routes can name.
func RoutableListeners() []string { return listenerNames(func(p port) bool { return !p.is(overHTTP) }) }

// checkListener returns an error if a field names a listener that the broker does not have.
func checkListener(b *v1.MessageBroker, field, name string) error {
	isNamed := func(p port) bool { return p.name == name }
	switch i := slices.IndexFunc(ports, isNamed); {
	case slices.ContainsFunc(listenersOf(b), isNamed):
		return nil
	case len(b.Spec.Listeners) == 0 && (i < 0 || ports[i].needs == webSocket):
		return nil // brokers that run may name ws and wss in vain
	case i >= 0 && !ports[i].isOffered(b):
		return fmt.Errorf("%s: %s needs %s", field, name, ports[i].needs.field)
	}
	return fmt.Errorf("%s: %s is not among spec.listeners", field, name)
}

// checkListeners returns an error if other parts of the spec need a listener that the broker does not have, or the reverse.
func checkListeners(b *v1.MessageBroker) (err error) {
	for _, name := range b.Spec.Listeners {
		err = cmp.Or(err, checkListener(b, "listeners", name))
	}
	if t := b.Spec.TLS; t != nil {
		for _, l := range t.Listeners {
			err = cmp.Or(err, checkListener(b, "tls.listeners", l.Listener))
		}
	}
	for _, name := range b.Spec.Service.Ports {
		err = cmp.Or(err, checkListener(b, "service.ports", name))
	}
	for _, r := range b.Spec.Routes {
		err = cmp.Or(err, checkListener(b, "routes", r.Listener))
	}
	switch w := b.Spec.WebSocket; {
	case err != nil:
		return err
	case w != nil && (w.Ingress != nil || w.Gateway != nil) && !hasPort(b, PortWS):
		return errors.New("listeners: ws is missing, to which webSocket.ingress and webSocket.gateway lead")
	case b.Spec.Service.Type == corev1.ServiceTypeLoadBalancer && len(Exposed(b, false)) == 0:
		return errors.New("service.ports: name the ports for clients outside: by default they are the listeners with TLS, and there are none")
	}
	return nil
}
