package rabbitmq_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
	broker "github.com/turnstone-mq/turnstone/test/kit/process"
	"github.com/turnstone-mq/turnstone/test/kit/scenario"
)

// password is every user's. The administrator is called "admin".
const password = "a-long-secret"

// startTimeout is how long RabbitMQ may take to start on a busy machine.
const startTimeout = 3 * time.Minute

// startRabbitMQ runs the RabbitMQ of hack/rabbitmq until the test ends. All its ports are free ones on loopback, also Erlang's.
// Plugins and settings are added to the management plug-in and its configuration.
func startRabbitMQ(t *testing.T, plugins, settings string) *server {
	t.Helper()
	currentRabbitMQ(t) // skips the test if there is none
	a := broker.FreeAddresses(t, "amqp", "http", "distribution", "epmd")
	crash := scenario.RunRabbitMQ(t, a, "rabbitmq_management,"+plugins, fmt.Sprintf(`management.tcp.ip = 127.0.0.1
management.tcp.port = %s
collect_statistics_interval = 200
default_user = admin
default_pass = %s
`, scenario.Port(a["http"]), password)+settings)
	s := &server{t: t, http: a["http"], amqp: a["amqp"]}
	awaitService := func() {
		poll.Within(startTimeout).Every(100*time.Millisecond).Until(t, "RabbitMQ is in service", func() bool {
			return s.call(request{user: "admin", method: "GET", path: "health/checks/is-in-service"}).status == http.StatusOK
		})
	}
	s.restart = func() {
		crash(0)
		awaitService()
	}
	awaitService()
	return s
}

func startTurnstone(t *testing.T, args ...string) *server {
	t.Helper()
	p := broker.Start(t, []string{"amqp", "http", "mqtt"}, append(args, "--user", "admin:"+password)...)
	return &server{t: t, http: p.Address("http"), amqp: p.Address("amqp"), mqtt: p.Address("mqtt")}
}
