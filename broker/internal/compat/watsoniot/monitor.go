package watsoniot

import (
	"cmp"
	"net/netip"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A state is the payload of a monitoring topic.
type state struct {
	Action      string
	Time        string
	ClientAddr  string `json:",omitempty"`
	ClientID    string
	Port        uint16 `json:",omitempty"`
	Secure      *bool  `json:",omitempty"`
	Protocol    string `json:",omitempty"`
	User        string `json:",omitempty"`
	ConnectTime string `json:",omitempty"`
	CloseCode   *int   `json:",omitempty"`
	Reason      string `json:",omitempty"`
	ReadBytes   uint64 `json:",omitempty"`
	WriteBytes  uint64 `json:",omitempty"`
}

const connectAction = "Connect"

var protocols = map[string]string{"MQTT 3.1": "mqtt3", "MQTT 3.1.1": "mqtt4", "MQTT 5.0": "mqtt5"}

// closeCodes has the reasons with a code of the platform. The others have the reason code of MQTT 5.
var closeCodes = map[events.Reason]int{events.ByClient: 0, events.TakenOver: 288}

func monitorTopic(of deviceID) string { return place{messaging, of, "mon"}.String() }

func applicationTopic(id string) string { return messaging + "/app/" + id + "/mon" }

// Report implements dialect.Reporter.
func (d *Dialect) Report(e *events.Event) []dialect.Message {
	user := e.User
	if user == "" && e.Link == nil { // the client was lost, and only its node knew the user
		user = auth.DevicePrefix + parseClient(e.ClientID).name()
	}
	c := clientOf(user, e.ClientID)
	if c.class == "" || e.Kind != object.EventConnected && e.Kind != object.EventDisconnected {
		return nil
	}
	s, m := stateOf(e), dialect.Message{Topic: applicationTopic(c.application), Retain: true}
	if c.isRegistered() {
		m.Topic, s.User = monitorTopic(c.deviceID), tokenUser
	}
	m.Payload = deviceapi.Marshal(s)
	// A device that is being deleted loses its token first. A retained report of that could follow the removal of its state.
	if e.Kind == object.EventConnected || c.isRegistered() && e.Reason != events.Revoked && d.has(c.deviceID) {
		return []dialect.Message{m}
	}
	return []dialect.Message{{Topic: m.Topic, Payload: m.Payload}, {Topic: m.Topic, Retain: true}}
}

// has returns false if a device is not in the registry.
func (d *Dialect) has(device deviceID) bool {
	f, err := d.fleet()
	if err != nil {
		return false
	}
	found, err := f.Host.Documents().Has(f.Registry.Devices.Key(device.name()))
	return found || err != nil
}

func stateOf(e *events.Event) state {
	s := state{Action: connectAction, Time: date(e.Time), ClientID: e.ClientID, Protocol: protocols[e.Protocol], User: e.User, ConnectTime: date(e.Time)}
	if address, err := netip.ParseAddrPort(e.Address); err == nil {
		s.ClientAddr = address.Addr().Unmap().String()
	}
	link := cmp.Or(e.Link, new(events.Link))
	if local, err := netip.ParseAddrPort(link.Local); err == nil {
		s.Port, s.Secure = local.Port(), &link.Secure
	}
	if e.Kind == object.EventConnected {
		return s
	}
	code, ok := closeCodes[e.Reason]
	if !ok {
		code = e.Code
	}
	s.Action, s.ConnectTime, s.CloseCode, s.Reason = "Disconnect", "", &code, cmp.Or(e.Text, string(e.Reason))
	if s.ReadBytes, s.WriteBytes = link.ReceivedBytes, link.SentBytes; e.Began > 0 {
		s.ConnectTime = date(time.UnixMicro(e.Began))
	}
	return s
}
