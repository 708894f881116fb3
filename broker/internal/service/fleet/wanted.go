package fleet

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/auth/devicepolicy"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Languages is a Dialect with a language for policies, and one for provisioning templates.
type Languages interface {
	ParsePolicy(text string) ([]devicepolicy.Statement, error)
	CheckTemplate(body string) error
}

// checkWanted checks a wanted object of a fleet, and gives it the stored form.
func (r *request) checkWanted(ctx context.Context, st *step) error {
	if err := registry.CheckName(string(st.Kind), st.Name); err != nil {
		return err
	}
	if len(st.Spec) == 0 {
		st.Spec = json.RawMessage("{}")
	}
	var err error
	switch st.Kind {
	case object.KindDevicePolicy:
		err = edit(st, func(s *object.DevicePolicySpec) error { return r.checkPolicy(st, s) })
	case object.KindDeviceGroup:
		err = edit(st, func(s *object.DeviceGroupSpec) error { return r.checkGroup(ctx, st, s) })
	case object.KindProvisioningTemplate:
		err = edit(st, func(s *object.ProvisioningTemplateSpec) error { return r.checkTemplate(st, s) })
	default:
		err = edit(st, func(s *object.DeviceSpec) error { return r.checkDevice(ctx, st, s) })
	}
	if err != nil {
		return err
	}
	return st.checkAdoption()
}

// edit has a function check and change the spec of a step.
func edit[S any](st *step, check func(*S) error) error {
	spec, err := object.Decode[S](st.Object)
	if err != nil {
		return invalid(err)
	}
	if err := check(&spec); err != nil {
		return err
	}
	st.Spec, err = json.Marshal(spec)
	return err
}

// invalid gives an error, which may be nil, errcode.Invalid.
func invalid(err error) error {
	if err == nil {
		return nil
	}
	return registry.Invalid("%v", err)
}

func (r *request) languagesOf(st *step) (Languages, error) {
	l, ok := r.dialects[st.VirtualHost].(Languages)
	if !ok {
		return nil, errcode.Errorf(errcode.NotFound, "%s needs a fleet whose dialect can read it, such as aws-iot: see fleets in the broker's configuration", st.Key)
	}
	return l, nil
}

func (r *request) checkPolicy(st *step, s *object.DevicePolicySpec) error {
	if s.Document == "" {
		return invalid(registry.CheckStatements(s.Statements))
	}
	l, err := r.languagesOf(st)
	if err != nil {
		return err
	}
	statements, err := l.ParsePolicy(s.Document)
	if err == nil && len(statements) == 0 {
		err = errors.New("no statement of the document concerns this fleet: check its actions, and the region and the account in its resources")
	}
	s.Statements = registry.Recode[[]object.DeviceStatement](statements)
	return invalid(err)
}

func (r *request) checkTemplate(st *step, s *object.ProvisioningTemplateSpec) error {
	l, err := r.languagesOf(st)
	if err != nil {
		return err
	}
	return invalid(cmp.Or(registry.CheckDescription(s.Description), l.CheckTemplate(s.Body)))
}

func (r *request) checkGroup(ctx context.Context, st *step, s *object.DeviceGroupSpec) error {
	if err := registry.CheckGroup(s); err != nil {
		return invalid(err)
	}
	old := presentSpec[object.DeviceGroupSpec](st)
	if s.Parent != "" && s.Parent != old.Parent {
		if err := cmp.Or(r.checkDepth(st, s.Parent), r.checkReferences(ctx, st, object.KindDeviceGroup, nil, []string{s.Parent})); err != nil {
			return err
		}
	}
	return r.checkReferences(ctx, st, object.KindDevicePolicy, old.Policies, s.Policies)
}

// checkDepth follows the ancestors that a group would have after the request.
func (r *request) checkDepth(st *step, parent string) error {
	for depth := 1; parent != ""; depth++ {
		if parent == st.Name || depth == registry.MaxGroupDepth {
			return registry.Invalid("parent: groups can have at most %d levels, and no group can be its own ancestor", registry.MaxGroupDepth)
		}
		k := object.Key{Kind: object.KindDeviceGroup, VirtualHost: st.VirtualHost, Name: parent}
		if other := r.byKey[k]; other != nil && other.Delete == "" && catalog.CheckForm(other.Change) == nil {
			s, _ := object.Decode[object.DeviceGroupSpec](other.Object) // its own check refuses it
			parent = s.Parent
			continue
		}
		spec, err := st.specInRegistry(k)
		if err != nil {
			return err
		}
		s, _ := spec.(object.DeviceGroupSpec)
		parent = s.Parent
	}
	return nil
}

func (r *request) checkDevice(ctx context.Context, st *step, s *object.DeviceSpec) error {
	id, err := registry.CheckDevice(s)
	if err != nil {
		return invalid(err)
	}
	old := presentSpec[object.DeviceSpec](st)
	err = cmp.Or(r.checkReferences(ctx, st, object.KindDeviceGroup, old.Groups, s.Groups), r.checkReferences(ctx, st, object.KindDevicePolicy, old.Policies, s.Policies))
	if err == nil && st.fleet != nil {
		err = st.fleet.Registry.CheckTaker(st.Name, id)
	}
	if err != nil || id == "" {
		return err
	}
	credential := [2]string{st.VirtualHost, id}
	if other := r.takers[credential]; other != "" {
		return registry.Invalid("device %q has the same credential: give each device its own", other)
	}
	r.takers[credential] = st.Name
	return nil
}

// presentSpec returns the spec that the catalogue has for a step; the zero one for none.
func presentSpec[S any](st *step) (spec S) {
	if st.present != nil {
		spec = catalog.Stored[S](st.present)
	}
	return spec
}

// specInRegistry is registry.Registry.SpecOf in the virtual host of a step.
func (st *step) specInRegistry(k object.Key) (any, error) {
	if st.fleet == nil {
		return nil, nil
	}
	return st.fleet.Registry.SpecOf(k)
}

// checkReferences checks that the new names of a list are in the registry or in the request. As in the registry, a name that has lost its
// object may stay, so that it never keeps a credential from being replaced.
func (r *request) checkReferences(ctx context.Context, st *step, kind object.Kind, before, after []string) error {
	for _, name := range after {
		k := object.Key{Kind: kind, VirtualHost: st.VirtualHost, Name: name}
		other := r.byKey[k]
		if slices.Contains(before, name) || other != nil && other.Delete == "" && r.passes(ctx, other) {
			continue
		}
		spec, err := st.specInRegistry(k)
		if err != nil {
			return err
		}
		if spec == nil || other != nil && other.Delete != "" {
			return errcode.Errorf(errcode.NotFound, "%s refers to %s, which does not exist: create it first, or in the same request", st.Key, k)
		}
	}
	return nil
}

// checkAdoption treats an entry of the registry as the catalogue treats an object without an owner.
func (st *step) checkAdoption() error {
	if st.present != nil {
		return nil
	}
	spec, err := st.specInRegistry(st.Key)
	if spec == nil || err != nil {
		return err
	}
	if s, isDevice := spec.(object.DeviceSpec); isDevice && s.Policies == nil && !s.Disabled { // no credential of it has rights to lose
		wanted := catalog.Stored[object.DeviceSpec](&st.Object)
		s.Policies, s.Disabled = wanted.Policies, wanted.Disabled
		spec = s
	}
	entry, err := object.New(st.Kind, st.VirtualHost, st.Name, spec)
	if err == nil {
		st.differences, err = object.Differences(entry, st.Object)
	}
	if err != nil {
		return fmt.Errorf("compare %s with the registry: %w", st.Key, err)
	}
	st.adopts = true
	if len(st.differences) > 0 && st.Adopt == "" {
		st.refusal = new(catalog.Differs(&entry, st.differences))
	}
	return nil
}
