package link_test

import (
	"fmt"
	"slices"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// federate makes another broker the upstream of the exchanges and queues whose names begin with "fed".
func (b *broker) federate(upstream *broker, fields string) {
	b.Helper()
	b.put(object.KindPolicy, "fed", `{"pattern": "^fed", "definition": {"federation-upstream-set": "all"}}`)
	b.link("up", client.LinkIdle, `"mode": "federate", "source": %s%s`, upstream.end("amqp", ""), prefixed(", ", fields))
}

// awaitKeys waits until an exchange has bindings to other exchanges with exactly some keys.
func (b *broker) awaitKeys(exchange string, want ...string) {
	b.Helper()
	poll.Within(b.patience).Succeeds(b, func() error {
		page, err := b.admin.ListBindings(b.Context(), client.Query{Source: exchange})
		var keys []string
		for _, binding := range page.Items {
			if binding.DestinationType == object.DestinationExchange {
				keys = append(keys, binding.RoutingKey)
			}
		}
		if slices.Sort(keys); err == nil && !slices.Equal(keys, want) {
			err = fmt.Errorf("exchange %q sends the keys %q downstream, and not %q", exchange, keys, want)
		}
		return err
	})
}

func (b *broker) bind(exchange, queue, key string) object.BindingSpec {
	b.Helper()
	binding := object.BindingSpec{Source: exchange, DestinationType: object.DestinationQueue, Destination: queue, RoutingKey: key}
	b.put(object.KindQueue, queue, durable)
	_, err := b.admin.Bind(b.Context(), "/", binding)
	check(b, err)
	return binding
}

const topicExchange = `{"type": "topic", "durable": true}`

func TestFederatedExchangesGetWhatIsBound(t *testing.T) {
	here, there := pair(t)
	here.federate(there, `"maxHops": 3`)
	there.federate(here, `"maxHops": 3`)
	here.put(object.KindExchange, "fed", topicExchange)
	first := here.bind("fed", "q", "a.#")
	there.awaitKeys("fed", "a.#")
	there.bind("fed", "q", "#")
	here.awaitKeys("fed", "#")
	there.awaitKeys("fed", "a.#") // no binding comes back

	messages, _ := here.consume("q")
	there.publish("fed", "b", 0, 5)
	there.publish("fed", "a.1", 5, 10)
	way, _ := expect(t, messages, 5, 10).Headers["x-received-from"].([]any)
	if len(way) != 1 || way[0].(amqp.Table)["exchange"] != "fed" {
		t.Errorf("a message was received from %v", way)
	}
	here.awaitLink("up", "has moved only what is bound", func(l client.Link) bool { return l.Moved == 5 && l.Lag == 0 })
	there.awaitQueue("q", 10) // and no message comes back

	// A binding that ends while the link is away ends upstream too.
	here.put(object.KindLink, "up", fmt.Sprintf(`{"user": %q, "mode": "federate", "source": {"urls": ["amqp://%s"], "username": "nobody"}}`, user, there.address("amqp")))
	here.awaitLink("up", "fails", func(l client.Link) bool { return l.State == client.LinkRetrying })
	check(t, here.admin.Unbind(t.Context(), "/", first))
	here.bind("fed", "q", "c")
	here.link("up", client.LinkRunning, `"mode": "federate", "source": %s`, there.end("amqp", ""))
	there.awaitKeys("fed", "c")

	here.delete(object.KindPolicy, "fed")
	there.awaitKeys("fed")
}

func TestFederatedQueuesMoveOnlyToConsumers(t *testing.T) {
	here, there := pair(t)
	here.federate(there, "")
	there.federate(here, "")
	here.put(object.KindQueue, "fed", durable)
	there.awaitQueue("fed", 0)
	there.publish("", "fed", 0, 50)
	here.awaitLink("up", "is idle", func(l client.Link) bool { return l.State == client.LinkIdle && l.Lag == 50 })
	messages, stop := here.consume("fed")
	expect(t, messages, 0, 50)
	stop()
	here.awaitLink("up", "is idle again", func(l client.Link) bool { return l.State == client.LinkIdle })
	there.awaitLink("up", "has never taken the other link for a consumer", func(l client.Link) bool { return l.State == client.LinkIdle && l.Moved == 0 })
}

func TestARefusedBindingStopsNoOthers(t *testing.T) {
	here, there := pair(t)
	there.apply(object.Change{Object: process.Must(object.New(object.KindUser, "", "site", object.UserSpec{Password: password}))})
	there.put(object.KindPermission, "site", `{"configure": ".*", "write": ".*", "read": ".*", "topicPermissions": [{"exchange": "fed", "write": ".*", "read": "^a"}]}`)
	here.put(object.KindExchange, "fed", topicExchange)
	here.bind("fed", "q", "a")
	here.bind("fed", "q", "#")
	here.put(object.KindPolicy, "fed", `{"pattern": "^fed", "definition": {"federation-upstream": "up"}}`)
	here.link("up", client.LinkRunning, `"mode": "federate", "source": {"urls": ["amqp://%s"], "username": "site", "password": %q}`, there.address("amqp"), password)
	there.awaitKeys("fed", "a")
}
