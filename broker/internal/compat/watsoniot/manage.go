package watsoniot

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// An exchange is a message of device management from a device, or from a gateway for one.
type exchange struct {
	Data      json.RawMessage `json:"d"`
	RequestID string          `json:"reqId"`
	Code      int             `json:"rc"`      // of a response
	Message   string          `json:"message"` // of a response

	ctx    context.Context
	fleet  *fleet.Fleet
	device deviceID
	// then, unless it is nil, follows the response.
	then func(*dialect.Request)
}

const responses = "response"

// operations has the topics on which devices publish, by their rests.
var operations = map[string]func(*exchange) error{
	"mgmt/manage":            (*exchange).manage,
	"mgmt/unmanage":          managed(func(x *exchange) error { return x.edit(func(d *details) error { d.Management = nil; return nil }) }),
	"device/update/location": managed((*exchange).locate),
	"add/diag/log":           managed(logs.receive),
	"add/diag/errorCodes":    managed(errorCodes.receive),
	"clear/diag/log":         managed(logs.clear),
	"clear/diag/errorCodes":  managed(errorCodes.clear),
	responses:                (*exchange).reportOutcome,
}

// serveDevice is the service of all operations.
func (d *Dialect) serveDevice(ctx context.Context, r *dialect.Request, p place) error {
	f, err := d.fleet()
	if err != nil {
		return err
	}
	x := &exchange{ctx: ctx, fleet: f, device: p.deviceID}
	err = f.Serve(ctx, len(r.Payload), func() error {
		if err := json.Unmarshal(r.Payload, x); err != nil || x.RequestID == "" {
			return registry.Invalid("the payload must be a JSON object with a text as reqId")
		}
		if register := d.registration(clientWith(r.Access), x.device); register != nil {
			if err := register(ctx); err != nil {
				return err
			}
		}
		return operations[p.rest](x)
	})
	switch {
	case deviceapi.IsUndecided(err):
		return err
	case p.rest == responses: // a response gets none
		return nil
	}
	response := struct {
		Code      int    `json:"rc"`
		Message   string `json:"message,omitempty"`
		RequestID string `json:"reqId"`
	}{Code: http.StatusOK, RequestID: x.RequestID}
	if err != nil {
		response.Code, response.Message = deviceapi.StatusOf(err), err.Error()
	}
	r.Respond(place{toDevices, x.device, responses}.String(), deviceapi.Marshal(response))
	if x.then != nil {
		x.then(r)
	}
	return nil
}

func (x *exchange) decode(into any) error {
	if x.Data != nil && json.Unmarshal(x.Data, into) != nil {
		return registry.Invalid("d is not an object with members of the right types")
	}
	return nil
}

func (x *exchange) edit(change func(*details) error) error {
	_, err := edit(x.ctx, x.fleet, x.device, "", change)
	return err
}

// management is what a device has said in its last request to be managed.
type management struct {
	Supports     map[string]bool `json:"supports"`
	Lifetime     int64           `json:"lifetime,omitempty"` // seconds until the device is dormant; zero is never
	LastActivity time.Time       `json:"lastActivityDateTime"`
	Dormant      bool            `json:"dormant"` // is set when it is shown
}

// shown completes a value, which may be nil.
func (m *management) shown() *management {
	if m != nil {
		m.Dormant = m.Lifetime > 0 && time.Since(m.LastActivity).Seconds() > float64(m.Lifetime)
	}
	return m
}

func (x *exchange) manage() error {
	in := struct {
		traits
		Supports map[string]bool `json:"supports"`
		Lifetime int64           `json:"lifetime"`
	}{Supports: map[string]bool{}}
	const minLifetime = 3600
	if err := x.decode(&in); err != nil {
		return err
	}
	if in.Lifetime != 0 && in.Lifetime < minLifetime {
		return registry.Invalid("lifetime must be 0 or at least %d seconds", minLifetime)
	}
	err := x.edit(func(d *details) error {
		d.Management = &management{Supports: in.Supports, Lifetime: in.Lifetime, LastActivity: time.Now().UTC().Truncate(time.Millisecond)}
		return d.update(in.traits)
	})
	if err == nil {
		x.then, err = x.resumeRequests()
	}
	return err
}

func managementOf(ctx context.Context, f *fleet.Fleet, of deviceID) (*management, error) {
	d, _, err := read[details](ctx, f, of, "")
	switch {
	case err != nil:
		return nil, err
	case d.Management == nil:
		return nil, errcode.Errorf(errcode.NotFound, "device %q is not managed: it must publish to mgmt/manage first", of.name())
	}
	return d.Management.shown(), nil
}

// managed restricts an operation to managed devices.
func managed(operation func(*exchange) error) func(*exchange) error {
	return func(x *exchange) error {
		if _, err := managementOf(x.ctx, x.fleet, x.device); err != nil {
			return err
		}
		return operation(x)
	}
}

func getManagement(c *call) (any, error) { return managementOf(c.ctx, c.Fleet, c.device()) }

func (x *exchange) locate() error {
	var l location
	if err := x.decode(&l); err != nil {
		return err
	}
	return x.edit(func(d *details) error { return d.setLocation(l) })
}

func getLocation(c *call) (any, error) {
	d, _, err := read[details](c.ctx, c.Fleet, c.device(), "")
	if err != nil || d.Location == nil {
		return nil, cmp.Or[error](err, errcode.Errorf(errcode.NotFound, "device %q has no location", c.device().name()))
	}
	return d.Location, nil
}

func putLocation(c *call, l location) (any, error) {
	d, err := edit(c.ctx, c.Fleet, c.device(), "", func(d *details) error { return d.setLocation(l) })
	if err != nil {
		return nil, err
	}
	return d.Location, nil
}

// A diagnosis is a document of a device with its newest entries of a kind. The name is on disk.
type diagnosis string

const (
	logs       diagnosis = "logs"
	errorCodes diagnosis = "error-codes"

	maxEntries    = 25
	maxEntryBytes = 2 << 10
)

type entries struct {
	Entries []entry `json:"entries"` // the newest first
}

type entry struct {
	ID        string  `json:"id,omitempty"`
	Timestamp string  `json:"timestamp"`
	ErrorCode *int64  `json:"errorCode,omitempty"`
	Message   *string `json:"message,omitempty"`
	Severity  *int    `json:"severity,omitempty"`
	Data      *string `json:"data,omitempty"`
	deviceID
}

func (k diagnosis) edit(ctx context.Context, f *fleet.Fleet, of deviceID, change func([]entry) []entry) error {
	_, err := edit(ctx, f, of, string(k), func(d *entries) error {
		d.Entries = change(d.Entries)
		return nil
	})
	return err
}

func (k diagnosis) add(ctx context.Context, f *fleet.Fleet, of deviceID, e entry) error {
	e.ID, e.deviceID, e.Timestamp = registry.NewUID(), of, cmp.Or(e.Timestamp, date(time.Now()))
	switch {
	case k == errorCodes && e.ErrorCode == nil:
		return registry.Invalid("errorCode is missing")
	case len(deviceapi.Marshal(e)) > maxEntryBytes:
		return registry.Invalid("an entry can have at most %d bytes", maxEntryBytes)
	case k == logs: // the SDK for Python requires all three
		e.Severity, e.Message, e.Data = cmp.Or(e.Severity, new(0)), cmp.Or(e.Message, new("")), cmp.Or(e.Data, new(""))
	}
	return k.edit(ctx, f, of, func(all []entry) []entry { return append([]entry{e}, all[:min(len(all), maxEntries-1)]...) })
}

func (k diagnosis) receive(x *exchange) error {
	var e entry
	if err := x.decode(&e); err != nil {
		return err
	}
	return k.add(x.ctx, x.fleet, x.device, e)
}

func (k diagnosis) clear(x *exchange) error {
	return k.edit(x.ctx, x.fleet, x.device, func([]entry) []entry { return nil })
}

func (k diagnosis) post(c *call, e entry) (any, error) {
	return nil, k.add(c.ctx, c.Fleet, c.device(), e)
}

// list returns all entries, or the one that the path names.
func (k diagnosis) list(c *call) (any, error) {
	d, _, err := read[entries](c.ctx, c.Fleet, c.device(), string(k))
	switch {
	case err != nil:
		return nil, err
	case c.arg(2) == "":
		return append([]entry{}, d.Entries...), nil
	}
	if i := slices.IndexFunc(d.Entries, func(e entry) bool { return e.ID == c.args[2] }); i >= 0 {
		return d.Entries[i], nil
	}
	return nil, errcode.Errorf(errcode.NotFound, "device %q has no entry %.100q", c.device().name(), c.args[2])
}

// delete removes all entries, or the one that the path names.
func (k diagnosis) delete(c *call) (any, error) {
	return nil, k.edit(c.ctx, c.Fleet, c.device(), func(all []entry) []entry {
		return slices.DeleteFunc(all, func(e entry) bool { return c.arg(2) == "" || e.ID == c.args[2] })
	})
}
