package resource

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

func TestServiceBusHasThePortsOfItsClients(t *testing.T) {
	b := broker()
	b.Spec.ServiceBus = &v1.ServiceBus{}
	c, err := Config(b)
	if err != nil || !slices.Contains(c.Listeners, "sbs://:5671") || !slices.Contains(c.Listeners, "sb://:5672") || c.Auth.EncryptionKeyFile == "" {
		t.Errorf("listeners %v, key file %q, error %v", c.Listeners, c.Auth.EncryptionKeyFile, err)
	}
	hasHTTPS := func(s *corev1.Service) bool {
		return slices.ContainsFunc(s.Spec.Ports, func(p corev1.ServicePort) bool { return p.Port == 443 && p.TargetPort.StrVal == "amqps" })
	}
	if !hasHTTPS(ClientService(b, nil)) || !hasHTTPS(ExternalService(b, []string{"amqps"})) || hasHTTPS(ExternalService(b, []string{"mqtts"})) {
		t.Error("port 443 does not go with amqps")
	}

	b.Spec.Listeners = []string{"amqp"}
	if text := ConnectionString(b, "broker.ns.svc", "u", "k"); !strings.HasSuffix(text, ".svc:5672;SharedAccessKeyName=u;SharedAccessKey=k;UseDevelopmentEmulator=true;") {
		t.Errorf("without TLS, the connection string is %s", text)
	}
	b.Spec.Listeners = []string{"mqtts"}
	if _, err := Config(b); err == nil {
		t.Error("a broker without AMQP is accepted")
	}
	b.Spec.Listeners, b.Spec.TLS = nil, &v1.TLS{ClientAuthentication: &v1.ClientAuthentication{Mode: v1.ClientsMustAuthenticate}}
	if c, err := Config(b); err != nil || !c.TLS.RequireClientCert {
		t.Errorf("client certificates are not required: %v", err)
	}
	b.Spec.LoginSources = []v1.LoginSource{{Name: "certificates", Listeners: []string{"amqps"}, Certificate: &v1.CertificateSource{}}}
	if sources, err := LoginSources(b, Issuer{}); err != nil || !sources[0].ServesListener("sbs://:5671") || sources[0].ServesListener("sb://:5672") {
		t.Errorf("the source for amqps is %+v: %v", sources, err)
	}
}
