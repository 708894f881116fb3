package catalog

import (
	"bytes"
	"errors"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// The fleet's service checks the objects of a fleet before the catalogue gets them, since their rules concern documents and dialects.

// checkedByFleet is for a spec that is in its stored form already.
func checkedByFleet[S any](*S) error { return nil }

func checkDeviceGroup(s *object.DeviceGroupSpec) error {
	s.Policies = asSet(s.Policies)
	return nil
}

func checkDevice(s *object.DeviceSpec) error {
	s.Groups, s.Policies = asSet(s.Groups), asSet(s.Policies)
	if s.Token != "" {
		return errors.New("token: only a running broker can store a token; write its SHA-256 as tokenId")
	}
	return nil
}

func asSet(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

// fleetSize is for an object that is also kept as documents, with their keys in indexes.
func fleetSize(o *object.Object) int64 {
	const keysBytes = 2 << 10
	return keysBytes + 4*int64(len(o.Spec))
}

// stamp returns the function that gives a wanted object its times. Keep takes them, and all else that stays, from the present spec.
func stamp[S any](keep func(wanted, present *S) *object.Times) func(*Draft, *object.Object, *object.Object) {
	return func(d *Draft, before, wanted *object.Object) {
		var present S
		if before != nil {
			present = Stored[S](before)
		}
		spec := Stored[S](wanted)
		times := keep(&spec, &present)
		if before == nil || !bytes.Equal(encode(spec), before.Spec) {
			times.Modified = d.with.Now().UTC()
		}
		if before == nil {
			times.Created = times.Modified
		}
		wanted.Spec = encode(spec)
	}
}

func keepOfDevicePolicy(wanted, present *object.DevicePolicySpec) *object.Times {
	wanted.Times = present.Times
	return &wanted.Times
}

func keepOfDeviceGroup(wanted, present *object.DeviceGroupSpec) *object.Times {
	wanted.Times = present.Times
	return &wanted.Times
}

func keepOfTemplate(wanted, present *object.ProvisioningTemplateSpec) *object.Times {
	wanted.Times = present.Times
	return &wanted.Times
}

func keepOfDevice(wanted, present *object.DeviceSpec) *object.Times {
	if wanted.DeviceCredential == (object.DeviceCredential{}) {
		wanted.DeviceCredential = present.DeviceCredential
	}
	wanted.Times = present.Times
	return &wanted.Times
}
