package registry

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// A Device is an entry of the registry. The names of the fields of all objects are on disk.
type Device struct {
	Name string `json:"name"`
	Meta
	Type       string            `json:"type,omitempty"`
	Attributes map[string]string `json:"attributes,omitempty"`
	// Version begins at 1, and the registry raises it with each change of Type or Attributes.
	Version uint64   `json:"version"`
	Groups  []string `json:"groups,omitempty"`
	// Gateway is the device that has registered it, and speaks for it; empty for none.
	Gateway string `json:"gateway,omitempty"`
	// Credentials are the IDs of its credentials. Attach and Detach change them.
	Credentials []string `json:"credentials,omitempty"`
}

const (
	maxGroups      = 10 // of a device
	maxCredentials = 100
	maxBehind      = 2000 // devices that a gateway has registered
)

func (d *Device) indexes() []string {
	return slices.Concat(prefixed(membersOf, d.Groups...), prefixed(devicesOfType, d.Type), prefixed(devicesBehind, d.Gateway))
}

func (r *Registry) prepareDevice(ctx context.Context, tx *document.Tx, before, d *Device) error {
	if d == nil {
		return before.checkDetached()
	}
	old := orZero(before)
	if d.Version = old.Version; before == nil || d.Type != old.Type || !maps.Equal(d.Attributes, old.Attributes) {
		d.Version++
	}
	if len(d.Groups) < len(old.Groups) || len(d.Credentials) < len(old.Credentials) {
		tx.SetEssential()
	}
	if len(d.Credentials) > maxCredentials {
		return errcode.Errorf(errcode.TooMany, "a device can have at most %d credentials", maxCredentials)
	}
	if err := cmp.Or(CheckName(devices, d.Name), CheckPairs("attributes", d.Attributes), d.Touch(tx)); err != nil {
		return err
	}
	if d.Type != "" && d.Type != old.Type {
		if t, err := r.Types.Get(ctx, d.Type); err != nil {
			return err
		} else if !t.Deprecated.IsZero() {
			return Invalid("type %q is deprecated, and takes no more devices", t.Name)
		}
	}
	return checkReferences(ctx, &r.Groups, old.Groups, &d.Groups, maxGroups)
}

func (d *Device) checkDetached() error {
	if len(d.Credentials) > 0 {
		return errcode.Wrapf(errcode.Precondition, ErrInUse, "device %q has %d credentials: detach or delete them first", d.Name, len(d.Credentials))
	}
	return nil
}

// DeleteDevice deletes a device without credentials, with its documents and its executions of jobs. The version may be nil.
func (r *Registry) DeleteDevice(ctx context.Context, name string, version *uint64) error {
	check := func(d *Device) error {
		return cmp.Or(r.Devices.CheckUndeclared(name), CheckVersion(version, d.Version), d.checkDetached())
	}
	d, err := r.Devices.Get(ctx, name)
	if err == nil {
		err = check(d)
	}
	if err == nil {
		err = r.o.OnDelete(ctx, name)
	}
	if err == nil {
		err = r.Devices.Delete(ctx, name, check)
	}
	if err != nil {
		return err
	}
	return r.o.OnDelete(ctx, name) // a job may have reached the device meanwhile
}

// DevicesOfType yields the devices of a type behind a name.
func (r *Registry) DevicesOfType(ctx context.Context, name, after string) iter.Seq2[*Device, error] {
	return r.Devices.In(ctx, devicesOfType+name, after)
}

// CheckRoomBehind returns an error if a gateway may register no further device.
func (r *Registry) CheckRoomBehind(ctx context.Context, gateway string) error {
	n := 0
	for _, err := range r.o.Store.Keys(ctx, devicesBehind+gateway, "") {
		if err != nil {
			return err
		}
		if n++; n == maxBehind {
			return errcode.Errorf(errcode.TooMany, "gateway %q has registered %d devices already: delete some, or register further ones yourself", gateway, maxBehind)
		}
	}
	return nil
}
