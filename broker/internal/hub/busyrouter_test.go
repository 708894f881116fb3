//go:build faults

package hub_test

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A change of the catalogue holds up the changes of all other virtual hosts, so it must not wait for its own clients.
func TestChangesDoNotWaitForABusyRouter(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	bound := func(queue string) []object.Change {
		spec := object.BindingSpec{Source: "amq.direct", Destination: queue, DestinationType: object.DestinationQueue, RoutingKey: "k"}
		binding, err := object.New(object.KindBinding, "/", spec.Name(), spec)
		check(t, err)
		return []object.Change{wish(object.KindQueue, "/", queue, `{"durable":true}`), {Object: binding}}
	}
	b.outcomes(object.Created, bound("old")...)
	p := b.publisher(message.AMQP091)
	if routed := p.send("amq.direct", "k", durable("before")); routed != 1 {
		t.Fatalf("routed to %d queues, want 1", routed)
	}
	p.settle()

	hub.HoldRouter(b.host, func() {
		b.outcomes(object.Created, append(bound("a"), bound("b")...)...)
		b.outcomes(object.Deleted, undo(bound("old")[0]))
	})

	if routed := p.send("amq.direct", "k", durable("after")); routed != 2 {
		t.Errorf("routed to %d queues, want the 2 new ones", routed)
	}
	p.settle()
}
