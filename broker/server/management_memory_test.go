package server

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// announce sends the header of a request with a body of some length, and no body. It returns the status of the response.
func (b *managed) announce(user, request string, length int) int {
	conn := dial(b.t, b.address("http"))
	defer conn.Close() //nolint:errcheck // a test's
	r := http.Request{Header: http.Header{}}
	r.SetBasicAuth(user, "pw")
	fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: broker\r\nAuthorization: %s\r\nContent-Type: application/json\r\nExpect: 100-continue\r\nContent-Length: %d\r\n\r\n",
		request, r.Header.Get("Authorization"), length)
	return must(http.ReadResponse(bufio.NewReader(conn), nil)).StatusCode
}

func (b *managed) requestMemory() int64 { return b.hub.Budget().Kinds()[budget.Requests].Bytes }

func TestBodiesAreRefusedUnread(t *testing.T) {
	b := startManaged(t)
	b.putUser("viewer", &object.PermissionSpec{Write: "^$"}, "management")
	b.putUser("homeless", nil, "policymaker")
	for _, request := range []string{
		"POST /v1/publish", "POST /v1/queue/get", "POST /v1/queue/move", "PUT /v1/queue?name=q", "PUT /v1/exchange?name=x", "POST /v1/bind", "POST /v1/unbind",
		"POST /v1/apply", "POST /v1/policy/preview", "POST /v1/definitions", "PUT /v1/config", "PUT /v1/members", "POST /v1/authorize",
		"POST /api/exchanges/%2F/amq.topic/publish", "POST /api/queues/%2F/q/get", "PUT /api/queues/%2F/q", "PUT /api/exchanges/%2F/x",
		"POST /api/bindings/%2F/e/x/q/q", "PUT /api/users/u", "POST /api/users/bulk-delete", "PUT /api/permissions/%2F/viewer",
		"PUT /api/topic-permissions/%2F/viewer", "PUT /api/vhosts/v", "PUT /api/policies/%2F/p", "PUT /api/operator-policies/%2F/p",
		"PUT /api/vhost-limits/%2F/max-queues", "PUT /api/user-limits/viewer/max-connections", "PUT /api/parameters/vhost-limits/%2F/limits", "POST /api/definitions",
	} {
		denied := http.StatusForbidden
		if strings.Contains(request, " /api/") {
			denied = http.StatusUnauthorized
		}
		if strings.HasSuffix(request, "/amq.topic/publish") {
			denied = http.StatusBadRequest // as in RabbitMQ
		}
		got := []int{b.announce("viewer", request, 100), b.announce("root", request, 100), b.announce("root", request, 65<<20)}
		equal(t, request, got, []int{denied, http.StatusContinue, http.StatusRequestEntityTooLarge})
	}
	equal(t, "policymaker without a vhost", b.announce("homeless", "POST /v1/apply", 100), http.StatusForbidden)
	equal(t, "queue of another name", b.announce("ann", "PUT /api/queues/%2F/q", 100), http.StatusUnauthorized)
	equal(t, "long declaration", b.announce("root", "PUT /v1/queue?name=q", 2<<20), http.StatusRequestEntityTooLarge)
	eventually(t, "requests hold no memory", func() bool { return b.requestMemory() == 0 })
}

// TestRefusalReachesClientThatSendsFirst: the body is longer than the buffers of a socket.
func TestRefusalReachesClientThatSendsFirst(t *testing.T) {
	b := startManaged(t)
	r := must(http.NewRequestWithContext(t.Context(), http.MethodPost, "http://broker/v1/publish", bytes.NewReader(make([]byte, 16<<20))))
	r.SetBasicAuth("eye", "pw")
	conn := dial(t, b.address("http"))
	check(t, r.Write(conn))
	equal(t, "status", must(http.ReadResponse(bufio.NewReader(conn), r)).StatusCode, http.StatusForbidden)
}

func TestRequestsTakeFromTheBudget(t *testing.T) {
	const limit = 64 << 20
	b, ctx := startManaged(t, func(c *config.Config) { c.Limits.MemoryBudgetBytes = limit }), t.Context()
	b.put(object.KindQueue, "/", "q", durable)
	maker := b.as("maker")
	large := client.PublishRequest{RoutingKey: "q", Payload: strings.Repeat("x", 150_000)}
	for range 3 {
		must(maker.Publish(ctx, large))
	}
	objects := make([]any, 100_000)
	for i := range objects {
		objects[i] = struct{}{}
	}
	growing := client.PublishRequest{Properties: &client.Properties{Headers: object.Arguments{"a": objects}}}
	equal(t, "body that grows past any share", statusOf(maker.Publish(ctx, growing)), http.StatusRequestEntityTooLarge)

	others := b.hub.Budget().Open(budget.Backlog, "/")
	defer others.Close()
	others.Add(limit)
	settled := func() { eventually(t, "requests hold no memory", func() bool { return b.requestMemory() == 0 }) }
	settled()
	large.Payload += large.Payload
	equal(t, "large body without memory", statusOf(maker.Publish(ctx, large)), http.StatusServiceUnavailable)
	settled()
	equal(t, "messages that fit", len(must(maker.Get(ctx, client.GetRequest{Queue: "q", Count: 3, AckMode: client.Ack}))), 1)
	equal(t, "messages that a purge finds", must(b.root.Purge(ctx, "", "q")).Messages, 2)
	equal(t, "list without memory", must(b.root.ListQueues(ctx, client.Query{})).Total, 1)
	settled()
}

func TestUserReadsFewListsAtATime(t *testing.T) {
	service := management.New(management.Options{Hub: startManaged(t).hub})
	turn := func(ctx context.Context) (done func(), err error) {
		c, end, err := service.Begin(management.Observer())
		check(t, err)
		t.Cleanup(end)
		return c.AwaitTurn(ctx)
	}
	var done func()
	for range 4 {
		done = must(turn(t.Context()))
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := turn(ended)
	equal(t, "fifth list", errcode.CodeOf(err), errcode.Unavailable)
	done()
	must(turn(t.Context()))
}
