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
	out.Statements, out.Source = convert(current.Statements, describeStatement), current.Source
	return counted(f, out)
}

// PutPolicy creates a policy, or puts a new revision in force unless the statements are the same. The oldest revision makes room.
func (e FleetEditor) PutPolicy(ctx context.Context, name string, spec client.DevicePolicySpec) (client.Declared, error) {
	if len(spec.Statements) == 0 {
		return client.Declared{}, registry.Invalid("policy %q needs statements", name)
	}
	statements := convert(spec.Statements, statementOf)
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

func statementOf(s client.Statement) devicepolicy.Statement {
	return devicepolicy.Statement{
		Deny: s.Deny, Resources: s.Resources, Actions: convert(s.Actions, func(a string) devicepolicy.Action { return devicepolicy.Action(a) }),
		Conditions: convert(s.Conditions, func(c client.StatementCondition) devicepolicy.Condition {
			return devicepolicy.Condition{Variable: c.Variable, Operator: devicepolicy.Operator(c.Operator), Values: c.Values, Not: c.Not, IfAbsent: c.IfAbsent}
		}),
	}
}

// describeStatement is the reverse of statementOf.
func describeStatement(s devicepolicy.Statement) client.Statement {
	return client.Statement{
		Deny: s.Deny, Resources: s.Resources, Actions: convert(s.Actions, func(a devicepolicy.Action) string { return string(a) }),
		Conditions: convert(s.Conditions, func(c devicepolicy.Condition) client.StatementCondition {
			return client.StatementCondition{Variable: c.Variable, Operator: string(c.Operator), Values: c.Values, Not: c.Not, IfAbsent: c.IfAbsent}
		}),
	}
}

// convert returns the results of a function for all elements; nil for none.
func convert[From, To any](all []From, fn func(From) To) (out []To) {
	for _, v := range all {
		out = append(out, fn(v))
	}
	return out
}
