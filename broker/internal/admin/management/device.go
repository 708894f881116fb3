package management

import (
	"cmp"
	"context"
	"iter"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func describeDevice(d *registry.Device) (string, client.Device) {
	return d.Name, client.Device{
		Name: d.Name, State: client.DeviceDisconnected, Type: d.Type, Attributes: d.Attributes, Groups: d.Groups, Credentials: d.Credentials,
		Version: d.Version, Created: d.Created, Modified: d.Modified,
	}
}

// Devices returns a page of all devices, or of a group's own.
func (f *Fleet) Devices(ctx context.Context, q client.FleetQuery) (page client.FleetPage[client.Device], err error) {
	r := f.fleet.Registry
	from := func(after string) iter.Seq2[*registry.Device, error] { return r.Devices.All(ctx, after) }
	if q.Group != "" {
		if _, err := r.Groups.Get(ctx, q.Group); err != nil {
			return page, err
		}
		from = func(after string) iter.Seq2[*registry.Device, error] {
			return peekEach(r.Members(ctx, q.Group, after), r.Devices.Peek)
		}
	}
	if page, err = readPage(f, q, from, describeDevice); err != nil {
		return page, err
	}
	f.addPresence(ctx, page.Items, 1)
	for i := range page.Items {
		page.Items[i].Connections = nil
	}
	return page, nil
}

// Device returns a device with its connections.
func (f *Fleet) Device(ctx context.Context, name string) (client.Device, error) {
	d, err := f.fleet.Registry.Devices.Get(ctx, name)
	if err != nil {
		return client.Device{}, err
	}
	return counted(f, f.withPresence(ctx, d))
}

// CreateDevice creates a device, perhaps with a credential. If the credential is refused, it removes the device again.
func (e FleetEditor) CreateDevice(ctx context.Context, name string, n client.NewDevice) (out client.CreatedDevice, err error) {
	devices := &e.fleet.Registry.Devices
	if err := registry.CheckName("device", name); err != nil {
		return out, err
	}
	d, err := devices.Create(ctx, name, registry.Device{Name: name, Attributes: n.Attributes, Groups: n.Groups})
	if err != nil {
		return out, err
	}
	e.record("device created", name, "groups", d.Groups)
	_, out.Device = describeDevice(d)
	if n.Credential == nil {
		return out, nil
	}
	issued, err := e.CreateCredential(ctx, name, *n.Credential)
	if err != nil {
		if devices.Delete(context.WithoutCancel(ctx), name, nil) == nil { // documents that are older than the device stay
			e.record("device deleted", name)
		}
		return client.CreatedDevice{}, err
	}
	out.Credential, out.Device.Credentials = &issued, []string{issued.ID}
	return out, nil
}

// ChangeDevice changes the attributes and groups of a device.
func (e FleetEditor) ChangeDevice(ctx context.Context, name string, c client.DeviceChange) (client.Device, error) {
	d, err := e.fleet.Registry.Devices.Update(ctx, name, func(d *registry.Device) error {
		d.Attributes, d.Groups = editPairs(d.Attributes, c.SetAttributes, c.RemoveAttributes), editNames(d.Groups, c.AddGroups, c.RemoveGroups)
		return registry.CheckVersion(c.Version, d.Version)
	})
	if err != nil {
		return client.Device{}, err
	}
	e.record("device updated", name, "groups", d.Groups, "version", d.Version)
	return e.withPresence(ctx, d), nil
}

// DeleteDevice deletes a device with its documents and executions. A call that has failed can be repeated.
func (e FleetEditor) DeleteDevice(ctx context.Context, name string, how client.DeviceDeletion) error {
	r := e.fleet.Registry
	d, err := r.Devices.Get(ctx, name)
	if err != nil {
		return err
	}
	if err := registry.CheckVersion(how.Version, d.Version); err != nil {
		return err
	}
	if how.Credentials || len(d.Credentials) == 0 {
		if isDeclared, err := e.undeclare(ctx, object.KindDevice, name, object.DeleteAlways); isDeclared {
			return err
		}
	}
	for i := 0; how.Credentials && i < len(d.Credentials); i++ {
		if err := e.takeCredential(ctx, name, d.Credentials[i]); err != nil {
			return err
		}
	}
	err = r.DeleteDevice(ctx, name, how.Version)
	return e.recordUnless(err, "device deleted", name)
}

func (e FleetEditor) takeCredential(ctx context.Context, device, id string) error {
	deleted, err := e.fleet.Registry.TakeCredential(ctx, device, id)
	if deleted {
		e.record("credential deleted", id)
	} else if err == nil {
		e.record("credential detached", id, "device", device)
	}
	return err
}

func describeGroup(g *registry.Group) (string, client.DeviceGroup) {
	return g.Name, client.DeviceGroup{
		Name: g.Name, Parent: g.Parent, Description: g.Description, Attributes: g.Attributes, Policies: g.Policies,
		Version: g.Version, Created: g.Created, Modified: g.Modified,
	}
}

// Groups returns a page of the groups.
func (f *Fleet) Groups(ctx context.Context, q client.FleetQuery) (client.FleetPage[client.DeviceGroup], error) {
	return readTable(ctx, f, q, &f.fleet.Registry.Groups, describeGroup)
}

// Group returns a group.
func (f *Fleet) Group(ctx context.Context, name string) (client.DeviceGroup, error) {
	g, err := f.fleet.Registry.Groups.Get(ctx, name)
	if err != nil {
		return client.DeviceGroup{}, err
	}
	_, out := describeGroup(g)
	if out.Members, err = f.fleet.Registry.CountMembers(ctx, name); err != nil {
		return client.DeviceGroup{}, err
	}
	return counted(f, out)
}

// PutGroup creates or changes a group.
func (e FleetEditor) PutGroup(ctx context.Context, name string, c client.DeviceGroupChange) (client.Declared, error) {
	g, created, err := put(ctx, &e.fleet.Registry.Groups, name, func(g *registry.Group) {
		g.Name, g.Parent, g.Description = name, cmp.Or(c.Parent, g.Parent), *cmp.Or(c.Description, &g.Description)
		g.Attributes, g.Policies = editPairs(g.Attributes, c.SetAttributes, c.RemoveAttributes), editNames(g.Policies, c.AddPolicies, c.RemovePolicies)
	})
	if err != nil {
		return client.Declared{}, err
	}
	return e.recordPut("device group", name, created, "parent", g.Parent, "policies", g.Policies), nil
}

// DeleteGroup takes the devices out of a group, and deletes it.
func (e FleetEditor) DeleteGroup(ctx context.Context, name string) error {
	if isDeclared, err := e.undeclare(ctx, object.KindDeviceGroup, name, object.DeleteIfUnused); isDeclared {
		return err
	}
	err := e.fleet.Registry.DeleteGroup(ctx, name, nil)
	return e.recordUnless(err, "device group deleted", name)
}
