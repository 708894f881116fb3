package broker

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/log"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	adminapi "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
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

// fleets reports fleets without their virtual hosts, and counts the devices. The broker stays Ready, since a VirtualHost may wait for that.
func fleets(ctx context.Context, s *scope) (wait, error) {
	if len(s.broker.Spec.Fleets) == 0 {
		s.clear(condition.FleetsReady)
		return wait{}, nil
	}
	if s.admin == nil {
		return wait{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err := s.checkFleetHosts(ctx)
	if err == nil {
		err = s.countDevices(ctx)
	}
	if err != nil {
		log.FromContext(ctx).Error(err, "cannot read the broker's fleets, retrying")
	}
	return wait{}, nil
}

func (s *scope) checkFleetHosts(ctx context.Context) error {
	hosts, err := s.admin.Objects(ctx, "", object.KindVirtualHost)
	if err != nil {
		return err
	}
	var missing []string
	for _, f := range resource.FleetStatus(s.broker) {
		if f.VHost != object.DefaultVirtualHost && !slices.ContainsFunc(hosts.Objects, func(o object.Object) bool { return o.Name == f.VHost }) {
			missing = append(missing, fmt.Sprintf("%q", f.VHost))
		}
	}
	s.clear(condition.FleetsReady)
	if len(missing) > 0 {
		s.note(condition.FleetsReady, metav1.ConditionFalse, condition.Missing,
			"devices are refused, since these virtual hosts of spec.fleets do not exist: "+strings.Join(missing, ", ")+"; create a VirtualHost for each")
		s.again(pollInterval)
	}
	return nil
}

// countEvery is the least time between two counts, each of which reads the keys of all devices.
const countEvery = time.Minute

func (s *scope) countDevices(ctx context.Context) error {
	if last, known := s.counted.Load(s.key()); known && s.now.Sub(last.(time.Time)) < countEvery {
		return nil
	}
	s.counted.Store(s.key(), s.now)
	page, err := s.admin.Fleets(ctx)
	if adminapi.HasStatus(err, http.StatusNotFound) { // the previous release
		return nil
	}
	if err != nil {
		return err
	}
	s.devices = map[string]int64{}
	for _, f := range page.Items {
		s.devices[f.VirtualHost] = f.Devices
	}
	return nil
}

// fleetStatus returns status.fleets. A number of devices stays as it was, unless a new count differs noticeably.
func (s *scope) fleetStatus(was []v1.FleetStatus) []v1.FleetStatus {
	if s.deviceEndpoint() == "" {
		return nil
	}
	all := resource.FleetStatus(s.broker)
	for i := range all {
		f := &all[i]
		if at := slices.IndexFunc(was, func(w v1.FleetStatus) bool { return w.VHost == f.VHost }); at >= 0 {
			f.Devices = was[at].Devices
		}
		switch n, exists := s.devices[f.VHost]; {
		case s.devices == nil:
		case !exists:
			f.Devices = nil
		case f.Devices == nil || far(*f.Devices, n):
			f.Devices = &n
		}
	}
	return all
}
