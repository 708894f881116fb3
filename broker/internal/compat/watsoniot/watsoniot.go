// Package watsoniot is the dialect of the Watson IoT Platform. It only translates. A device or a gateway is the device TYPE:ID of
// service/fleet, its details are that device's documents, and a management request is a job. An API key is a user.
//
//	watsoniot.go     client ids and logins
//	vendor.go        the row in the server's table, and the first credentials
//	topic.go         topics, their short forms for devices, and the notices of gateways
//	monitor.go       the retained states of connections
//	api.go           HTTP: routes, errors and lists
//	event.go         publishing over HTTP, and the last events
//	device.go        devices in the registry, with their type.go, details.go and policy.go
//	manage.go        device management, over MQTT and HTTP
//	request.go       management requests
package watsoniot

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/job"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// A Dialect serves one fleet.
type Dialect struct {
	fleets   *fleet.Service
	settings config.Fleet
}

var _ interface {
	deviceapi.Dialect
	dialect.Logins
	dialect.Publishing
	dialect.Subscribing
	dialect.Refusals
	dialect.Reporter
	job.Notifier
} = (*Dialect)(nil)

// New returns the dialect for an entry of config.Config.AllFleets.
func New(fleets *fleet.Service, settings config.Fleet) fleet.Dialect {
	return &Dialect{fleets: fleets, settings: settings}
}

func (d *Dialect) fleet() (*fleet.Fleet, error) { return d.fleets.In(d.settings.VirtualHost) }

// A deviceID names a device or a gateway.
type deviceID struct {
	Type string `json:"typeId"`
	ID   string `json:"deviceId"`
}

// name returns its name in the registry.
func (d deviceID) name() string { return d.Type + ":" + d.ID }

// deviceNamed is the reverse of name.
func deviceNamed(name string) (d deviceID) {
	d.Type, d.ID, _ = strings.Cut(name, ":")
	return d
}

func (d deviceID) check() error { return cmp.Or(checkID("type", d.Type), checkID("device", d.ID)) }

var validID = regexp.MustCompile(`^[A-Za-z0-9_.-]{1,36}$`)

func checkID(noun, id string) error {
	if !validID.MatchString(id) {
		return registry.Invalid("the id of a %s must have 1 to 36 letters, digits or characters of _.- and is %.100q", noun, id)
	}
	return nil
}

// A class is the first field of a client id.
type class string

const (
	ofDevice      class = "d"
	ofGateway     class = "g"
	ofApplication class = "a"
	ofSharing     class = "A" // an application whose instances share their subscriptions
)

// A client is what a client id says: CLASS:ORG:TYPE:ID, CLASS:ORG:APP or A:ORG:APP:INSTANCE. The zero client has none of these.
type client struct {
	class                               class
	organization, application, instance string
	deviceID
}

func parseClient(id string) (c client) {
	const most = 4
	f := strings.SplitN(id, ":", most)
	switch k := class(f[0]); {
	case len(f) == most && (k == ofDevice || k == ofGateway):
		return client{class: k, organization: f[1], deviceID: deviceID{f[2], f[3]}}
	case len(f) == most && k == ofSharing:
		return client{class: k, organization: f[1], application: f[2], instance: f[3]}
	case len(f) == most-1 && (k == ofApplication || k == ofSharing):
		return client{class: k, organization: f[1], application: f[2]}
	}
	return c
}

func (c client) isRegistered() bool { return c.class == ofDevice || c.class == ofGateway }

func (c client) isValid() bool {
	if c.isRegistered() {
		return c.check() == nil
	}
	return validID.MatchString(c.application)
}

// clientOf returns what a peer is. At other listeners, a user can have the client id of a device.
func clientOf(user, clientID string) client {
	if c := parseClient(clientID); c.isValid() && (!c.isRegistered() || user == auth.DevicePrefix+c.name()) {
		return c
	}
	return client{}
}

func clientWith(a *auth.Access) client { return clientOf(a.User(), a.ClientID()) }

func (d *Dialect) clientID(k class, of deviceID) string {
	return string(k) + ":" + d.settings.Organization + ":" + of.name()
}

// tokenUser is the user name of all devices and gateways.
const tokenUser = "use-token-auth"

// Login implements dialect.Logins. A client whose id has another form logs in as an ordinary client.
func (d *Dialect) Login(sent auth.Credentials) (dialect.Login, error) {
	l, c := dialect.Login{User: sent.User, ClientID: sent.ClientID}, parseClient(sent.ClientID)
	switch {
	case c.class == "" && sent.User != tokenUser:
	case !c.isValid():
		return l, &auth.Failure{Err: auth.ErrClientID, Why: "it must be d:ORG:TYPE:ID, g:ORG:TYPE:ID, a:ORG:APP or A:ORG:APP, with ids of 1 to 36 letters, digits or characters of _.-"}
	case c.organization != d.settings.Organization:
		return l, &auth.Failure{Err: auth.ErrClientID, Why: "the fleet's organization is " + d.settings.Organization + ": see fleets in the broker's configuration"}
	case !c.isRegistered():
		l.Instance = c.class == ofSharing && c.instance == ""
	case sent.User != tokenUser:
		return l, auth.OpenRefusal("the user name of a device or a gateway must be %s", tokenUser)
	default:
		l.Device = c.name()
	}
	return l, nil
}
