package amqp091

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
)

// TestLastPublishOutlivesItsRead: the next read overwrites the buffer, and a repeated method still needs its exchange and key.
func TestLastPublishOutlivesItsRead(t *testing.T) {
	var last lastPublish
	read := frame.AppendPublish(nil, 1, &frame.BasicPublish{Exchange: []byte("exchange"), RoutingKey: []byte("key")})
	if !last.replace(read, 1, frame.MinMax) {
		t.Fatal("the method is not remembered")
	}
	clear(read)
	if m := last.method; string(m.Exchange) != "exchange" || string(m.RoutingKey) != "key" {
		t.Errorf("the method has the exchange %q and the key %q", m.Exchange, m.RoutingKey)
	}
}
