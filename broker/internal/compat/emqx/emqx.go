// Package emqx is the dialect of EMQX 5. It only translates. Package httpapi logs in the callers of /api/v5 and bounds their requests, and
// package management decides what they may do. An API key is a user.
//
//	emqx.go      the topics: $queue/, and the events of clients
//	vendor.go    the row in the server's table, and the first credentials
//	api.go       routes and errors, with request.go for bodies, pages and the catalogue
//	message.go   publishing, and retained messages
//	client.go    clients, subscriptions and nodes
//	user.go      users and API keys, with ban.go
//	access.go    access rules as roles, with aclfile.go
//	rule.go      rules, with republish.go, and webhook.go for connectors and actions
//	trace.go     traces
package emqx

import (
	"net/netip"
	"strings"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/internal/model/rulesql"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A Dialect is the topics of one virtual host. EMQX has no registry of devices, so they keep Turnstone's own requests.
type Dialect struct {
	deviceapi.Native
	node func() string
}

var _ interface {
	deviceapi.Dialect
	dialect.Subscribing
	dialect.Reporter
} = (*Dialect)(nil)

// NewDialect returns the dialect for an entry of config.Config.AllFleets.
func NewDialect(fleets *fleet.Service, f config.Fleet) fleet.Dialect {
	return &Dialect{deviceapi.Native{Fleets: fleets, VirtualHost: f.VirtualHost}, sync.OnceValue(fleets.Hub().Node().NodeName)}
}

// A filter below queuePrefix is shared in a group of that name.
const queuePrefix, sharePrefix = "$queue/", "$share/"

// Subscription implements dialect.Subscribing.
func (*Dialect) Subscription(_ *auth.Access, filter string) (dialect.Subscription, error) {
	if strings.HasPrefix(filter, queuePrefix) {
		filter = sharePrefix + filter
	}
	return dialect.Subscription{Filter: filter}, nil
}

// Render implements dialect.Subscribing. The dialect has no views.
func (*Dialect) Render(_ dialect.View, topic string, payload []byte) (string, []byte) {
	return topic, payload
}

// Report implements dialect.Reporter. Like EMQX by default, it reports no subscriptions.
func (d *Dialect) Report(e *events.Event) []dialect.Message {
	if !strings.HasPrefix(e.Protocol, "MQTT") || e.Kind != object.EventConnected && e.Kind != object.EventDisconnected {
		return nil
	}
	now := e.Time.UnixMilli()
	f := fields{"clientid": e.ClientID, "username": e.User, "protocol": "mqtt", "ts": now}
	f.addProtocol(e.Protocol)
	if peer, err := netip.ParseAddrPort(e.Address); err == nil {
		f["ipaddress"] = peer.Addr().Unmap().String()
	}
	if e.Link != nil {
		local, _ := netip.ParseAddrPort(e.Link.Local) // a Unix socket has port 0
		f["sockport"] = local.Port()
	}
	if c := e.Connected; c != nil {
		f["connected_at"], f["keepalive"], f["clean_start"], f["expiry_interval"] = now, c.KeepAliveSeconds, c.CleanStart, c.SessionExpirySeconds
	}
	if e.Disconnected != nil {
		if f["disconnected_at"], f["reason"] = now, rulesql.DisconnectReason(e.Reason); e.Began > 0 {
			f["connected_at"] = e.Began / 1000
		}
	}
	return []dialect.Message{{Topic: "$SYS/brokers/" + d.node() + "/" + strings.TrimPrefix(e.Topic(), events.Prefix), Payload: deviceapi.Marshal(f)}}
}

// fields are a JSON object.
type fields map[string]any

var protocolVersions = map[string]int{"MQTT 3.1": 3, "MQTT 3.1.1": 4, "MQTT 5.0": 5}

func (f fields) addProtocol(name string) {
	if f["proto_name"] = "MQTT"; protocolVersions[name] != 0 {
		f["proto_ver"] = protocolVersions[name]
	}
}
