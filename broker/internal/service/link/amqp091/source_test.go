package amqp091

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/stream"
)

func TestLargeMessageWaitsForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := budget.New(func() int64 { return 8 << 20 })
		other := b.OpenLane(budget.Keeping, "")
		other.Add(4 << 20)
		near, far := net.Pipe()
		s := &source{
			conn: &conn{Conn: stream.New(near, nil)}, maxBytes: 1 << 20, wanted: t.Context(),
			inbox: end.NewInbox(2, b.OpenLane(budget.Keeping, ""), end.NewSignal()),
		}
		s.conn.start(s, time.Minute)
		defer s.conn.Close()
		deliver := frame.AppendMethod(nil, channel, &frame.BasicDeliver{DeliveryTag: 1})
		go far.Write(frame.AppendContent(deliver, channel, frame.Properties{0, 0}, make([]byte, 600<<10), maxFrame)) //nolint:errcheck // the inbox shows it
		synctest.Wait()
		if got, err := s.inbox.Take(nil); len(got) > 0 || err != nil {
			t.Errorf("without memory, the source has %d messages and the error %v", len(got), err)
		}
		other.Close()
		synctest.Wait()
		if got, err := s.inbox.Take(nil); len(got) != 1 || err != nil || b.Used() != got[0].Size() {
			t.Errorf("with memory, the source has %d messages, counts %d bytes, and has the error %v", len(got), b.Used(), err)
		}
	})
}
