package server

import (
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/closedport"
)

// state returns a queue of the default virtual host.
func (b *managed) state(queue string) client.Queue {
	return must(b.root.Queue(b.t.Context(), "", queue)).Queue
}

// origin returns the exchange and the key of the first message of a queue.
func (b *managed) origin(queue string) []string {
	m := must(b.root.Get(b.t.Context(), client.GetRequest{Queue: queue}))[0]
	return []string{m.Exchange, m.RoutingKey}
}

func TestMoveSparesAFullTarget(t *testing.T) {
	for _, isDurable := range []bool{true, false} {
		b, ctx := startManaged(t), t.Context()
		b.put(object.KindQueue, "/", "from", durable)
		must(b.root.DeclareQueue(ctx, "", "small", object.QueueSpec{Durable: isDurable, Arguments: object.Arguments{"x-max-length": 3}}))
		b.fill("from", 5)

		if moved := must(b.root.Move(ctx, client.MoveRequest{From: "from", To: "small"})); moved.Messages != 3 || moved.Problem == "" {
			t.Errorf("move into a queue that drops its head: %+v", moved)
		}
		equal(t, "target", b.payloads("small", 9, ""), "0 1 2")
		equal(t, "source", b.payloads("from", 9, ""), "3 4")

		equal(t, "move that may overflow", must(b.root.Move(ctx, client.MoveRequest{From: "from", To: "small", Overflow: true})), client.Moved{Messages: 2})
		equal(t, "target after it", b.payloads("small", 9, ""), "2 3 4")
		eventually(t, "the fates are counted", func() bool {
			return b.state("from").Fates == client.Fates{PassedOn: 5} && b.state("small").Fates == client.Fates{Overflowed: 2}
		})
	}
}

func TestMoveRestoresTheOriginOfADeadLetter(t *testing.T) {
	b, ctx := startManaged(t), t.Context()
	b.put(object.KindQueue, "/", "dead", durable)
	b.put(object.KindQueue, "/", "work", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"}})
	must(b.root.Bind(ctx, "", toQueue("amq.direct", "work", "orders")))
	must(b.root.Publish(ctx, client.PublishRequest{Exchange: "amq.direct", RoutingKey: "orders", Payload: "a"}))
	equal(t, "rejected", b.payloads("work", 1, client.Reject), "a")
	eventually(t, "the dead letter arrives", func() bool { return b.state("dead").Ready == 1 })

	must(b.root.Move(ctx, client.MoveRequest{From: "dead", To: "work"}))
	equal(t, "exchange and key", b.origin("work"), []string{"amq.direct", "orders"})
}

func TestReturnOfPendingDeadLetters(t *testing.T) {
	for _, isDurable := range []bool{true, false} {
		b, ctx := startManaged(t), t.Context()
		must(b.root.DeclareQueue(ctx, "", "work", object.QueueSpec{Durable: isDurable, Arguments: object.Arguments{"x-dead-letter-exchange": "missing"}}))
		b.put(object.KindQueue, "/", "other", durable)
		for _, queue := range []string{"work", "other"} {
			must(b.root.Bind(ctx, "", toQueue("amq.direct", queue, "orders")))
		}
		for _, payload := range []string{"a", "b"} {
			must(b.root.Publish(ctx, client.PublishRequest{Exchange: "amq.direct", RoutingKey: "orders", Payload: payload}))
		}
		rejectAll := func() {
			equal(t, "rejected", b.payloads("work", 9, client.Reject), "a b")
			eventually(t, "the dead letters are pending", func() bool { return b.state("work").DeadLetters == 2 })
		}

		rejectAll()
		listed := must(b.root.Peek(ctx, client.PeekRequest{Queue: "work", Count: 1}))
		equal(t, "first listed", []any{listed.Messages[0].Payload, listed.Messages[0].State, listed.Messages[0].DeathReason}, []any{"a", client.StatePending, "rejected"})
		equal(t, "next listed", must(b.root.Peek(ctx, client.PeekRequest{Queue: "work", From: listed.Next})).Messages[0].Payload, "b")
		equal(t, "return without a permission", statusOf(b.as("ann").Return(ctx, client.ReturnRequest{Queue: "work"})), 403)
		equal(t, "return", must(b.root.Return(ctx, client.ReturnRequest{Queue: "work"})), client.Moved{Messages: 2})
		equal(t, "exchange and key", b.origin("work"), []string{"amq.direct", "orders"})
		equal(t, "another queue of the exchange", b.payloads("other", 9, ""), "a b")

		rejectAll()
		equal(t, "discard", must(b.root.Return(ctx, client.ReturnRequest{Queue: "work", Discard: true})), client.Moved{Messages: 2})
		eventually(t, "nothing is left", func() bool {
			q := b.state("work")
			return q.Messages+q.DeadLetters+q.SubQueueMessages == 0
		})
		equal(t, "return of nothing", must(b.root.Return(ctx, client.ReturnRequest{Queue: "work"})), client.Moved{})

		b.fill("work", 1)
		b.payloads("work", 1, client.Reject)
		eventually(t, "the dead letter is pending", func() bool { return b.state("work").DeadLetters == 1 })
		equal(t, "toll of the deletion", must(b.root.DeleteQueue(ctx, "", "work", client.Conditions{})).Messages, 1)
	}
}

func TestLinkCollectsFromItsCreationOn(t *testing.T) {
	b, ctx := startManaged(t), t.Context()
	unreachable := object.LinkEnd{URLs: []string{"amqp://" + closedport.Reserve(t)}, Queue: "far"}
	link := must(object.New(object.KindLink, "/", "out", object.LinkSpec{User: "root", Topics: []object.LinkTopic{{Filter: "a/#"}}, Target: unreachable}))
	equal(t, "creation", must(b.root.Apply(ctx, client.ApplyRequest{Changes: []object.Change{{Object: link}}})).Results[0].Outcome, object.Created)
	isRouted := func() bool { return must(b.root.Publish(ctx, client.PublishRequest{Topic: "a/b", QoS: 1})).Routed }
	equal(t, "first message is routed", isRouted(), true)

	must(b.root.DeleteQueue(ctx, "", "link:out", client.Conditions{}))
	eventually(t, "the link has its queue again", isRouted)
}

func TestReturnOfUnroutedMessages(t *testing.T) {
	b, ctx := startManaged(t), t.Context()
	b.put(object.KindExchange, "/", "later", object.ExchangeSpec{Type: "x-delayed-message", Durable: true, Arguments: object.Arguments{"x-delayed-type": "direct"}})
	for _, key := range []string{"lonely", "wanted"} {
		delayed := client.Properties{DeliveryMode: 2, Headers: object.Arguments{object.DelayHeader: 1}}
		must(b.root.Publish(ctx, client.PublishRequest{Exchange: "later", RoutingKey: key, Payload: key, Properties: &delayed}))
	}
	eventually(t, "the due messages are set aside", func() bool {
		details, err := b.root.Queue(ctx, "", object.UnroutedQueue)
		return err == nil && details.Queue.SubQueueMessages == 2
	})

	b.put(object.KindQueue, "/", "work", durable)
	must(b.root.Bind(ctx, "", toQueue("later", "work", "wanted")))
	if routed := must(b.root.Return(ctx, client.ReturnRequest{Queue: object.UnroutedQueue})); routed.Messages != 1 || routed.Problem == "" {
		t.Errorf("return with one binding: %+v", routed)
	}
	equal(t, "routed", b.payloads("work", 9, ""), "wanted")
	const subQueue = object.UnroutedQueue + object.DeadLetterSuffix
	equal(t, "still set aside", b.payloads(subQueue, 9, client.Ack), "lonely")
	eventually(t, "the sub-queue is empty", func() bool { return b.state(object.UnroutedQueue).SubQueueMessages == 0 })
	equal(t, "get from the emptied sub-queue", b.payloads(subQueue, 9, client.Ack), "")
}

func TestFullQueueThatDeadLettersLosesAndRepeatsNothing(t *testing.T) {
	b, ctx := startManaged(t), t.Context()
	full := func(deadLetterKey string) object.QueueSpec {
		return object.QueueSpec{Durable: true, Arguments: object.Arguments{
			"x-max-length": 1, "x-overflow": "reject-publish-dlx", "x-dead-letter-exchange": "", "x-dead-letter-routing-key": deadLetterKey,
		}}
	}
	b.put(object.KindQueue, "/", "unbound", full("missing"))
	b.put(object.KindExchange, "/", "later", object.ExchangeSpec{Type: "x-delayed-message", Durable: true, Arguments: object.Arguments{"x-delayed-type": "fanout"}})
	must(b.root.Bind(ctx, "", toQueue("later", "unbound", "")))
	for range 3 {
		must(b.root.Publish(ctx, client.PublishRequest{Exchange: "later", Properties: &client.Properties{DeliveryMode: 2, Headers: object.Arguments{object.DelayHeader: 1}}}))
	}
	eventually(t, "the due messages without room are pending", func() bool { return b.state("unbound").DeadLetters == 2 })

	b.put(object.KindQueue, "/", "last", durable)
	b.put(object.KindQueue, "/", "middle", full("last"))
	b.put(object.KindQueue, "/", "first", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "middle"}})
	b.fill("middle", 1)
	b.fill("first", 1)
	b.payloads("first", 1, client.Reject)
	eventually(t, "the dead letter is pending", func() bool { return b.state("first").DeadLetters == 1 })
	b.payloads("middle", 1, client.Ack)
	eventually(t, "the dead letter has arrived", func() bool { return b.state("middle").Ready == 1 })
	equal(t, "copies of its attempts", b.state("last").Ready, 0)
}

func TestTransientDeadLettersWaitOnDisk(t *testing.T) {
	const n = 30
	for keeper, isDurable := range map[string]bool{"work": true, object.UnroutedQueue: false} {
		b, ctx := startManaged(t), t.Context()
		must(b.root.DeclareQueue(ctx, "", "work", object.QueueSpec{Durable: isDurable, Arguments: object.Arguments{"x-max-length": 0, "x-dead-letter-exchange": "missing"}}))
		for i := range n {
			must(b.root.Publish(ctx, client.PublishRequest{RoutingKey: "work", Payload: strings.Repeat("x", 100<<10), Properties: &client.Properties{DeliveryMode: 1}}))
			eventually(t, "the dead letter is kept", func() bool {
				details, _ := b.root.Queue(ctx, "", keeper) // it may not exist yet
				return b.state("work").DeadLetters+details.Queue.SubQueueMessages == i+1
			})
		}
		if inMemory := b.state("work").DeadLetters; inMemory > n/2 {
			t.Errorf("%d of %d dead letters are in memory", inMemory, n)
		}
	}
}

func TestReturnOfAnUnroutedMessageUsesAllItsKeys(t *testing.T) {
	b, ctx := startManaged(t), t.Context()
	b.put(object.KindExchange, "/", "later", object.ExchangeSpec{Type: "x-delayed-message", Durable: true, Arguments: object.Arguments{"x-delayed-type": "direct"}})
	delayed := client.Properties{DeliveryMode: 2, Headers: object.Arguments{object.DelayHeader: 1, "CC": []any{"copy"}, "BCC": []any{"blind"}}}
	must(b.root.Publish(ctx, client.PublishRequest{Exchange: "later", RoutingKey: "first", Payload: "x", Properties: &delayed}))
	eventually(t, "the due message is set aside", func() bool {
		details, err := b.root.Queue(ctx, "", object.UnroutedQueue)
		return err == nil && details.Queue.SubQueueMessages == 1
	})
	for _, key := range []string{"copy", "blind"} {
		b.put(object.KindQueue, "/", key, durable)
		must(b.root.Bind(ctx, "", toQueue("later", key, key)))
	}
	equal(t, "return", must(b.root.Return(ctx, client.ReturnRequest{Queue: object.UnroutedQueue})), client.Moved{Messages: 1})
	equal(t, "blind copy", b.payloads("blind", 9, ""), "x")
	equal(t, "BCC of the copy", must(b.root.Get(ctx, client.GetRequest{Queue: "copy"}))[0].Properties.Headers["BCC"], nil)
}

func TestMoveReplacesNoLastValue(t *testing.T) {
	b, ctx := startManaged(t), t.Context()
	b.put(object.KindQueue, "/", "from", durable)
	b.put(object.KindQueue, "/", "prices", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-last-value-key": "$routing-key"}})
	b.fill("from", 2)
	if moved := must(b.root.Move(ctx, client.MoveRequest{From: "from", To: "prices"})); moved.Messages != 1 || moved.Problem == "" {
		t.Errorf("move of two values with one key: %+v", moved)
	}
	equal(t, "source", b.payloads("from", 9, ""), "1")
}

func TestReturnSparesANewerLastValue(t *testing.T) {
	for _, isDurable := range []bool{true, false} {
		b, ctx := startManaged(t), t.Context()
		must(b.root.DeclareQueue(ctx, "", "prices", object.QueueSpec{Durable: isDurable, Arguments: object.Arguments{
			"x-last-value-key": "$routing-key", "x-dead-letter-exchange": "missing",
		}}))
		must(b.root.Publish(ctx, client.PublishRequest{RoutingKey: "prices", Payload: "old"}))
		b.payloads("prices", 1, client.Reject)
		eventually(t, "the dead letter is pending", func() bool { return b.state("prices").DeadLetters == 1 })
		must(b.root.Publish(ctx, client.PublishRequest{RoutingKey: "prices", Payload: "new"}))

		if _, err := b.root.Return(ctx, client.ReturnRequest{Queue: "prices"}); err == nil || !strings.Contains(err.Error(), "last values") {
			t.Errorf("return beside a newer value: %v", err)
		}
		equal(t, "last value", b.payloads("prices", 9, client.Ack), "new")
		equal(t, "return", must(b.root.Return(ctx, client.ReturnRequest{Queue: "prices"})), client.Moved{Messages: 1})
		equal(t, "returned value", b.payloads("prices", 9, client.Ack), "old")
	}
}
