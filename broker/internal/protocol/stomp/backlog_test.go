package stomp_test

import (
	"io"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/protocol/jms/jmstest"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/stomp"
)

// withFullBacklog returns two clients of a broker whose queue "full" is full. The worker subscribes to the queue "work".
func withFullBacklog(t *testing.T) (other, worker *client) {
	c := jmstest.Config()
	c.Limits.BacklogBytes = 100_000
	b := jmstest.Start(t, stomp.Protocol, c)
	other, worker = connect(t, b), connect(t, b)
	other.request("SEND\ndestination:/queue/full\npersistent:true\nreceipt:1\n\n" + strings.Repeat("x", 200_000) + "\x00")
	host, err := b.Hub.VirtualHost("/")
	jmstest.Check(t, err)
	host.Queues.Lookup("full").Count() // the queue has counted the message by then
	worker.request("SUBSCRIBE\nid:1\ndestination:/queue/work\nack:client-individual\nprefetch-count:1\nreceipt:1\n\n\x00")
	return other, worker
}

func TestSubscriberThatFeedsAFullBacklogIsServed(t *testing.T) {
	other, worker := withFullBacklog(t)
	worker.write("SEND\ndestination:/queue/full\nreceipt:2\n\n\x00")
	for range 10 {
		other.request("SEND\ndestination:/queue/work\nreceipt:1\n\n\x00")
		f := worker.next()
		if string(f.Command) != "MESSAGE" {
			t.Fatalf("got %q", f)
		}
		worker.write("ACK\nid:" + string(f.Get("ack")) + "\n\n\x00")
	}
	other.write("SUBSCRIBE\nid:1\ndestination:/queue/full\n\n\x00")
	if f := worker.next(); string(f.Command) != "RECEIPT" {
		t.Errorf("got %q", f)
	}
}

// The end of the client's socket cannot reach the broker, because it waits behind a message.
func TestBlockedSubscriberThatIsGoneReturnsItsDeliveries(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux shows the end of a connection that is not read")
	}
	other, worker := withFullBacklog(t)
	other.request("SEND\ndestination:/queue/work\nreceipt:1\n\n\x00")
	worker.next()
	send := "SEND\ndestination:/queue/full\npersistent:true\n\n" + strings.Repeat("x", 50_000) + "\x00"
	for err := error(nil); err == nil; _, err = io.WriteString(worker.conn, send) {
		jmstest.Check(t, worker.conn.SetWriteDeadline(time.Now().Add(200*time.Millisecond)))
	}
	jmstest.Check(t, worker.conn.Close())
	other.write("SUBSCRIBE\nid:1\ndestination:/queue/work\n\n\x00")
	if f := other.next(); string(f.Command) != "MESSAGE" {
		t.Errorf("got %q", f)
	}
}
