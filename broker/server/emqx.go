package server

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
	"github.com/turnstone-mq/turnstone/broker/internal/compat/emqx"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/object"
)

var emqxDialect = fleetDialect{
	new:                   func(s *fleet.Service, f config.Fleet) fleet.Dialect { return emqx.NewDialect(s, f) },
	begin:                 beginEMQX,
	hint:                  `curl -u "$EMQX_API_KEY:$EMQX_API_SECRET" "$EMQX_API_URL/clients"`,
	usesOrdinaryListeners: true,
}

// emqxAPI returns the API of the fleets with that dialect; nil if there is none.
func (s *Server) emqxAPI() []httpapi.Mount {
	fleets := slices.DeleteFunc(s.options.Config.AllFleets(), func(f config.Fleet) bool { return f.Dialect != config.DialectEMQX })
	if len(fleets) == 0 {
		return nil
	}
	api := emqx.NewAPI(s.management, fleets, s.options.Config.MQTT.Exchange)
	return []httpapi.Mount{{Adapter: api, Folder: "/api/v5", StatusPaths: []string{"/status", "/api/v5/status"}}}
}

// beginEMQX creates an API key and an MQTT user. The key is an administrator, since it bans clients and creates users.
func beginEMQX(ctx context.Context, t *fleetTrial) ([]clientVariable, bool, error) {
	const key, user = "first-key", "first-user"
	secrets, isFirst, err := t.createOnce(map[string]string{key: rand.Text(), user: rand.Text()}, func(secrets map[string]string) error {
		if err := t.createUserWith(ctx, key, object.UserSpec{Password: secrets[key], Tags: []string{string(management.Administrator)}}, allPermissions); err != nil {
			return err
		}
		return t.createUserWith(ctx, user, object.UserSpec{Password: secrets[user]}, allPermissions)
	})
	var api, host, port, login string
	for _, b := range t.bound { // the last one of a scheme counts, which for http is the dialect's own
		switch address, notTCP := netip.ParseAddrPort(b.Address); {
		case notTCP != nil:
		case b.Scheme == "http":
			api = "http://" + net.JoinHostPort(cmp.Or(cmp.Or(t.fleet.HostNames...), hostOf(address)), portOf(address)) + "/api/v5"
		case b.Scheme == "mqtt":
			host, port = hostOf(address), portOf(address)
		}
	}
	if login = user; t.fleet.VirtualHost != object.DefaultVirtualHost {
		login = t.fleet.VirtualHost + ":" + user
	}
	return []clientVariable{
		{name: "EMQX_API_URL", value: api},
		{name: "EMQX_API_KEY", value: key},
		{name: "EMQX_API_SECRET", value: secrets[key], isSecret: true},
		{name: "MQTT_HOST", value: host},
		{name: "MQTT_PORT", value: port},
		{name: "MQTT_USERNAME", value: login},
		{name: "MQTT_PASSWORD", value: secrets[user], isSecret: true},
	}, isFirst, err
}
