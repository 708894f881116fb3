package topology

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/log"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

// deviceKind and deviceGroupKind are indexes in kinds.
var deviceKind, deviceGroupKind = kindIndex(object.KindDevice), kindIndex(object.KindDeviceGroup)

// isRefreshed reports whether the objects of a kind are reconciled with every comparison of digests, which cover neither the Secret of a
// device nor the members of a group.
func isRefreshed(kind int) bool { return kind == deviceKind || kind == deviceGroupKind }

func devicePolicy(o v1.Topology, _ *scope) (object.Object, error) {
	return overlay[object.DevicePolicySpec](object.KindDevicePolicy, o.VirtualHost(), o.NameInBroker(), o.(*v1.DevicePolicy).Spec, nil)
}

func deviceGroup(o v1.Topology, _ *scope) (object.Object, error) {
	return overlay(object.KindDeviceGroup, o.VirtualHost(), o.NameInBroker(), o.(*v1.DeviceGroup).Spec, func(spec *object.DeviceGroupSpec) {
		slices.Sort(spec.Policies)
	})
}

func provisioningTemplate(o v1.Topology, _ *scope) (object.Object, error) {
	return overlay[object.ProvisioningTemplateSpec](object.KindProvisioningTemplate, o.VirtualHost(), o.NameInBroker(), o.(*v1.ProvisioningTemplate).Spec, nil)
}

func device(o v1.Topology, _ *scope) (object.Object, error) {
	return overlay(object.KindDevice, o.VirtualHost(), o.NameInBroker(), o.(*v1.Device).Spec, func(spec *object.DeviceSpec) {
		slices.Sort(spec.Groups)
		slices.Sort(spec.Policies)
	})
}

// needsInFleet returns the keys of the groups and policies that an object refers to.
func needsInFleet(o object.Object) (keys []object.Key) {
	var groups, policies []string
	switch o.Kind {
	case object.KindDevice:
		s, _ := object.Decode[object.DeviceSpec](o) // it is the result of a translation
		groups, policies = s.Groups, s.Policies
	case object.KindDeviceGroup:
		s, _ := object.Decode[object.DeviceGroupSpec](o)
		policies = s.Policies
		if s.Parent != "" {
			groups = []string{s.Parent}
		}
	}
	for _, name := range groups {
		keys = append(keys, object.Key{Kind: object.KindDeviceGroup, VirtualHost: o.VirtualHost, Name: name})
	}
	for _, name := range policies {
		keys = append(keys, object.Key{Kind: object.KindDevicePolicy, VirtualHost: o.VirtualHost, Name: name})
	}
	return keys
}

// lostInFleet returns a group or a policy that an entry names, and that the registry no longer has. The broker checks only new names.
// IsLost has the answers of this reconcile.
func (s *scope) lostInFleet(ctx context.Context, e *entry, isLost map[object.Key]bool) (object.Key, bool) {
	for _, k := range needsInFleet(e.wanted) {
		if _, isKnown := isLost[k]; !isKnown {
			var err error
			if k.Kind == object.KindDeviceGroup {
				_, err = s.admin.DeviceGroup(ctx, k.VirtualHost, k.Name)
			} else {
				_, err = s.admin.DevicePolicy(ctx, k.VirtualHost, k.Name)
			}
			isLost[k] = admin.HasStatus(err, http.StatusNotFound)
		}
		if isLost[k] {
			return k, true
		}
	}
	return object.Key{}, false
}

// describeFleets reads the members of the groups that the broker has, and has devices and groups say why they cannot connect. After an
// error the groups keep their numbers until the next reading.
func (r *Reconciler) describeFleets(ctx context.Context, s *scope) {
	ctx, cancel := context.WithTimeout(ctx, linksTimeout)
	defer cancel()
	isLost := map[object.Key]bool{}
	for _, e := range s.entries {
		if !e.state.Ready || e.deleting || s.admin == nil {
			continue
		}
		if k, lost := s.lostInFleet(ctx, e, isLost); lost {
			e.decide(condition.Waiting(condition.Missing, fmt.Sprintf("%s no longer exists: create it again, or remove its name here", k)))
			continue
		}
		switch o := e.object.(type) {
		case *v1.Device:
			if len(o.Spec.Policies)+len(o.Spec.Groups) == 0 && e.state.Message == "" {
				e.state.Message = "the device cannot connect: give it spec.policies, or spec.groups with policies"
			}
			if !s.hasFleetIn(o.Spec.VHost) && e.state.Message == "" {
				e.state.Message = fmt.Sprintf("the device cannot connect: add a fleet for vhost %q to spec.fleets of the MessageBroker", o.Spec.VHost)
			}
		case *v1.DeviceGroup:
			g, err := s.admin.DeviceGroup(ctx, o.Spec.VHost, o.NameInBroker())
			if err == nil {
				e.members = new(int32(min(g.Members, math.MaxInt32)))
			} else {
				log.FromContext(ctx).V(1).Info("cannot count the members of a group", "group", e.ref(), "error", err)
			}
		}
	}
}

// fleetDetails writes the status fields of a device or a group.
func (e *entry) fleetDetails(o v1.Topology) {
	switch o := o.(type) {
	case *v1.Device:
		if e.state.Ready && e.credential.id != "" {
			o.Status.CredentialID, o.Status.Binding = e.credential.id, &v1.LocalReference{Name: DeviceSecret(o.Name)}
		}
	case *v1.DeviceGroup:
		o.Status.Members = cmp.Or(e.members, o.Status.Members)
	}
}
