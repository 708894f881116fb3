package hub_test

import (
	"log/slog"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/terminus"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// expireSubscription lets the terminus of a subscription of AMQP 1.0 expire on a node, as after the end of its connection.
func (f *failover) expireSubscription(n *failoverNode, queue string) {
	termini := terminus.NewRegistry[struct{}, struct{}](slog.New(slog.DiscardHandler))
	client := terminus.Client{Host: n.host, Access: n.access, Origin: 1, Limits: &f.config.Limits}
	t, _ := termini.Own(client.NameOf("container", &frame.Attach{Name: "link"}), new(struct{}))
	check(f.T, termini.SetLifetime(t, client, terminus.Lifetime{Policy: frame.ExpireLinkDetach, Timeout: 10}, false))
	t.Queue = queue
	termini.Suspend(t, terminus.ConnectionEnded, 1, client.Limits, true)
	gone, _, _ := termini.Expire(20)
	termini.Dispose(gone[0])
}

// TestSubscriptionOutlastsItsEarlierNode: its client has resumed it through another node.
func TestSubscriptionOutlastsItsEarlierNode(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		earlier, later := f.nodes[1], f.nodes[2]
		expect := func(name string, exists bool) {
			f.Helper()
			if (later.host.Queues.Lookup(name) != nil) != exists {
				f.Fatalf("queue %s exists: %t", name, !exists)
			}
		}
		later.queue("transient", object.QueueSpec{})
		c := later.consume("transient", newSink(), hub.ConsumerOptions{})
		f.expireSubscription(earlier, "transient")
		expect("transient", true)
		c.Close()
		f.expireSubscription(later, "transient")
		expect("transient", false)

		later.queue("durable", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-expires": 10_000}})
		later.consume("durable", newSink(), hub.ConsumerOptions{}).Close()
		f.expireSubscription(earlier, "durable")
		expect("durable", true)
		time.Sleep(11 * time.Second)
		expect("durable", false)
	})
}
