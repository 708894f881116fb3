package watsoniot

import (
	"cmp"
	"context"
	"crypto/rand"
	"net"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/compat"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Vendor is the row of the Watson IoT Platform in the server's table.
var Vendor = compat.Vendor{
	Dialect:    config.DialectWatsonIoT,
	NewDialect: New,
	HostNames: func(f config.Fleet) []string {
		return []string{f.Organization + "." + domainOf(f), f.Organization + ".messaging." + domainOf(f)}
	},
	BeginTrial: beginTrial,
	Hint:       `curl --cacert "$NODE_EXTRA_CA_CERTS" -u "$WIOTP_AUTH_KEY:$WIOTP_AUTH_TOKEN" "$WIOTP_API_URL/bulk/devices"`,
}

const firstType = "sensor"

// domainOf returns the name before which the SDKs put ORG. and ORG.messaging.
func domainOf(f config.Fleet) string {
	name := strings.TrimPrefix(strings.TrimPrefix(cmp.Or(f.HostNames...), f.Organization+"."), "messaging.")
	return cmp.Or(f.Endpoint, name, "localhost")
}

// beginTrial creates a device with a token, and an API key.
func beginTrial(ctx context.Context, t *compat.Trial) ([]compat.Variable, bool, error) {
	key := "a-" + t.Fleet.Organization + "-trial"
	fresh := map[string]string{"key": rand.Text(), "device": registry.NewToken()}
	secrets, isFirst, err := t.CreateOnce(fresh, func(secrets map[string]string) error {
		if err := t.CreateUser(ctx, key, object.UserSpec{Password: secrets["key"]}); err != nil {
			return err
		}
		f, err := t.Fleets.In(t.Fleet.VirtualHost)
		if err != nil {
			return err
		}
		return registerOnce(ctx, f, firstType, compat.FirstDevice, secrets["device"])
	})
	address, domain := t.Addresses[0], domainOf(t.Fleet)
	if port := compat.PortOf(address); port != "443" { // the only way to tell the SDK the port of the API
		domain = net.JoinHostPort(domain, port) + "/" // the slash keeps the port that the SDK appends for MQTT out of the host
	}
	return []compat.Variable{
		{Name: "WIOTP_OPTIONS_DOMAIN", Value: domain},
		{Name: "WIOTP_OPTIONS_MQTT_PORT", Value: compat.PortOf(address)},
		{Name: "WIOTP_OPTIONS_MQTT_CAFILE", Value: t.Authority},
		{Name: "NODE_EXTRA_CA_CERTS", Value: t.Authority},
		{Name: "WIOTP_API_URL", Value: "https://" + net.JoinHostPort(cmp.Or(cmp.Or(t.Fleet.HostNames...), compat.HostOf(address)), compat.PortOf(address)) + "/api/v0002"},
		{Name: "WIOTP_AUTH_KEY", Value: key},
		{Name: "WIOTP_AUTH_TOKEN", Value: secrets["key"], IsSecret: true},
		{Name: "WIOTP_IDENTITY_ORGID", Value: t.Fleet.Organization},
		{Name: "WIOTP_IDENTITY_TYPEID", Value: firstType},
		{Name: "WIOTP_IDENTITY_DEVICEID", Value: compat.FirstDevice},
		{Name: "WIOTP_DEVICE_TOKEN", Value: secrets["device"], IsSecret: true}, // the SDKs read both tokens from WIOTP_AUTH_TOKEN
	}, isFirst, err
}
