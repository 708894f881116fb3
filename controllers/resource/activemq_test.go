package resource

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"sigs.k8s.io/yaml"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/certificate"
)

// brokerWith returns a broker with the fields of a spec in YAML.
func brokerWith(t *testing.T, spec string) *v1.MessageBroker {
	t.Helper()
	b := broker()
	if err := yaml.UnmarshalStrict([]byte(spec), &b.Spec); err != nil {
		t.Fatal(err)
	}
	return b
}

func TestGoldenOfActiveMQ(t *testing.T) {
	b := brokerWith(t, `
activeMQ: {vhosts: [shop, /], virtualTopics: [{name: "Orders.>", prefix: "Reader.*."}]}
service: {type: LoadBalancer, nodePorts: {openwire: 31616}}
tls: {listeners: [{listener: openwires}]}
routes: [{listener: stomps, parentRefs: [{name: public}], hostnames: [stomp.example.com]}]`)
	c := configOf(t, b)
	m := configMapOf(t, b, c)
	set := statefulSetOf(t, b, "registry.example/turnstone:1", c)
	exposed, endpoints := Exposed(b, false), Endpoints(b)
	endpoints.External = External(b, exposed, []corev1.LoadBalancerIngress{{IP: "2001:db8::1"}})
	compare(t, "activemq.yaml", m, NetworkPolicy(b, "turnstone-system"), ClientService(b, exposed), ExternalService(b, exposed),
		set.Spec.Template.Spec.Containers[0].Ports, ListenerRoute(b, b.Spec.Routes[0], TLSRouteKind).Object, endpoints,
		textOf(CredentialSecret(b, DefaultUserSecret(b.Name), DefaultUser, "p/w", nil)))
}

func textOf(s *corev1.Secret) map[string]string {
	text := map[string]string{}
	for key, value := range s.Data {
		text[key] = string(value)
	}
	return text
}

func TestListenersOfSTOMPAndOpenWire(t *testing.T) {
	const usual = "mqtt mqtts amqp amqps https "
	for spec, want := range map[string]string{
		"{stomp: {}}":                              usual + "stomp stomps []",
		"{stomp: {webSocket: true}}":               usual + "stomp stomps stompws stompwss []",
		"{openWire: {}}":                           usual + "openwire openwires []",
		"{activeMQ: {}}":                           usual + "stomp stomps stompws stompwss openwire openwires [/]",
		"{activeMQ: {vhosts: [a]}, stomp: {}}":     usual + "stomp stomps openwire openwires [a]",
		"{activeMQ: {}, listeners: [openwires]}":   "https openwires [/]",
		"{activeMQ: {}, listeners: [amqps]}":       "amqps https [/]",
		"{service: {ports: [mqtts, wss]}}":         usual + "[]",
		"{listeners: [stomp]}":                     "listeners: stomp needs spec.stomp",
		"{stomp: {}, listeners: [stompws]}":        "listeners: stompws needs spec.stomp.webSocket",
		"{service: {ports: [openwires]}}":          "service.ports: openwires needs spec.openWire",
		"{routes: [{listener: stomp}]}":            "routes: stomp needs spec.stomp",
		"{tls: {listeners: [{listener: stomps}]}}": "tls.listeners: stomps needs spec.stomp",
		"{stomp: {}, listeners: [mqtt]}":           "stomp: needs stomp, stomps, stompws or stompwss among spec.listeners",
		"{openWire: {}, listeners: [mqtt]}":        "openWire: needs openwire or openwires among spec.listeners",

		"{stomp: {}, listeners: [stomps], routes: [{listener: stomp}]}": "routes: stomp is not among spec.listeners",
	} {
		c, err := Config(brokerWith(t, spec))
		var got string
		for _, l := range c.Listeners {
			scheme, _, _ := strings.Cut(l, "://")
			got += scheme + " "
		}
		if got += fmt.Sprint(c.ActiveMQ.VirtualHosts); err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s: %q, not %q", spec, got, want)
		}
	}
}

func TestOnlyTheSpecSelectsActiveMQ(t *testing.T) {
	b := broker()
	b.Spec.Configuration = &v1.Configuration{Additional: &apiextensionsv1.JSON{Raw: []byte(`{"activemq":{"virtualHosts":["a"]}}`)}}
	if _, err := Config(b); err == nil || !strings.Contains(err.Error(), "must not be set here") {
		t.Errorf("error %v", err)
	}
}

func TestSecretsLoseTheKeysOfRemovedListeners(t *testing.T) {
	before, after := brokerWith(t, "{activeMQ: {}}"), broker()
	pair := certificate.Pair{Certificate: []byte("certificate"), Key: []byte("key")}
	own := map[string]certificate.Pair{"stomps": pair, "stompwss": pair, "openwires": pair}
	server := Server(before, Shown{Pair: pair, Listeners: own})
	if back := ReadShown(server).Listeners; len(back) != len(own) {
		t.Errorf("read back %v", back)
	}
	for s, wanted := range map[*corev1.Secret]*corev1.Secret{
		server: Server(after, Shown{Pair: pair}),
		CredentialSecret(before, "s", "u", "p", nil): CredentialSecret(after, "s", "u", "p", nil),
	} {
		if RenewSecret(s, wanted); len(s.Data) != len(wanted.Data) {
			t.Errorf("the Secret has %v", textOf(s))
		}
	}
}

func TestRoutableListeners(t *testing.T) {
	want := []string{"mqtt", "mqtts", "amqp", "amqps", "stomp", "stomps", "openwire", "openwires", "iots"}
	if got := RoutableListeners(); !slices.Equal(got, want) {
		t.Errorf("%v, but ListenerRoute has %v", got, want)
	}
}
