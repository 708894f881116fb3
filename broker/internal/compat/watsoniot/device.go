package watsoniot

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"iter"
	"net/http"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/devicedoc"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

const (
	minToken, maxToken = 8, 128 // bytes of one that the caller chooses
	maxBulk            = 250
)

// A newDevice is a request to register a device.
type newDevice struct {
	deviceID
	Token string `json:"authToken"`
	traits
	Location *location `json:"location"`
}

// A device is a device as the API has it.
type device struct {
	deviceID
	ClientID string `json:"clientId"`
	Token    string `json:"authToken,omitempty"`
	details
	Registration struct {
		Date string `json:"date"`
	} `json:"registration"`
	GatewayType string `json:"gatewayTypeId,omitempty"`
	GatewayID   string `json:"gatewayId,omitempty"`
}

func entryOf(id deviceID) registry.Device {
	return registry.Device{Name: id.name(), Type: id.Type, Attributes: map[string]string{idAttribute: id.ID}}
}

// registerOnce adds a device with a result of registry.NewToken, and its type unless that exists. It does nothing if the device exists.
func registerOnce(ctx context.Context, f *fleet.Fleet, typeID, id, token string) error {
	_, err := f.Registry.Types.Create(ctx, typeID, registry.Type{Name: typeID})
	if registry.IgnoreExisting(err) == nil {
		_, err = register(ctx, f, newDevice{deviceID: deviceID{typeID, id}}, token)
	}
	return registry.IgnoreExisting(err)
}

// register adds a device. It gets a generated token unless the request has one. The credential comes first, and grants nothing until the device
// lists it. So a device never lacks its token.
func register(ctx context.Context, f *fleet.Fleet, in newDevice, generated string) (*registry.Device, error) {
	r := f.Registry
	if err := in.check(); err != nil {
		return nil, err
	}
	t, err := r.Types.Get(ctx, in.Type)
	if err != nil {
		return nil, err
	}
	first, err := in.details(t)
	if err != nil {
		return nil, err
	}
	if _, err := r.Devices.Get(ctx, in.name()); errcode.CodeOf(err) != errcode.NotFound {
		return nil, cmp.Or[error](err, errcode.Wrapf(errcode.Precondition, document.ErrExists, "device %q exists already", in.name()))
	}
	c, err := in.credential(ctx, r, classOf(t), generated)
	if err != nil {
		return nil, err
	}
	entry := entryOf(in.deviceID)
	entry.Credentials = []string{c.ID}
	created, err := r.Devices.Create(ctx, entry.Name, entry)
	if err != nil && !deviceapi.IsUndecided(err) {
		_, left := r.TakeCredential(ctx, entry.Name, c.ID)
		return nil, errors.Join(err, registry.IgnoreAbsence(left))
	}
	if err == nil && (len(first.Info) > 0 || first.Metadata != nil || first.Location != nil) {
		err = write(ctx, f, devicedoc.Edit{Target: devicedoc.Target{Device: entry.Name}}, first)
	}
	return created, err
}

func (in *newDevice) details(t *registry.Type) (d details, err error) {
	if d.traits, err = defaultsOf(t); err == nil {
		err = d.update(in.traits)
	}
	if err == nil && in.Location != nil {
		err = d.setLocation(*in.Location)
	}
	if err == nil {
		_, err = bodyOf(d)
	}
	return d, err
}

// credential stores the credential of a new device.
func (in *newDevice) credential(ctx context.Context, r *registry.Registry, k class, generated string) (c registry.Credential, err error) {
	switch {
	case in.Token == "":
		c = registry.Credential{ID: registry.Fingerprint([]byte(generated)), Status: registry.Active}
	case len(in.Token) < minToken || len(in.Token) > maxToken:
		return c, registry.Invalid("authToken must have %d to %d bytes", minToken, maxToken)
	default:
		if c, err = r.NewPassword(ctx, in.Token); err != nil {
			return c, err
		}
	}
	policy, err := ensurePolicy(ctx, r, k)
	if c.Policies, c.Devices, c.Exclusive = []string{policy}, []string{in.name()}, true; err == nil {
		_, err = r.Credentials.Create(ctx, c.ID, c)
	}
	return c, registry.IgnoreExisting(err) // registerOnce repeats a token after an interruption
}

// registerBehind adds a device for which a gateway acts, and its type, unless they exist. Such a device has no token.
func registerBehind(ctx context.Context, f *fleet.Fleet, gateway, id deviceID) error {
	r := f.Registry
	if err := id.check(); err != nil {
		return err
	}
	if found, err := f.Host.Documents().Has(r.Devices.Key(id.name())); found || err != nil {
		return err
	}
	if err := r.CheckRoomBehind(ctx, gateway.name()); errcode.CodeOf(err) == errcode.TooMany { // before a type is created
		return errcode.Errorf(errcode.Refused, "%v", err) // repeating the message would not help, and the gateway serves other devices
	} else if err != nil {
		return err
	}
	if _, err := r.Types.Create(ctx, id.Type, registry.Type{Name: id.Type}); registry.IgnoreExisting(err) != nil {
		return err
	}
	entry := entryOf(id)
	entry.Gateway = gateway.name()
	_, err := r.Devices.Create(ctx, entry.Name, entry)
	return registry.IgnoreExisting(err)
}

func (c *call) unregister(id deviceID) error {
	r := c.Fleet.Registry
	d, err := r.Devices.Get(c.ctx, id.name())
	for i := 0; err == nil && i < len(d.Credentials); i++ {
		_, err = r.TakeCredential(c.ctx, d.Name, d.Credentials[i])
	}
	if err == nil {
		err = r.DeleteDevice(c.ctx, d.Name, nil)
	}
	if err == nil {
		c.Fleet.Host.NewAnnouncer().Send(dialect.Message{Topic: monitorTopic(id), Retain: true})
	}
	return err
}

func (c *call) show(d *registry.Device) (*device, error) {
	stored, _, err := readDocument[details](c.ctx, c.Fleet, d.Name, "")
	if err != nil {
		return nil, err
	}
	t, err := c.Fleet.Registry.Types.Peek(d.Type)
	id, gateway := deviceNamed(d.Name), deviceNamed(d.Gateway)
	out := &device{deviceID: id, ClientID: c.dialect.clientID(classOf(cmp.Or(t, new(registry.Type))), id), details: *stored, GatewayType: gateway.Type, GatewayID: gateway.ID}
	out.traits, out.Management, out.Registration.Date = out.shown(), out.Management.shown(), date(d.Created)
	return out, err
}

func (c *call) add(in newDevice) (*device, error) {
	generated := registry.NewToken()
	d, err := register(c.ctx, c.Fleet, in, generated)
	if err != nil {
		return nil, err
	}
	out, err := c.show(d)
	if err == nil {
		out.Token = cmp.Or(in.Token, generated)
	}
	return out, err
}

func listDevices(c *call) (any, error) {
	r, typeID := c.Fleet.Registry, cmp.Or(c.arg(0), c.URL.Query().Get("typeId"))
	if len(c.args) > 0 {
		if _, err := r.Types.Get(c.ctx, typeID); err != nil {
			return nil, err
		}
	}
	all := func(ctx context.Context, after string) iter.Seq2[*registry.Device, error] {
		if typeID == "" {
			return r.Devices.All(ctx, after)
		}
		return r.DevicesOfType(ctx, typeID, after)
	}
	return page(c, all, func(d *registry.Device) string { return d.Name }, c.show, "typeId")
}

func createDevice(c *call, in newDevice) (any, error) {
	in.Type, c.args = c.args[0], append(c.args, in.ID) // for the audit log
	return c.add(in)
}

func getDevice(c *call) (any, error) {
	d, err := c.Fleet.Registry.Devices.Get(c.ctx, c.device().name())
	if err != nil {
		return nil, err
	}
	return c.show(d)
}

type deviceChange struct {
	traits
	Status json.RawMessage `json:"status"`
}

func updateDevice(c *call, in deviceChange) (any, error) {
	_, err := edit(c.ctx, c.Fleet, c.device(), "", func(d *details) (err error) {
		d.Status, err = replaced("status", d.Status, in.Status)
		return cmp.Or(err, d.update(in.traits))
	})
	if err != nil {
		return nil, err
	}
	return getDevice(c)
}

func deleteDevice(c *call) (any, error) { return nil, c.unregister(c.device()) }

// A result is the outcome for one device of a bulk request.
type result struct {
	deviceID
	ClientID string   `json:"clientId,omitempty"`
	Token    string   `json:"authToken,omitempty"`
	Success  bool     `json:"success"`
	Error    *failure `json:"error,omitempty"`
}

// bulk calls a function for each device of a request. If it fails for some, the status is 202.
func (c *call) bulk(all []newDevice, do func(newDevice, *result) error) (any, error) {
	if len(all) > maxBulk {
		return nil, registry.Invalid("a request can have at most %d devices", maxBulk)
	}
	results := make([]result, len(all))
	for i, in := range all {
		r := &results[i]
		r.deviceID = in.deviceID
		if err := do(in, r); err != nil {
			r.Error, _ = failureOf(err)
			c.status = http.StatusAccepted
		} else {
			r.Success, c.args = true, append(c.args, in.name()) // for the audit log
		}
	}
	return results, nil
}

func addDevices(c *call, all []newDevice) (any, error) {
	return c.bulk(all, func(in newDevice, r *result) error {
		d, err := c.add(in)
		if err == nil {
			r.ClientID, r.Token = d.ClientID, d.Token
		}
		return err
	})
}

func removeDevices(c *call, all []newDevice) (any, error) {
	if strings.HasPrefix(c.UserAgent(), "python-requests/") { // the SDK for Python takes 201 for a failure, and that for Node.js 200
		c.status = http.StatusOK
	}
	return c.bulk(all, func(in newDevice, _ *result) error { return registry.IgnoreAbsence(c.unregister(in.deviceID)) })
}
