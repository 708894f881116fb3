package hub_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// slow is a disk whose fsyncs take a while from the moment on when slow is set: one shard then leads its group long before another.
type slow struct {
	*vfstest.Crash
	slow atomic.Bool
}

func newSlow() *slow {
	d := &slow{Crash: vfstest.NewCrash()}
	d.Before = func(op vfstest.Op, _ string) {
		if op == vfstest.OpSync && d.slow.Load() {
			time.Sleep(100 * time.Millisecond)
		}
	}
	return d
}

// TestNothingDiesBeforeAllShardsLead: a message that expires while the broker is down goes to its dead-letter queue with the
// next start, whichever shards the two queues are in.
func TestNothingDiesBeforeAllShardsLead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := newSlow()
		b := open(t, disk, small())
		p := b.publisher(message.AMQP091)
		for i := range 8 {
			b.queue(fmt.Sprint("dead", i), object.QueueSpec{Durable: true})
			b.queue(fmt.Sprint("q", i), object.QueueSpec{Durable: true, Arguments: object.Arguments{
				"x-message-ttl": 1000, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": fmt.Sprint("dead", i),
			}})
			p.send("", fmt.Sprint("q", i), durable("x"))
		}
		p.settle()
		b.close()
		time.Sleep(2 * time.Second)
		disk.slow.Store(true)
		b = open(t, disk, small())
		time.Sleep(time.Second)
		synctest.Wait()
		for i := range 8 {
			if n := b.ready(fmt.Sprint("dead", i)); n != 1 {
				t.Errorf("dead-letter queue %d has %d messages", i, n)
			}
		}
		if err := b.hub.Audit(); err != nil {
			t.Error(err)
		}
	})
}

// TestTimesBeginWithTheStart: the time for which a queue may be unused, and a session without its client, does not pass while the
// broker starts.
func TestTimesBeginWithTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := newSlow()
		b := open(t, disk, small())
		unused := object.Arguments{"x-expires": 150}
		b.queue("q", object.QueueSpec{Durable: true, Arguments: unused})
		b.want(object.KindQueue, "/", "transient", object.QueueSpec{Arguments: unused})
		s, _, err := b.host.OpenSession(t.Context(), hub.SessionOptions{ClientID: "c", Expiry: 1, Access: b.access, Sink: newSink(), Limit: 1})
		if err != nil {
			t.Fatal(err)
		}
		forever, _, err := b.host.OpenSession(t.Context(), hub.SessionOptions{ClientID: "d", Expiry: hub.NeverExpires, Access: b.access, Sink: newSink(), Limit: 1})
		if err != nil {
			t.Fatal(err)
		}
		b.breaks(s)
		b.breaks(forever)
		b.close()
		disk.slow.Store(true)
		began := time.Now()
		b = open(t, disk, small())
		if took := time.Since(began); took < 200*time.Millisecond {
			t.Fatalf("the start took %v: that proves nothing", took)
		}
		disk.slow.Store(false)
		b.ready("q") // fails when it is gone
		b.ready("transient")
		time.Sleep(990 * time.Millisecond)
		if n := b.hub.SessionCount(); n != 2 {
			t.Errorf("%d sessions after the start", n)
		}
		time.Sleep(20 * time.Millisecond)
		synctest.Wait()
		if n := b.hub.SessionCount(); n != 1 {
			t.Errorf("%d sessions when one has expired", n)
		}
		if n := len(b.hub.Inspect("/")); n != 1 {
			t.Errorf("%d queues when one was unused for too long", n)
		}
	})
}
