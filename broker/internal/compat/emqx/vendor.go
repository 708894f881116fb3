package emqx

import (
	"cmp"
	"context"
	"crypto/rand"
	"net"
	"net/netip"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/httpapi"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/compat"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Vendor is the row of EMQX in the server's table.
var Vendor = compat.Vendor{
	Dialect:               config.DialectEMQX,
	NewDialect:            NewDialect,
	BeginTrial:            beginTrial,
	Hint:                  `curl -u "$EMQX_API_KEY:$EMQX_API_SECRET" "$EMQX_API_URL/clients"`,
	UsesOrdinaryListeners: true,
	ExtendAdmin:           mountAPI,
}

// mountAPI serves /api/v5 if a fleet has the dialect.
func mountAPI(b *compat.Broker, o *httpapi.Options) {
	fleets := slices.DeleteFunc(b.Config.AllFleets(), func(f config.Fleet) bool { return f.Dialect != config.DialectEMQX })
	if len(fleets) > 0 {
		api := NewAPI(b.Management, fleets, b.Config.MQTT.Exchange)
		o.Mounts = append(o.Mounts, httpapi.Mount{Adapter: api, Folder: "/api/v5", StatusPaths: []string{"/status", "/api/v5/status"}})
	}
}

// beginTrial creates an API key and an MQTT user. The key is an administrator, since it bans clients and creates users.
func beginTrial(ctx context.Context, t *compat.Trial) ([]compat.Variable, bool, error) {
	const key, user = "first-key", "first-user"
	secrets, isFirst, err := t.CreateOnce(map[string]string{key: rand.Text(), user: rand.Text()}, func(secrets map[string]string) error {
		if err := t.CreateUserWith(ctx, key, object.UserSpec{Password: secrets[key], Tags: []string{string(management.Administrator)}}, compat.AllPermissions); err != nil {
			return err
		}
		return t.CreateUserWith(ctx, user, object.UserSpec{Password: secrets[user]}, compat.AllPermissions)
	})
	var api, host, port string
	for _, b := range t.Listeners { // the last one of a scheme counts, which for http is the dialect's own
		switch address, notTCP := netip.ParseAddrPort(b.Address); {
		case notTCP != nil:
		case b.Scheme == "http":
			api = "http://" + net.JoinHostPort(cmp.Or(cmp.Or(t.Fleet.HostNames...), compat.HostOf(address)), compat.PortOf(address)) + "/api/v5"
		case b.Scheme == "mqtt":
			host, port = compat.HostOf(address), compat.PortOf(address)
		}
	}
	login := user
	if t.Fleet.VirtualHost != object.DefaultVirtualHost {
		login = t.Fleet.VirtualHost + ":" + user
	}
	return []compat.Variable{
		{Name: "EMQX_API_URL", Value: api},
		{Name: "EMQX_API_KEY", Value: key},
		{Name: "EMQX_API_SECRET", Value: secrets[key], IsSecret: true},
		{Name: "MQTT_HOST", Value: host},
		{Name: "MQTT_PORT", Value: port},
		{Name: "MQTT_USERNAME", Value: login},
		{Name: "MQTT_PASSWORD", Value: secrets[user], IsSecret: true},
	}, isFirst, err
}
