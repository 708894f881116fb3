package registry

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/auth/devicepolicy"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The objects of a fleet appear in the tables as hub/document/declared.go describes. An object that has adopted an entry covers it, and
// Uncover removes that entry before the object changes, so that a former credential never returns.

// translator implements document.Translator.
type translator struct{ *Registry }

func (t translator) Translate(o *object.Object) []document.Document {
	switch o.Kind {
	case object.KindDevicePolicy:
		s := catalog.Stored[object.DevicePolicySpec](o)
		v := Revision{Number: 1, Created: s.Modified, Statements: Recode[[]devicepolicy.Statement](s.Statements), Source: s.Document}
		return t.Policies.Documents(o.Name, &Policy{Name: o.Name, Meta: metaOf(o, s.Times), Revisions: []Revision{v}, Current: 1, Last: 1})
	case object.KindDeviceGroup:
		s := catalog.Stored[object.DeviceGroupSpec](o)
		return t.Groups.Documents(o.Name, &Group{
			Name: o.Name, Meta: metaOf(o, s.Times), Parent: s.Parent, Description: s.Description, Attributes: s.Attributes, Version: 1, Policies: s.Policies,
		})
	case object.KindProvisioningTemplate:
		s := catalog.Stored[object.ProvisioningTemplateSpec](o)
		v := TemplateVersion{Number: 1, Created: s.Modified, Body: s.Body}
		return t.Templates.Documents(o.Name, &Template{
			Name: o.Name, Meta: metaOf(o, s.Times), Description: s.Description, Enabled: !s.Disabled, Versions: []TemplateVersion{v}, Current: 1, Last: 1,
		})
	}
	d, c := declaredDevice(o)
	if c == nil {
		return t.Devices.Documents(o.Name, d)
	}
	return append(t.Devices.Documents(o.Name, d), t.Credentials.Documents(c.ID, c)...)
}

func (translator) TableOf(collection string) string {
	switch collection[:strings.IndexByte(collection, '/')+1] {
	case membersOf, devicesOfType, devicesBehind:
		return devices
	case childrenOf, groupsWith:
		return groups
	case holdersOf:
		return credentials
	}
	return ""
}

func (t translator) Changed(k document.Key) { t.o.Changes.Note(t.o.VirtualHost, k) }

func metaOf(o *object.Object, t object.Times) Meta {
	h := Fingerprint(fmt.Append(nil, o.Key, t.Created.UnixNano()))
	uid := fmt.Sprintf("%s-%s-8%s-8%s-%s", h[:8], h[8:12], h[13:16], h[17:20], h[20:32]) // RFC 9562 §5.8
	return Meta{UID: uid, Created: t.Created, Modified: t.Modified}
}

// declaredDevice returns the entries of an object. The credential may be nil.
func declaredDevice(o *object.Object) (*Device, *Credential) {
	s := catalog.Stored[object.DeviceSpec](o)
	d := &Device{Name: o.Name, Meta: metaOf(o, s.Times), Type: s.Type, Attributes: s.Attributes, Version: 1, Groups: s.Groups}
	c, _ := credentialIn(s.DeviceCredential) // CheckDevice has read it
	if c.ID == "" {
		return d, nil
	}
	d.Credentials = []string{c.ID}
	c.Meta, c.Policies, c.Devices, c.Exclusive = d.Meta, s.Policies, []string{o.Name}, true
	if s.Disabled {
		c.Status = Inactive
	}
	return d, &c
}

// credentialIn returns the active credential of a stored form. Its ID is empty if there is none.
func credentialIn(c object.DeviceCredential) (Credential, error) {
	if c.Certificate != "" {
		return FromCertificate(c.Certificate, Active)
	}
	return Credential{ID: c.TokenID, Status: Active}, nil
}

// Recode converts between types with the same JSON.
func Recode[To any](from any) (to To) {
	text, err := json.Marshal(from)
	if err == nil {
		err = json.Unmarshal(text, &to)
	}
	if err != nil {
		panic(fmt.Sprintf("%T does not have the JSON of %T: %v", from, to, err))
	}
	return to
}

// Uncover precedes every change of an object, and removes the entries that it covers. With keepsDevice, a device gets an entry without
// credentials in their place.
func (r *Registry) Uncover(ctx context.Context, o *object.Object, keepsDevice bool) error {
	switch o.Kind {
	case object.KindDevicePolicy:
		return r.Policies.Uncover(ctx, r.stored, o.Name, nil)
	case object.KindDeviceGroup:
		return r.Groups.Uncover(ctx, r.stored, o.Name, nil)
	case object.KindProvisioningTemplate:
		return r.Templates.Uncover(ctx, r.stored, o.Name, nil)
	}
	d, c := declaredDevice(o)
	if c != nil {
		if err := r.Credentials.Uncover(ctx, r.stored, c.ID, nil); err != nil {
			return err
		}
	}
	d.Credentials = nil
	if !keepsDevice {
		d = nil
	}
	return r.Devices.Uncover(ctx, r.stored, o.Name, d)
}

// SpecOf returns the spec that an entry has or would have as an object, as this node's replicas have it; nil if there is no such entry.
func (r *Registry) SpecOf(k object.Key) (spec any, _ error) {
	switch k.Kind {
	case object.KindDevicePolicy:
		p, err := r.Policies.Peek(k.Name)
		if p == nil {
			return nil, err
		}
		v := orZero(p.Revision(p.Current))
		return object.DevicePolicySpec{Statements: Recode[[]object.DeviceStatement](v.Statements), Document: v.Source}, nil
	case object.KindDeviceGroup:
		g, err := r.Groups.Peek(k.Name)
		if g == nil {
			return nil, err
		}
		return object.DeviceGroupSpec{Parent: g.Parent, Description: g.Description, Attributes: g.Attributes, Policies: g.Policies}, nil
	case object.KindProvisioningTemplate:
		t, err := r.Templates.Peek(k.Name)
		if t == nil {
			return nil, err
		}
		v, err := t.Version(t.Current)
		return object.ProvisioningTemplateSpec{Body: v.Body, Description: t.Description, Disabled: !t.Enabled}, err
	}
	d, err := r.Devices.Peek(k.Name)
	if d == nil {
		return nil, err
	}
	s := object.DeviceSpec{Type: d.Type, Attributes: d.Attributes, Groups: d.Groups}
	if len(d.Credentials) == 0 {
		return s, nil
	}
	c, err := r.Credentials.Peek(d.Credentials[0])
	s.Policies, s.Disabled = orZero(c).Policies, orZero(c).Status != Active
	return s, err
}

// CheckUnused returns an error with ErrInUse if other entries refer to a policy or a group.
func (r *Registry) CheckUnused(ctx context.Context, k object.Key) error {
	if k.Kind == object.KindDevicePolicy {
		return r.checkUnattached(ctx, k.Name)
	}
	if err := r.checkChildless(ctx, k.Name); err != nil {
		return err
	}
	return r.checkUnused(ctx, membersOf+k.Name, "group %q has devices: take them out first", k.Name)
}
