package stomp_test

import (
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/protocol/jms/jmstest"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/stomp"
)

func TestSubscriberThatFeedsAFullBacklogIsServed(t *testing.T) {
	c := jmstest.Config()
	c.Limits.BacklogBytes = 100_000
	b := jmstest.Start(t, stomp.Protocol, c)
	other, worker := connect(t, b), connect(t, b)
	other.request("SEND\ndestination:/queue/full\npersistent:true\nreceipt:1\n\n" + strings.Repeat("x", 200_000) + "\x00")
	host, err := b.Hub.VirtualHost("/")
	jmstest.Check(t, err)
	host.Queues.Lookup("full").Count() // the queue has counted the message by then
	worker.request("SUBSCRIBE\nid:1\ndestination:/queue/work\nack:client-individual\nprefetch-count:1\nreceipt:1\n\n\x00")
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
