package hub_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// TestTimeOfDayIsSet sets the clock back and forth by hours, while the broker runs and between two runs: only messages that
// have expired by the new time are lost.
func TestTimeOfDayIsSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs, off := vfs.NewMemory(), new(atomic.Int64)
		begin := func() *bench {
			return openWith(t, hub.Options{Config: small(), FS: fs, Now: func() int64 { return time.Now().UnixMilli() + off.Load() }})
		}
		b := begin()
		b.queue("q", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-expires": int64(3600_000)}})
		for i, hours := range []int64{0, -5, 3, -8, 1} {
			off.Add(hours * time.Hour.Milliseconds())
			p := b.publisher(message.AMQP091)
			p.send("", "q", durable("stays"))
			m := durable("expires")
			m.Expiry = time.Now().UnixMilli() + off.Load() + 60_000
			p.send("", "q", m)
			p.later(time.Minute, "", "q", durable("delayed"))
			if refused := p.settle(); len(refused) > 0 {
				t.Fatal(refused)
			}
			time.Sleep(2 * time.Minute) // some delays that began under another clock setting elapse
			if i%2 == 1 {
				b.close()
				b = begin()
			}
			synctest.Wait()
		}
		off.Store(24 * time.Hour.Milliseconds())
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		stays, delayed := 0, 0
		c := b.consume("q", newSink(), hub.ConsumerOptions{Passive: true})
		for {
			d, _, ok := c.Get()
			if !ok {
				break
			}
			switch string(d.Message.Payload) {
			case "stays":
				stays++
			case "delayed":
				delayed++
			default:
				t.Errorf("%q is there a day later", d.Message.Payload)
			}
		}
		c.CloseWith(queue.Accept)
		if stays != 5 || delayed != 5 {
			t.Errorf("%d of 5 messages stayed, and %d of 5 delayed ones came", stays, delayed)
		}
		b.close()
	})
}
