package server

import (
	"cmp"
	"context"
	"crypto/rand"
	"net"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/watsoniot"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
	"github.com/turnstone-mq/turnstone/broker/object"
)

var watsonIoT = fleetDialect{
	new: func(s *fleet.Service, f config.Fleet) fleet.Dialect { return watsoniot.New(s, f) },
	hostNames: func(f config.Fleet) []string {
		return []string{f.Organization + "." + watsonDomain(f), f.Organization + ".messaging." + watsonDomain(f)}
	},
	begin: beginWatsonIoT,
	hint:  `curl --cacert "$NODE_EXTRA_CA_CERTS" -u "$WIOTP_AUTH_KEY:$WIOTP_AUTH_TOKEN" "$WIOTP_API_URL/bulk/devices"`,
}

const firstType = "sensor"

// watsonDomain returns the name before which the SDKs put ORG. and ORG.messaging.
func watsonDomain(f config.Fleet) string {
	name := strings.TrimPrefix(strings.TrimPrefix(cmp.Or(f.HostNames...), f.Organization+"."), "messaging.")
	return cmp.Or(f.Endpoint, name, "localhost")
}

// beginWatsonIoT creates a device with a token, and an API key.
func beginWatsonIoT(ctx context.Context, t *fleetTrial) ([]clientVariable, bool, error) {
	key := "a-" + t.fleet.Organization + "-trial"
	fresh := map[string]string{"key": rand.Text(), "device": registry.NewToken()}
	secrets, isFirst, err := t.createOnce(fresh, func(secrets map[string]string) error {
		if err := t.createUser(ctx, key, object.UserSpec{Password: secrets["key"]}); err != nil {
			return err
		}
		f, err := t.fleets.In(t.fleet.VirtualHost)
		if err != nil {
			return err
		}
		return watsoniot.Register(ctx, f, firstType, firstDevice, secrets["device"])
	})
	address, domain := t.addresses[0], watsonDomain(t.fleet)
	if port := portOf(address); port != "443" { // the only way to tell the SDK the port of the API
		domain = net.JoinHostPort(domain, port) + "/" // the slash keeps the port that the SDK appends for MQTT out of the host
	}
	return []clientVariable{
		{name: "WIOTP_OPTIONS_DOMAIN", value: domain},
		{name: "WIOTP_OPTIONS_MQTT_PORT", value: portOf(address)},
		{name: "WIOTP_OPTIONS_MQTT_CAFILE", value: t.authority},
		{name: "NODE_EXTRA_CA_CERTS", value: t.authority},
		{name: "WIOTP_API_URL", value: "https://" + net.JoinHostPort(cmp.Or(cmp.Or(t.fleet.HostNames...), hostOf(address)), portOf(address)) + "/api/v0002"},
		{name: "WIOTP_AUTH_KEY", value: key},
		{name: "WIOTP_AUTH_TOKEN", value: secrets["key"], isSecret: true},
		{name: "WIOTP_IDENTITY_ORGID", value: t.fleet.Organization},
		{name: "WIOTP_IDENTITY_TYPEID", value: firstType},
		{name: "WIOTP_IDENTITY_DEVICEID", value: firstDevice},
		{name: "WIOTP_DEVICE_TOKEN", value: secrets["device"], isSecret: true}, // the SDKs read both tokens from WIOTP_AUTH_TOKEN
	}, isFirst, err
}
