package hub_test

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/httpapi"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/rabbitmq/rabbitapi"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// request sends a request such as "GET /v1/status" to the admin APIs of a node.
func (n *failoverNode) request(line string) *httptest.ResponseRecorder {
	logger := slog.New(slog.DiscardHandler)
	service := management.New(management.Options{Hub: n.hub, Logger: logger, Name: n.hub.Node().NodeName(), Reach: func(string) error { return nil }})
	api := rabbitapi.New(rabbitapi.Options{
		Management: service, Node: n.hub.Node().NodeName(), Members: n.hub.Node().MemberNodes, FullNodes: n.hub.Node().FullNodes,
		Draining: func() bool { return false }, ConsumerTimeoutMillis: func() int64 { return 0 },
	})
	method, path, _ := strings.Cut(line, " ")
	r, w := httptest.NewRequest(method, path, nil), httptest.NewRecorder()
	r.RemoteAddr, r.Host = "127.0.0.1:1", "localhost"
	r.SetBasicAuth("guest", "guest")
	httpapi.New(httpapi.Options{Hub: n.hub, Logger: logger, Management: service, API: api}).ServeHTTP(w, r)
	return w
}

func TestAdminAPIsWithoutALease(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		n := f.nodes[2]
		f.isolate(2)
		time.Sleep(5 * time.Second)
		f.nodes[0].queue("q", object.QueueSpec{Durable: true})
		for _, line := range []string{
			"GET /v1/queue?vhost=/&name=q", "DELETE /v1/queue?vhost=/&name=q", "GET /v1/exchange?vhost=/&name=x", "GET /v1/list/queues",
			"GET /v1/queues", "GET /v1/objects", "GET /v1/digest", "GET /v1/watch", "GET /v1/definitions", "GET /api/definitions",
			"GET /api/queues/%2F/q", "DELETE /api/queues/%2F/q", "GET /api/users/ann", "GET /api/vhosts",
		} {
			if w := n.request(line); w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), "no lease") {
				f.Errorf("%s: %d %s", line, w.Code, w.Body)
			}
		}
		began := time.Now()
		for _, path := range []string{
			"/healthz", "/v1/login", "/v1/status", "/v1/members", "/v1/list/connections", "/api/overview", "/api/nodes", "/api/whoami", "/api/connections",
		} {
			if w := n.request("GET " + path); w.Code != http.StatusOK || time.Since(began) > 0 {
				f.Errorf("%s after %v: %d %s", path, time.Since(began), w.Code, w.Body)
			}
		}
	})
}

// TestAdminAPIsShowOnlyVisibleChanges changes the catalogue while a node that is cut off still has its lease.
func TestAdminAPIsShowOnlyVisibleChanges(t *testing.T) {
	for line, want := range map[string]int{
		"GET /v1/queue?vhost=/&name=q": http.StatusNotFound, "DELETE /v1/queue?vhost=/&name=q": http.StatusNotFound,
		"GET /api/queues/%2F/q": http.StatusNotFound, "GET /v1/list/queues": http.StatusOK,
	} {
		withMembers(t, 3, func(f *failover) {
			n, cutOff := f.nodes[0], f.nodes[2]
			f.lead(n)
			n.queue("q", object.QueueSpec{Durable: true})
			f.isolate(2)
			f.clients.Go(func() { n.request("DELETE /v1/queue?vhost=/&name=q") })
			time.Sleep(200 * time.Millisecond)
			f.expectQueue("q", false, n)
			w := n.request(line)
			if _, noLease := cutOff.hub.Node().Outage(); w.Code != want || noLease == nil {
				f.Errorf("%s: %d %s; the node that has the queue serves: %t", line, w.Code, w.Body, noLease == nil)
			}
			f.clients.Wait()
		})
	}
}

func TestRabbitAPINamesTheMembers(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		f.nodes[0].queue("q", object.QueueSpec{Durable: true, Arguments: object.Arguments{object.QueueType: object.QueueQuorum}})
		a, b, c := f.nodes[0].hub.Node().NodeName(), f.nodes[1].hub.Node().NodeName(), f.nodes[2].hub.Node().NodeName()
		f.isolate(2)
		time.Sleep(5 * time.Second)
		var q struct {
			Node, Leader    string
			Members, Online []string
		}
		check(f.T, json.NewDecoder(f.nodes[1].request("GET /api/queues/%2F/q").Body).Decode(&q))
		if got, want := fmt.Sprint(q), fmt.Sprintf("{%s %[1]s [%[1]s %s %s] [%[1]s %s]}", a, b, c); got != want || a == b {
			f.Errorf("the queue is %s, want %s", got, want)
		}
		var nodes []struct {
			Name    string
			Running bool
		}
		check(f.T, json.NewDecoder(f.nodes[1].request("GET /api/nodes").Body).Decode(&nodes))
		if got, want := fmt.Sprint(nodes), fmt.Sprintf("[{%s true} {%s true} {%s false}]", b, a, c); got != want {
			f.Errorf("the nodes are %s, want %s", got, want)
		}
		if w := f.nodes[1].request("GET /api/nodes/" + a); w.Code != http.StatusOK {
			f.Errorf("another node: %d", w.Code)
		}
	})
}
