package management

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The admin listeners close after the hub, so a request that is under way can reach a queue that no longer answers.
func TestMoveReportsStopOfBroker(t *testing.T) {
	f := newFixture(t)
	f.put(object.KindQueue, "/", "from", object.QueueSpec{Durable: true})
	f.put(object.KindQueue, "/", "to", object.QueueSpec{Durable: true})
	f.publish("from", 2)
	user := must(f.client(f.root, "/"))
	m := &move{
		host: user.Host(), source: must(user.Consume("from")), target: user.Host().Queues.Lookup("to"), left: 2,
		batch: user.NewBatch(t.Context(), message.AMQP091),
	}
	if err := f.hub.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := m.step(t.Context()); err == nil {
		t.Error("the move ends without a problem, as if the source were empty")
	}
}
