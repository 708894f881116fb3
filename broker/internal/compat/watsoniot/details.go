package watsoniot

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/model/jsondoc"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/devicedoc"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// details are the main document of a device. The names of the fields are on disk.
type details struct {
	traits
	Status     json.RawMessage `json:"status,omitempty"`
	Location   *location       `json:"location,omitempty"`
	Management *management     `json:"mgmt,omitempty"` // nil unless the device is managed
}

// traits describe a device, or the devices of a type.
type traits struct {
	Info     map[string]string `json:"deviceInfo,omitzero"`
	Metadata json.RawMessage   `json:"metadata,omitempty"`
}

// update merges the members of deviceInfo, and replaces the metadata. What is absent, null or empty stays.
func (t *traits) update(with traits) (err error) {
	info := make(map[string]string)
	maps.Copy(info, t.Info)
	for name, value := range with.Info {
		if value != "" {
			info[name] = value
		}
	}
	t.Info = info
	t.Metadata, err = replaced("metadata", t.Metadata, with.Metadata)
	return err
}

// shown returns the traits with empty objects for absent ones.
func (t traits) shown() traits {
	if t.Info == nil {
		t.Info = map[string]string{}
	}
	if t.Metadata == nil {
		t.Metadata = json.RawMessage("{}")
	}
	return t
}

// replaced returns a new object, or the old one if the new one is absent or null.
func replaced(field string, old, with json.RawMessage) (json.RawMessage, error) {
	switch v := jsondoc.Value(with); {
	case v == nil, v.IsNull():
		return old, nil
	case !v.IsObject():
		return nil, registry.Invalid("%s must be an object", field)
	}
	return with, nil
}

type location struct {
	Longitude *float64 `json:"longitude"`
	Latitude  *float64 `json:"latitude"`
	Elevation *float64 `json:"elevation,omitempty"`
	Accuracy  *float64 `json:"accuracy,omitempty"`
	Measured  string   `json:"measuredDateTime,omitempty"`
	Updated   string   `json:"updatedDateTime,omitempty"`
}

func (d *details) setLocation(l location) error {
	within := func(degrees *float64, most float64) bool {
		return degrees != nil && -most <= *degrees && *degrees <= most
	}
	if !within(l.Longitude, 180) || !within(l.Latitude, 90) {
		return registry.Invalid("a location needs a longitude from -180 to 180 and a latitude from -90 to 90")
	}
	l.Updated = date(time.Now())
	l.Measured, d.Location = cmp.Or(l.Measured, l.Updated), &l
	return nil
}

// read returns a document of a registered device with its version; the zero value if it has none yet.
func read[T any](ctx context.Context, f *fleet.Fleet, of deviceID, name string) (v *T, version uint64, err error) {
	if _, err := f.Registry.Devices.Get(ctx, of.name()); err != nil {
		return nil, 0, err
	}
	return readDocument[T](ctx, f, of.name(), name)
}

func readDocument[T any](ctx context.Context, f *fleet.Fleet, device, name string) (v *T, version uint64, err error) {
	d, err := f.Documents.Get(ctx, devicedoc.Target{Device: device, Name: name})
	if v = new(T); err != nil {
		return v, 0, registry.IgnoreAbsence(err)
	}
	if err := json.Unmarshal(d.Body, v); err != nil {
		return nil, 0, registry.Invalid("document %q of device %q was changed to another form: %v", name, device, err)
	}
	return v, d.Version, nil
}

// edit has a function change a document of a registered device, and returns the result. The function may run several times.
func edit[T any](ctx context.Context, f *fleet.Fleet, of deviceID, name string, change func(*T) error) (*T, error) {
	const attempts = 16
	for i := 1; ; i++ {
		v, version, err := read[T](ctx, f, of, name)
		if err == nil {
			err = change(v)
		}
		if err == nil {
			err = write(ctx, f, devicedoc.Edit{Target: devicedoc.Target{Device: of.name(), Name: name}, Version: &version}, v)
		}
		if !errors.Is(err, registry.ErrVersion) || i == attempts {
			return v, err
		}
	}
}

func write(ctx context.Context, f *fleet.Fleet, e devicedoc.Edit, v any) (err error) {
	if e.Patch, err = bodyOf(v); err == nil {
		e.Replace = true
		_, err = f.Documents.Write(ctx, e)
	}
	return err
}

func bodyOf(v any) (jsondoc.Value, error) {
	body, err := jsondoc.Parse(deviceapi.Marshal(v), devicedoc.MaxDepth)
	if err != nil || len(body) > devicedoc.MaxBytes {
		return nil, registry.Invalid("the details of a device can have %d bytes and %d levels: %v", devicedoc.MaxBytes, devicedoc.MaxDepth, cmp.Or(err, devicedoc.ErrTooLarge))
	}
	return body, nil
}
