package broker

import (
	"context"

	corev1 "k8s.io/api/core/v1"

	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// deviceService applies the Service of the fleets, or removes it if the spec has none. It returns the URLs of its load balancer.
func (s *scope) deviceService(ctx context.Context) (external []string, _ error) {
	wanted := resource.DeviceService(s.broker)
	if len(s.broker.Spec.Fleets) == 0 {
		return nil, s.close(ctx, wanted)
	}
	present, err := s.applyOrHold(ctx, wanted, "cannot create the Service for devices")
	if present == nil || wanted.Spec.Type != corev1.ServiceTypeLoadBalancer {
		return nil, err
	}
	return resource.ExternalOfDevices(present.Status.LoadBalancer.Ingress), err
}

// deviceEndpoint returns status.endpoints.devices, for which Users with keys wait as for serviceBusEndpoint.
func (s *scope) deviceEndpoint() string {
	if len(s.broker.Spec.Fleets) == 0 || !s.allPods(resource.ServesDevices) {
		return ""
	}
	return resource.DeviceEndpoint(s.broker)
}
