package server

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/eclipse/paho.golang/paho"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// TestManagementSeesOnlyItsOwnClients reads every view that names clients: as their user, as a monitor, and as another user.
func TestManagementSeesOnlyItsOwnClients(t *testing.T) {
	b := startManaged(t)
	b.put(object.KindQueue, "/", "q", durable)
	device, _ := b.dialMQTT("maker", "private")
	must(device.Subscribe(t.Context(), &paho.Subscribe{Subscriptions: []paho.SubscribeOptions{{Topic: "t/private", QoS: 1}, {Topic: "t/+"}, {Topic: "$share/private/t/#"}}}))
	must(must(b.dialAMQP("maker").Channel()).Consume("q", "private", false, false, false, false, nil))
	const session = "mqtt-subscription-private"
	for _, path := range []string{
		"/v1/list/queues?sessions=true", "/v1/list/bindings?sessions=true", "/v1/list/bindings?sessions=true&source=amq.topic",
		"/v1/list/bindings?sessions=true&queue=" + session, "/v1/list/consumers", "/v1/list/consumers?sessions=true", "/v1/list/connections", "/v1/list/sessions",
		"/v1/queue?name=q", "/v1/queue?name=" + session, "/v1/session?clientID=private", "/v1/route",
		"/api/queues", "/api/queues/%2F/q", "/api/queues/%2F/" + session, "/api/consumers", "/api/consumers/%2F", "/api/connections",
	} {
		shows := func(user string) bool {
			r := must(http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+b.address("http")+path, nil))
			if path == "/v1/route" {
				r.Method, r.Body = http.MethodPost, io.NopCloser(strings.NewReader(`{"topic":"t/x"}`))
				r.Header.Set("Content-Type", "application/json")
			}
			r.SetBasicAuth(user, "pw")
			response := must(http.DefaultClient.Do(r))
			defer response.Body.Close()
			return response.StatusCode == http.StatusOK && strings.Contains(string(must(io.ReadAll(response.Body))), "private")
		}
		equal(t, path+" for the user, a monitor and another user", []bool{shows("maker"), shows("eye"), shows("ann")}, []bool{true, true, false})
	}
}
