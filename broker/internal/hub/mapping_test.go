package hub_test

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/objecttest"
)

// TestTopicMapping: bindings that were made for RabbitMQ get topics with dots, also after a restart, and the broker's own topics stay
// its own by every name.
func TestTopicMapping(t *testing.T) {
	fs := vfs.NewMemory()
	b := open(t, fs, small())
	host := objecttest.New(t, object.KindVirtualHost, "", "/", object.VirtualHostSpec{TopicMapping: object.MappingRabbitMQ})
	p := b.publisher(message.MQTT)
	b.queue("q", object.QueueSpec{Durable: true})
	b.want(object.KindBinding, "/", "", object.BindingSpec{Source: "amq.topic", DestinationType: object.DestinationQueue, Destination: "q", RoutingKey: "plant.*.*.temp"})
	if n := p.send("amq.topic", "plant/1.5/temp", durable("swapped")); n != 0 {
		t.Error("a topic with a dot has as many words as levels by default")
	}
	if r := b.apply(object.Change{Object: host}, false); r.Outcome != object.Updated {
		t.Fatalf("%+v", r)
	}
	if n := p.send("amq.topic", "plant/1.5/temp", durable("kept")); n != 1 {
		t.Error("the publisher's route is from before the change")
	}
	p.settle()
	if _, err := p.Route([]byte("amq.topic"), []byte("$events.clients/c/connected")); errcode.CodeOf(err) != errcode.Refused {
		t.Errorf("a client publishes the routing key of an event: %v", err)
	}
	b.close()
	b = open(t, fs, small())
	s := newSink()
	b.consume("q", s, hub.ConsumerOptions{})
	s.expect(t, "kept")
	if m := s.got[0].Message; m.RoutingKey() != "plant.1.5.temp" || m.Topic() != "plant/1.5/temp" {
		t.Errorf("key %s, topic %s", m.RoutingKey(), m.Topic())
	}
}
