package registry

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
)

// A Type is a kind of device.
type Type struct {
	Name string `json:"name"`
	Meta
	Description string `json:"description,omitempty"`
	// Attributes name the attributes that its devices are expected to have. They are for people and tools, and restrict nothing.
	Attributes []string `json:"attributes,omitempty"`
	// Defaults is the main document with which a dialect begins its devices; nil for none.
	Defaults json.RawMessage `json:"defaults,omitempty"`
	// Deprecated is from when on it takes no more devices; zero while it does.
	Deprecated time.Time `json:"deprecated,omitzero"`
}

const maxDefaultsBytes = 16 << 10

func (r *Registry) prepareType(ctx context.Context, tx *document.Tx, before, t *Type) error {
	if t == nil {
		return r.checkUnused(ctx, devicesOfType+before.Name, "type %q still has devices", before.Name)
	}
	if len(t.Defaults) > maxDefaultsBytes {
		return Invalid("the defaults of type %q have %d bytes, and the limit is %d", t.Name, len(t.Defaults), maxDefaultsBytes)
	}
	attributes := make(map[string]string)
	for _, name := range t.Attributes {
		attributes[name] = ""
	}
	return cmp.Or(CheckName(types, t.Name), CheckDescription(t.Description), CheckPairs("attributes", attributes), t.Touch(tx))
}
