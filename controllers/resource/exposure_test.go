package resource

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

func TestNodePortsWithoutTLSStayInside(t *testing.T) {
	b := &v1.MessageBroker{}
	b.Spec.Listeners, b.Spec.Service.Type = []string{"mqtt"}, corev1.ServiceTypeNodePort
	exposed := Exposed(b, false)
	if own := ClientService(b, exposed); len(exposed) > 0 || own.Spec.Type != corev1.ServiceTypeClusterIP || checkListeners(b) != nil {
		t.Errorf("the ports %v are exposed, and the broker's own Service is a %s: %v", exposed, own.Spec.Type, checkListeners(b))
	}
}

func TestNewListenerKeepsAnOldLoadBalancer(t *testing.T) {
	b := &v1.MessageBroker{}
	b.Spec.Listeners = []string{"mqtts"}
	b.Spec.Service = v1.Service{Type: corev1.ServiceTypeLoadBalancer, Ports: []string{"mqtts", "https"}}
	own := ClientService(b, nil)
	b.Spec.Listeners = []string{"mqtts", "mqtt"}
	if got := Withheld(b, own); !slices.Equal(got, []string{"mqtt"}) {
		t.Errorf("the load balancer lacks %v", got)
	}
	b.Spec.Service.Ports = []string{"mqtts"}
	if got := Withheld(b, own); got != nil {
		t.Errorf("a load balancer that must lose a port stays, without %v", got)
	}
}
