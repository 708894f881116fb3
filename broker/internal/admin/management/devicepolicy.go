package management

import (
	"context"
	"reflect"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/devicepolicy"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// listPolicy describes a policy without its statements.
func listPolicy(p *registry.Policy) (string, client.DevicePolicy) {
	return p.Name, client.DevicePolicy{Name: p.Name, Revision: p.Current, Created: p.Created, Modified: p.Modified}
}

// Policies returns a page of the policies of devices.
func (f *Fleet) Policies(ctx context.Context, q client.FleetQuery) (client.FleetPage[client.DevicePolicy], error) {
	return readTable(ctx, f, q, &f.fleet.Registry.Policies, listPolicy)
}

// Policy returns a policy with the revision in force.
func (f *Fleet) Policy(ctx context.Context, name string) (client.DevicePolicy, error) {
	p, err := f.fleet.Registry.Policies.Get(ctx, name)
	if err != nil {
		return client.DevicePolicy{}, err
	}
	_, out := listPolicy(p)
	current := p.Revision(p.Current)
	out.Statements, out.Source = registry.Recode[[]client.Statement](current.Statements), current.Source
	return counted(f, out)
}

// PutPolicy creates a policy, or puts a new revision in force unless the statements are the same. The oldest revision makes room.
func (e FleetEditor) PutPolicy(ctx context.Context, name string, spec client.DevicePolicySpec) (client.Declared, error) {
	if len(spec.Statements) == 0 {
		return client.Declared{}, registry.Invalid("policy %q needs statements", name)
	}
	statements := registry.Recode[[]devicepolicy.Statement](spec.Statements)
	p, created, err := put(ctx, &e.fleet.Registry.Policies, name, func(p *registry.Policy) {
		if current := p.Revision(p.Current); current != nil && reflect.DeepEqual(current.Statements, statements) {
			return
		}
		if len(p.Revisions) == registry.MaxRevisions {
			p.Revisions = p.Revisions[1:]
		}
		number := p.Add(statements, "")
		p.Name, p.Current = name, number
	})
	if err != nil {
		return client.Declared{}, err
	}
	return e.recordPut("device policy", name, created, "revision", p.Current, "spec", spec), nil
}

// DeletePolicy deletes a policy that no credential and no group has.
func (e FleetEditor) DeletePolicy(ctx context.Context, name string) error {
	if isDeclared, err := e.undeclare(ctx, object.KindDevicePolicy, name, object.DeleteIfUnused); isDeclared {
		return err
	}
	err := e.fleet.Registry.Policies.Delete(ctx, name, nil)
	return e.recordUnless(err, "device policy deleted", name)
}
