package adafruitio

import (
	"cmp"
	"context"
	"crypto/rand"
	"net"
	"regexp"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/compat"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Vendor is the row of Adafruit IO in the server's table.
var Vendor = compat.Vendor{
	Dialect:    config.DialectAdafruitIO,
	NewDialect: New,
	BeginTrial: beginTrial,
	Hint:       `curl -H "X-AIO-Key: $ADAFRUIT_IO_KEY" -d value=21.5 "$ADAFRUIT_IO_URL/api/v2/$ADAFRUIT_IO_USERNAME/feeds/temperature/data"`,
}

const firstAccount = "maker"

// beginTrial creates a user with a key. It may use its own topics, and has neither a tag nor queues.
func beginTrial(ctx context.Context, t *compat.Trial) ([]compat.Variable, bool, error) {
	exchange := "^" + regexp.QuoteMeta(t.Config.MQTT.Exchange) + "$"
	permission := object.PermissionSpec{Configure: "^$", Write: exchange, Read: exchange, Topics: []object.TopicRule{
		{Filter: firstAccount + "/#", Publish: true, Subscribe: true}, {Filter: "time/#", Subscribe: true},
	}}
	secrets, isFirst, err := t.CreateOnce(map[string]string{"key": "aio_" + rand.Text()}, func(secrets map[string]string) error {
		return t.CreateUserWith(ctx, firstAccount, object.UserSpec{Password: secrets["key"]}, permission)
	})
	address := t.Addresses[0]
	host := cmp.Or(cmp.Or(t.Fleet.HostNames...), t.Fleet.Endpoint, compat.HostOf(address))
	return []compat.Variable{
		{Name: "ADAFRUIT_IO_USERNAME", Value: firstAccount},
		{Name: "ADAFRUIT_IO_KEY", Value: secrets["key"], IsSecret: true},
		{Name: "ADAFRUIT_IO_HOST", Value: host},
		{Name: "ADAFRUIT_IO_PORT", Value: compat.PortOf(address)},
		{Name: "ADAFRUIT_IO_URL", Value: "https://" + net.JoinHostPort(host, compat.PortOf(address))},
		{Name: "REQUESTS_CA_BUNDLE", Value: t.Authority},
		{Name: "SSL_CERT_FILE", Value: t.Authority},
		{Name: "CURL_CA_BUNDLE", Value: t.Authority},
	}, isFirst, err
}
