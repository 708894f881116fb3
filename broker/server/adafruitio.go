package server

import (
	"cmp"
	"context"
	"crypto/rand"
	"net"
	"regexp"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/adafruitio"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/object"
)

var adafruitIO = fleetDialect{
	new:   func(s *fleet.Service, f config.Fleet) fleet.Dialect { return adafruitio.New(s, f) },
	begin: beginAdafruitIO,
	hint:  `curl -H "X-AIO-Key: $ADAFRUIT_IO_KEY" -d value=21.5 "$ADAFRUIT_IO_URL/api/v2/$ADAFRUIT_IO_USERNAME/feeds/temperature/data"`,
}

const firstAccount = "maker"

// beginAdafruitIO creates a user with a key. It may use its own topics, and has neither a tag nor queues.
func beginAdafruitIO(ctx context.Context, t *fleetTrial) ([]clientVariable, bool, error) {
	exchange := "^" + regexp.QuoteMeta(t.options.Config.MQTT.Exchange) + "$"
	permission := object.PermissionSpec{Configure: "^$", Write: exchange, Read: exchange, Topics: []object.TopicRule{
		{Filter: firstAccount + "/#", Publish: true, Subscribe: true}, {Filter: "time/#", Subscribe: true},
	}}
	secrets, isFirst, err := t.createOnce(map[string]string{"key": "aio_" + rand.Text()}, func(secrets map[string]string) error {
		return t.createUserWith(ctx, firstAccount, object.UserSpec{Password: secrets["key"]}, permission)
	})
	address := t.addresses[0]
	host := cmp.Or(cmp.Or(t.fleet.HostNames...), t.fleet.Endpoint, hostOf(address))
	return []clientVariable{
		{name: "ADAFRUIT_IO_USERNAME", value: firstAccount},
		{name: "ADAFRUIT_IO_KEY", value: secrets["key"], isSecret: true},
		{name: "ADAFRUIT_IO_HOST", value: host},
		{name: "ADAFRUIT_IO_PORT", value: portOf(address)},
		{name: "ADAFRUIT_IO_URL", value: "https://" + net.JoinHostPort(host, portOf(address))},
		{name: "REQUESTS_CA_BUNDLE", value: t.authority},
		{name: "SSL_CERT_FILE", value: t.authority},
		{name: "CURL_CA_BUNDLE", value: t.authority},
	}, isFirst, err
}
