package amqp091_test

import (
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
)

// TestPublishesInOneWrite: each message goes where its own method leads, whether that is new or repeated, and whether or not
// frames of another channel come between the method and its content.
func TestPublishesInOneWrite(t *testing.T) {
	b := start(t, defaults())
	p := b.open()
	p.send(2, &frame.ChannelOpen{})
	expect[*frame.ChannelOpenOk](p)
	for _, name := range []string{"a", "b", "c"} {
		p.send(1, &frame.QueueDeclare{Queue: name})
		expect[*frame.QueueDeclareOk](p)
	}
	to := func(channel uint16, queue string) []byte {
		return method(channel, &frame.BasicPublish{RoutingKey: []byte(queue)})
	}
	content := func(channel uint16, body string) []byte {
		return frame.AppendContent(nil, channel, (&frame.Basic{MessageID: []byte("id " + body)}).Append(nil), []byte(body), frame.MinMax)
	}
	p.write(join(
		to(1, "a"), content(1, "1"),
		to(1, "b"), content(1, "2"),
		to(1, "b"), content(1, "3"),
		to(1, "a"), content(1, ""),
		to(1, "b"), to(2, "c"), content(1, "4"), content(2, "5"),
		to(1, "a"), to(2, "c"), content(2, "6"), content(1, "7"),
	))
	for _, number := range []uint16{1, 2} { // a channel's answer follows its publishes
		p.send(number, &frame.QueueDeclare{Queue: "a", Passive: true})
		expect[*frame.QueueDeclareOk](p)
	}

	_, ch := b.client()
	for queue, bodies := range map[string][]string{"a": {"1", "", "7"}, "b": {"2", "3", "4"}, "c": {"5", "6"}} {
		var got []string
		for {
			d, ok, err := ch.Get(queue, true)
			if check(t, err); !ok {
				break
			}
			if got = append(got, string(d.Body)); d.MessageId != "id "+string(d.Body) {
				t.Errorf("the body %q came with the id %q", d.Body, d.MessageId)
			}
		}
		if !slices.Equal(got, bodies) {
			t.Errorf("queue %s has %q, want %q", queue, got, bodies)
		}
	}
}
