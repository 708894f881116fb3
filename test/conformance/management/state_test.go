package management

import (
	"net/http"
	"strings"
	"testing"
	"time"

	rabbithole "github.com/michaelklishin/rabbit-hole/v3"

	"github.com/turnstone-mq/turnstone/test/kit/process"
)

func TestRatesFollowMessages(t *testing.T) {
	t.Parallel()
	b := start(t)
	c := b.client()
	b.status(201)(c.DeclareQueue("/", "q", rabbithole.QueueSettings{Durable: true}))
	const perSecond = 10
	pace, deadline := time.Tick(time.Second/perSecond), b.Soon()
	for {
		select {
		case <-pace:
		case <-deadline.Done():
			t.Fatal("the rates stay zero")
		}
		process.Must(c.PublishToExchange("/", "amq.default", rabbithole.PublishOptions{RoutingKey: "q", Payload: "m"}))
		queue, all := process.Must(c.GetQueue("/", "q")).MessageStats.PublishDetails.Rate, process.Must(c.Overview()).MessageStats.PublishDetails.Rate
		if max(queue, all) > 2*perSecond {
			t.Fatalf("rates are %v of the queue and %v of the broker, at %d messages a second", queue, all, perSecond)
		}
		if queue > 0 && all > 0 {
			return
		}
	}
}

func TestHealthChecksFailWhileDraining(t *testing.T) {
	t.Parallel()
	b := start(t)
	r := process.Must(http.NewRequestWithContext(b.Soon(), http.MethodPost, b.url()+"/v1/drain", strings.NewReader("{}")))
	r.SetBasicAuth("admin", password)
	r.Header.Set("Content-Type", "application/json")
	b.status(200)(http.DefaultClient.Do(r))
	for _, path := range []string{"aliveness-test/%2F", "healthchecks/node", "health/checks/is-in-service", "health/checks/ready-to-serve-clients"} {
		equal(t, path, b.expect(503, "GET", path, "").body, `{"reason":"broker is draining","status":"failed"}`)
	}
}

func TestGuestOfANewBrokerCreatesAVirtualHost(t *testing.T) {
	t.Parallel()
	b := broker{process.Start(t, []string{"http"})}
	c := process.Must(rabbithole.NewClient(b.url(), "guest", "guest"))
	b.status(201)(c.PutVhost("v", rabbithole.VhostSettings{}))
	b.status(201)(c.DeclareQueue("v", "q", rabbithole.QueueSettings{Durable: true}))
}
