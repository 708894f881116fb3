package watsoniot

import (
	"cmp"
	"encoding/json"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// The devices of a type with this tag are gateways.
const classTag, gatewayClass = "class", "gateway"

func classOf(t *registry.Type) class {
	if t.Tags[classTag] == gatewayClass {
		return ofGateway
	}
	return ofDevice
}

var classNames = map[class]string{ofDevice: "Device", ofGateway: "Gateway"}

// A deviceType is a type as the API has it.
type deviceType struct {
	ID          string  `json:"id"`
	Class       string  `json:"classId"`
	Description *string `json:"description,omitempty"`
	traits
	Created string `json:"createdDateTime,omitempty"`
	Updated string `json:"updatedDateTime,omitempty"`
}

// defaultsOf returns the traits that the devices of a type begin with.
func defaultsOf(t *registry.Type) (defaults traits, err error) {
	if t.Defaults != nil {
		err = json.Unmarshal(t.Defaults, &defaults)
	}
	return defaults, err
}

func (in *deviceType) applyTo(t *registry.Type) error {
	defaults, err := defaultsOf(t)
	if err == nil {
		err = defaults.update(in.traits)
	}
	t.Description, t.Defaults = *cmp.Or(in.Description, &t.Description), deviceapi.Marshal(defaults)
	return err
}

func showType(t *registry.Type, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	defaults, err := defaultsOf(t)
	return deviceType{t.Name, classNames[classOf(t)], &t.Description, defaults.shown(), date(t.Created), date(t.Modified)}, err
}

func listTypes(c *call) (any, error) {
	show := func(t *registry.Type) (any, error) { return showType(t, nil) }
	return page(c, c.Fleet.Registry.Types.All, func(t *registry.Type) string { return t.Name }, show)
}

func createType(c *call, in deviceType) (any, error) {
	t := registry.Type{Name: in.ID}
	switch in.Class {
	case classNames[ofGateway]:
		t.Tags = map[string]string{classTag: gatewayClass}
	case classNames[ofDevice], "":
	default:
		return nil, registry.Invalid("classId must be Device or Gateway")
	}
	if err := cmp.Or(checkID("type", in.ID), in.applyTo(&t)); err != nil {
		return nil, err
	}
	c.args = append(c.args, t.Name) // for the audit log
	return showType(c.Fleet.Registry.Types.Create(c.ctx, t.Name, t))
}

func getType(c *call) (any, error) { return showType(c.Fleet.Registry.Types.Get(c.ctx, c.args[0])) }

func updateType(c *call, in deviceType) (any, error) {
	return showType(c.Fleet.Registry.Types.Update(c.ctx, c.args[0], func(t *registry.Type) error {
		if cmp.Or(in.ID, t.Name) != t.Name || in.Class != "" && in.Class != classNames[classOf(t)] {
			return registry.Invalid("the id and the class of a type cannot be changed")
		}
		return in.applyTo(t)
	}))
}

func deleteType(c *call) (any, error) {
	return nil, c.Fleet.Registry.Types.Delete(c.ctx, c.args[0], nil)
}
