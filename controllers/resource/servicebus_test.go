package resource

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/turnstone-mq/turnstone/api/v1alpha1"
)

func TestServiceBusHasThePortsOfItsClients(t *testing.T) {
	b := broker()
	b.Spec.ServiceBus = &v1alpha1.ServiceBus{}
	c, err := Config(b)
	if err != nil || !slices.Contains(c.Listeners, "sb://:5671") || !slices.Contains(c.Listeners, "sb://:5672") || c.Auth.EncryptionKeyFile == "" {
		t.Errorf("listeners %v, key file %q, error %v", c.Listeners, c.Auth.EncryptionKeyFile, err)
	}
	hasHTTPS := func(s *corev1.Service) bool {
		return slices.ContainsFunc(s.Spec.Ports, func(p corev1.ServicePort) bool { return p.Port == 443 && p.TargetPort.StrVal == "amqps" })
	}
	if !hasHTTPS(ClientService(b, nil)) || !hasHTTPS(ExternalService(b, []string{"amqps"})) || hasHTTPS(ExternalService(b, []string{"mqtts"})) {
		t.Error("port 443 does not go with amqps")
	}

	b.Spec.Listeners = []string{"amqp"}
	if text := ConnectionString(b, "u", "k"); !strings.HasSuffix(text, ".svc:5672;SharedAccessKeyName=u;SharedAccessKey=k;UseDevelopmentEmulator=true;") {
		t.Errorf("without TLS, the connection string is %s", text)
	}
	b.Spec.Listeners = []string{"mqtts"}
	if _, err := Config(b); err == nil {
		t.Error("a broker without AMQP is accepted")
	}
	b.Spec.Listeners, b.Spec.TLS = nil, &v1alpha1.TLS{ClientAuthentication: &v1alpha1.ClientAuthentication{Mode: v1alpha1.ClientsMustAuthenticate}}
	if _, err := Config(b); err == nil || !strings.Contains(err.Error(), "client certificates") {
		t.Errorf("with required client certificates: %v", err)
	}
}
