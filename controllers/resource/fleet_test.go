package resource

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

func withFleets(fleets ...v1.Fleet) *v1.MessageBroker {
	b := broker()
	b.Spec.Fleets = fleets
	return b
}

func TestFleetsHaveAServiceOfTheirOwn(t *testing.T) {
	b := withFleets(v1.Fleet{Dialect: "aws-iot"})
	c, err := Config(b)
	if err != nil || !slices.Contains(c.Listeners, "iots://:8443") || !slices.Contains(c.Listeners, "mqtts://:8883") || c.Auth.EncryptionKeyFile == "" {
		t.Errorf("listeners %v, key file %q, error %v", c.Listeners, c.Auth.EncryptionKeyFile, err)
	}
	if p := (&corev1.Pod{Spec: pod(b, "image", c)}); !ServesDevices(p) || !MountsEncryption(b, p) {
		t.Errorf("the pod lacks the port or the encryption key: %+v", p.Spec)
	}
	var numbers []int32
	for _, p := range DeviceService(b).Spec.Ports {
		if p.TargetPort.StrVal == "iots" {
			numbers = append(numbers, p.Port)
		}
	}
	if !slices.Equal(numbers, []int32{8883, 8443, 443}) {
		t.Errorf("the ports %v lead to iots", numbers)
	}
	if !slices.ContainsFunc(DefaultNetworkPolicy(b, "operator").Spec.Ingress[0].Ports, func(p networkingv1.NetworkPolicyPort) bool { return p.Port.IntVal == PortDevices }) {
		t.Error("the NetworkPolicy keeps devices out")
	}
	if !reflect.DeepEqual(ClientService(b, nil), ClientService(broker(), nil)) {
		t.Error("fleets change the Service of other clients")
	}

	b.Spec.DeviceService = &v1.DeviceService{ExternalTrafficPolicy: corev1.ServiceExternalTrafficPolicyLocal}
	if s := DeviceService(b).Spec; s.Type != corev1.ServiceTypeClusterIP || s.ExternalTrafficPolicy != "" {
		t.Errorf("inside the cluster, the Service is %+v", s)
	}
	b.Spec.DeviceService.Type = corev1.ServiceTypeLoadBalancer
	if s := DeviceService(b).Spec; s.Type != corev1.ServiceTypeLoadBalancer || s.ExternalTrafficPolicy != corev1.ServiceExternalTrafficPolicyLocal {
		t.Errorf("the load balancer is %+v", s)
	}
	rules, _, _ := unstructured.NestedSlice(ListenerRoute(b, v1.ListenerRoute{Listener: "iots"}, TCPRouteKind).Object, "spec", "rules")
	if to := rules[0].(map[string]any)["backendRefs"].([]any)[0].(map[string]any); to["name"] != b.Name+"-devices" || to["port"] != int64(8443) {
		t.Errorf("the route leads to %v", to)
	}
}

func TestCertificatesHaveTheNamesOfFleets(t *testing.T) {
	b := withFleets(v1.Fleet{HostNames: []string{"a.example"}, Endpoint: "b.example:8883"}, v1.Fleet{VHost: "other", Endpoint: "c.example"})
	r := Reach{External: ExternalOfDevices([]corev1.LoadBalancerIngress{{IP: "192.0.2.1"}})}
	for _, name := range []string{"a.example", "b.example", "c.example", "192.0.2.1", deviceHost(b)} {
		if !slices.Contains(ServerNames(b, r), name) {
			t.Errorf("the certificate is not for %s", name)
		}
	}
	b.Spec.TLS = &v1.TLS{DNSNames: []string{"mq.example"}}
	if names := issuedNames(b, r); !slices.Equal(names, []string{"mq.example", "a.example", "b.example", "c.example"}) {
		t.Errorf("an issuer is asked for %v", names)
	}
}

func TestAWSVariablesLeadToAFleetWithTheDialect(t *testing.T) {
	service := deviceHost(broker())
	named := v1.Fleet{VHost: "named", Dialect: "aws-iot", HostNames: []string{"a.example"}, Region: "eu-west-1"}
	for _, c := range []struct {
		fleets       []v1.Fleet
		host, region string
	}{
		{[]v1.Fleet{named}, service, "eu-west-1"},
		{[]v1.Fleet{named, {Dialect: "aws-iot"}}, service, "us-east-1"},
		{[]v1.Fleet{{}, named}, "a.example", "eu-west-1"},
	} {
		b := withFleets(c.fleets...)
		v := AWSVariables(b, "other", "user", "key")
		if string(v["AWS_ENDPOINT_URL"]) != "https://"+c.host || string(v["AWS_REGION"]) != c.region || string(v["AWS_SECRET_ACCESS_KEY"]) != "key" {
			t.Errorf("fleets %+v: the variables are %s", c.fleets, v)
		}
		if _, err := Config(b); err != nil {
			t.Errorf("fleets %+v: %v", c.fleets, err)
		}
	}
	if v := AWSVariables(withFleets(v1.Fleet{}), "/", "user", "key"); v != nil {
		t.Errorf("without the dialect, the variables are %s", v)
	}
}

func TestWrongFleetsAreRefused(t *testing.T) {
	for sentence, spec := range map[string]func(*v1.MessageBrokerSpec){
		"deviceService: needs spec.fleets": func(s *v1.MessageBrokerSpec) { s.DeviceService = &v1.DeviceService{} },
		"routes: iots needs spec.fleets":   func(s *v1.MessageBrokerSpec) { s.Routes = []v1.ListenerRoute{{Listener: "iots"}} },
		"tls.listeners: iots needs": func(s *v1.MessageBrokerSpec) {
			s.TLS = &v1.TLS{Listeners: []v1.ListenerCertificate{{Listener: "iots"}}}
		},
		"it needs hostNames":        func(s *v1.MessageBrokerSpec) { s.Fleets = []v1.Fleet{{}, {VHost: "other"}} },
		"account must be 12 digits": func(s *v1.MessageBrokerSpec) { s.Fleets = []v1.Fleet{{Account: "1"}} },
		"is no host name":           func(s *v1.MessageBrokerSpec) { s.Fleets = []v1.Fleet{{HostNames: []string{"a b"}}} },
	} {
		b := broker()
		spec(&b.Spec)
		if _, err := Config(b); err == nil || !strings.Contains(err.Error(), sentence) {
			t.Errorf("got %v, want %q", err, sentence)
		}
	}
}
