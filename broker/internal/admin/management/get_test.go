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
	v, access := must(f.hub.VirtualHost("/")), must(f.root.in("/"))
	m := &move{
		host: v, source: must(newGetter(v, access, "from")), target: v.LookupQueue("to"), left: 2,
		sender: f.newSender(t.Context(), v, access, message.AMQP091),
	}
	if err := f.hub.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := m.batch(); err == nil {
		t.Error("the move ends without a problem, as if the source were empty")
	}
}
