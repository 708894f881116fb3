package watsoniot

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// The first levels of topics.
const (
	messaging   = "iot-2"
	fromDevices = "iotdevice-1" // of device management
	toDevices   = "iotdm-1"
)

// The levels behind a device that begin events and commands.
const (
	ofEvents   = "evt"
	ofCommands = "cmd"
)

const maxPayload = 128 << 10

// shortForm is the view in which a device gets its topics, without its type and id.
const shortForm dialect.View = 1

// A place is a topic or a filter in the form ROOT/type/TYPE/id/ID/REST. The short form ROOT/REST has no device.
type place struct {
	root string
	deviceID
	rest string
}

// placeOf returns the zero place for a topic that is not the dialect's.
func placeOf(name string) place {
	root, rest, _ := strings.Cut(name, "/")
	if root != messaging && root != fromDevices && root != toDevices {
		return place{}
	}
	const levels = 5
	if l := strings.SplitN(rest, "/", levels); len(l) == levels && l[0] == "type" && l[2] == "id" {
		return place{root, deviceID{l[1], l[3]}, l[4]}
	}
	return place{root: root, rest: rest}
}

func (p place) String() string { return p.root + "/type/" + p.Type + "/id/" + p.ID + "/" + p.rest }

func (p place) isShort() bool { return p.root != "" && p.deviceID == deviceID{} }

// message returns the parts of the rest KIND/NAME/fmt/FORMAT. The kind is empty unless the topic is an event or a command.
func (p place) message() (kind, name, format string) {
	l := strings.Split(p.rest, "/")
	if p.root != messaging || len(l) != 4 || l[0] != ofEvents && l[0] != ofCommands || l[1] == "" || l[2] != "fmt" || l[3] == "" {
		return "", "", ""
	}
	return l[0], l[1], l[3]
}

func messageTopic(of deviceID, kind, name, format string) string {
	return place{messaging, of, kind + "/" + name + "/fmt/" + format}.String()
}

// Resolve implements dialect.Dialect.
func (d *Dialect) Resolve(name string) (dialect.Service, error) {
	p := placeOf(name)
	switch kind, _, _ := p.message(); {
	case p.root == "":
		return nil, nil
	case p.isShort() || kind == "" && (p.root != fromDevices || operations[p.rest] == nil):
		return nil, errcode.Errorf(errcode.Refused, "%.256q is reserved: it is no event, command or management request of a device", name)
	case p.check() != nil:
		return nil, errcode.Errorf(errcode.BadTopic, "%v", p.check())
	case kind != "":
		return nil, nil
	}
	return func(ctx context.Context, r *dialect.Request) error { return d.serveDevice(ctx, r, p) }, nil
}

// Inbound implements dialect.Publishing.
func (d *Dialect) Inbound(a *auth.Access, name string) (dialect.Inbound, error) {
	p, c := placeOf(name), clientWith(a)
	if p.root == "" {
		return dialect.Inbound{Topic: name}, nil
	}
	if p.isShort() && c.class == ofDevice {
		p.deviceID = c.deviceID
		name = p.String()
	}
	in := dialect.Inbound{Topic: name, ClearsRetain: true, MaxPayload: maxPayload, Prepare: d.registration(c, p.deviceID)}
	if kind, event, format := p.message(); kind == ofEvents {
		f, err := d.fleet()
		if err != nil {
			return in, err
		}
		device := p.name()
		in.Observe = func(payload []byte) { f.LastValues.Note(device, event, format, payload) }
		in.Store = func() { f.LastValues.Store(device) }
	}
	return in, nil
}

// Subscription implements dialect.Subscribing.
func (d *Dialect) Subscription(a *auth.Access, filter string) (dialect.Subscription, error) {
	s, p := dialect.Subscription{Filter: filter}, placeOf(filter)
	switch c := clientWith(a); {
	case c.class == ofDevice && p.isShort():
		p.deviceID = c.deviceID
		s.Filter, s.View = p.String(), shortForm
	case c.class == ofGateway && !strings.ContainsAny(p.name(), "+#"):
		s.Prepare = d.registration(c, p.deviceID)
	case c.class == ofSharing:
		if kind, _, _ := topic.Parse(filter); kind == topic.Plain {
			s.Filter = "$share/" + c.application + "/" + filter
		}
	}
	return s, nil
}

// Render implements dialect.Subscribing.
func (*Dialect) Render(_ dialect.View, name string, payload []byte) (string, []byte) {
	if p := placeOf(name); p.root != "" {
		name = p.root + "/" + p.rest
	}
	return name, payload
}

// registration returns the function that registers a device for which a gateway acts; nil if the client is none, or acts for itself.
func (d *Dialect) registration(c client, of deviceID) func(context.Context) error {
	if c.class != ofGateway || of == c.deviceID || of == (deviceID{}) {
		return nil
	}
	return func(ctx context.Context) error {
		f, err := d.fleet()
		if err != nil {
			return err
		}
		return registerBehind(ctx, f, c.deviceID, of)
	}
}

// Refused implements dialect.Refusals. A gateway stays connected, since it serves other devices too.
func (*Dialect) Refused(r *dialect.Refusal) dialect.Notice {
	c, p := clientWith(r.Access), placeOf(r.Topic)
	if c.class != ofGateway {
		return dialect.Notice{}
	}
	notice := struct {
		Request, Time, Topic, Type, Id, Client string //nolint:revive // as the payload spells it
		RC                                     int
		Message                                string
	}{"publish", date(time.Now()), r.Topic, p.Type, p.ID, r.Access.ClientID(), deviceapi.StatusOf(r.Err), r.Err.Error()}
	if r.Subscribe {
		notice.Request = "subscribe"
	}
	if errcode.CodeOf(r.Err) == 0 { // the packet is wrong
		notice.RC = http.StatusBadRequest
	}
	return dialect.Notice{Topic: place{messaging, c.deviceID, "notify"}.String(), Payload: deviceapi.Marshal(notice), KeepsConnection: true}
}

// date returns a time as the platform writes it; an empty text for the zero time.
func date(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format("2006-01-02T15:04:05.000Z")
}
