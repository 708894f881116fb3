package service_test

import (
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestAutoDeleteQueueOutlastsARepeatedJoin(t *testing.T) {
	hubtest.WithCluster(t, func(t *testing.T, c *hubtest.Cluster) {
		n := c.Nodes[2]
		c.Nodes[0].Declare("q", object.QueueSpec{AutoDelete: true})
		n.Host.Queues.Lookup("q").Count() // the node knows the leader
		c.LoseFor(500*time.Millisecond, replication.Events)
		consumer := n.Consume("q", hub.ConsumerOptions{Sink: new(hubtest.Sink)})
		c.Lead(1)
		consumer.Close()
		hubtest.Patience.Until(t, "the queue is gone", func() bool {
			_, err := n.Host.Queues.Get("q", 1)
			return errcode.CodeOf(err) == errcode.NotFound
		})
	})
}

// A node repeats its requests while the answers are lost.
func TestRepeatedRequestsTakeEffectOnce(t *testing.T) {
	hubtest.WithCluster(t, func(t *testing.T, c *hubtest.Cluster) {
		c.Nodes[0].Declare("q", object.QueueSpec{})
		got := new(hubtest.Sink)
		c.Nodes[0].Consume("q", hub.ConsumerOptions{Sink: got})
		c.LoseFor(2*time.Second, replication.Events)
		c.Nodes[2].Publish("q", "1", "2", "3")
		got.Expect(t, "1", "2", "3")
	})
}
