package awsiot

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

func describeEndpoint(r *call) (any, error) {
	if kind := r.query.Get("endpointType"); !slices.Contains([]string{"", "iot:Data", "iot:Data-ATS", "iot:Jobs"}, kind) {
		return nil, invalid("Turnstone has no endpoint of the type %.100q", kind)
	}
	return fields{"endpointAddress": cmp.Or(r.settings.Endpoint, r.From.HostName)}, nil
}

// An attributePayload sets or changes attributes.
type attributePayload struct {
	Attributes map[string]string `json:"attributes"`
	Merge      bool              `json:"merge"`
}

// applyTo returns attributes after the payload, which may be nil. An empty value removes an attribute.
func (p *attributePayload) applyTo(before map[string]string) map[string]string {
	if p == nil {
		return before
	}
	after := make(map[string]string)
	if p.Merge {
		maps.Copy(after, before)
	}
	maps.Copy(after, p.Attributes)
	maps.DeleteFunc(after, func(_, value string) bool { return value == "" })
	return after
}

// pairs returns attributes that a response has even if there are none.
func pairs(attributes map[string]string) map[string]string {
	if attributes == nil {
		return map[string]string{}
	}
	return attributes
}

// createOrMatch creates an object. It succeeds also if there is one that is equal.
func createOrMatch[T any](r *call, in *document.Table[T], name string, v T, isEqual func(*T) bool) (*T, error) {
	created, err := in.Create(r.ctx, name, v)
	if errors.Is(err, document.ErrExists) {
		if present, _ := in.Get(r.ctx, name); present != nil && isEqual(present) {
			return present, nil
		}
	}
	return created, err
}

// inUseIsInvalid has the operations that lack DeleteConflictException report it as the API does.
func inUseIsInvalid(err error) error {
	if errors.Is(err, registry.ErrInUse) {
		return invalid("%v", err)
	}
	return registry.IgnoreAbsence(err)
}

type createThingRequest struct {
	Type       string            `json:"thingTypeName"`
	Attributes *attributePayload `json:"attributePayload"`
}

func createThing(r *call, in createThingRequest) (any, error) {
	want := registry.Device{Name: r.args[0], Type: in.Type, Attributes: in.Attributes.applyTo(nil)}
	d, err := createOrMatch(r, &r.registry.Devices, want.Name, want, func(d *registry.Device) bool {
		return d.Type == want.Type && maps.Equal(d.Attributes, want.Attributes)
	})
	if err != nil {
		return nil, err
	}
	return fields{"thingName": d.Name, "thingArn": r.arn(kindThing, d.Name), "thingId": d.UID}, nil
}

func (r *call) thingFields(d *registry.Device) fields {
	return fields{"thingName": d.Name, "thingArn": r.arn(kindThing, d.Name), "thingTypeName": d.Type, "attributes": pairs(d.Attributes), "version": d.Version}
}

func describeThing(r *call, d *registry.Device) (any, error) {
	out := r.thingFields(d)
	out["thingId"], out["defaultClientId"] = d.UID, d.Name
	return out, nil
}

type updateThingRequest struct {
	Type       string            `json:"thingTypeName"`
	RemoveType bool              `json:"removeThingType"`
	Attributes *attributePayload `json:"attributePayload"`
	Version    *uint64           `json:"expectedVersion"`
}

func updateThing(r *call, in updateThingRequest) (any, error) {
	_, err := r.registry.Devices.Update(r.ctx, r.args[0], func(d *registry.Device) error {
		if d.Type, d.Attributes = cmp.Or(in.Type, d.Type), in.Attributes.applyTo(d.Attributes); in.RemoveType {
			d.Type = ""
		}
		return registry.CheckVersion(in.Version, d.Version)
	})
	return nil, err
}

// deletion returns the operation that deletes a thing or a group, unless the request expects another version.
func deletion(remove func(*registry.Registry, context.Context, string, *uint64) error) func(*call) (any, error) {
	return func(r *call) (any, error) {
		version, err := optionalNumber("expectedVersion", r.query.Get("expectedVersion"))
		if err != nil {
			return nil, err
		}
		return nil, inUseIsInvalid(remove(r.registry, r.ctx, r.args[0], version))
	}
}

func listThings(r *call) (any, error) {
	items := r.registry.Devices.All
	if name := r.query.Get("thingTypeName"); name != "" {
		items = listingIn(name, r.registry.DevicesOfType)
	}
	name, wanted, isPrefix := r.query.Get("attributeName"), r.query.Get("attributeValue"), r.flag("usePrefixAttributeValue")
	return page(r, "things", items, func(d *registry.Device) (string, any) {
		value, has := d.Attributes[name]
		return d.Name, only(name == "" || has && (wanted == "" || value == wanted || isPrefix && strings.HasPrefix(value, wanted)), r.thingFields(d))
	})
}

type createTypeRequest struct {
	Properties struct {
		Description string   `json:"thingTypeDescription"`
		Attributes  []string `json:"searchableAttributes"`
	} `json:"thingTypeProperties"`
	Tags tagList `json:"tags"`
}

func createType(r *call, in createTypeRequest) (any, error) {
	want := registry.Type{Name: r.args[0], Meta: in.Tags.meta(), Description: in.Properties.Description, Attributes: in.Properties.Attributes}
	t, err := createOrMatch(r, &r.registry.Types, want.Name, want, func(t *registry.Type) bool {
		return t.Description == want.Description && slices.Equal(t.Attributes, want.Attributes)
	})
	if err != nil {
		return nil, err
	}
	return fields{"thingTypeName": t.Name, "thingTypeArn": r.arn(kindType, t.Name), "thingTypeId": t.UID}, nil
}

func (r *call) typeFields(t *registry.Type) fields {
	return fields{
		"thingTypeName": t.Name, "thingTypeArn": r.arn(kindType, t.Name), "thingTypeId": t.UID,
		"thingTypeProperties": fields{"thingTypeDescription": t.Description, "searchableAttributes": only(t.Attributes != nil, t.Attributes)},
		"thingTypeMetadata":   fields{"deprecated": !t.Deprecated.IsZero(), "deprecationDate": date(t.Deprecated), "creationDate": date(t.Created)},
	}
}

func describeType(r *call, t *registry.Type) (any, error) {
	return r.typeFields(t), nil
}

type deprecateTypeRequest struct {
	Undo bool `json:"undoDeprecate"`
}

func deprecateType(r *call, in deprecateTypeRequest) (any, error) {
	_, err := r.registry.Types.Update(r.ctx, r.args[0], func(t *registry.Type) error {
		if t.Deprecated = time.Now().UTC(); in.Undo {
			t.Deprecated = time.Time{}
		}
		return nil
	})
	return nil, err
}

func deleteType(r *call) (any, error) {
	return nil, inUseIsInvalid(r.registry.Types.Delete(r.ctx, r.args[0], nil))
}

func listTypes(r *call) (any, error) {
	name := r.query.Get("thingTypeName")
	return page(r, "thingTypes", r.registry.Types.All, func(t *registry.Type) (string, any) {
		return t.Name, only(name == "" || name == t.Name, r.typeFields(t))
	})
}
