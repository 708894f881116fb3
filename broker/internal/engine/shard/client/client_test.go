package client_test

import (
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// creditSink collects the answers to grants.
type creditSink struct {
	hubtest.Sink
	answers chan queue.Credit
}

func (s *creditSink) Credit(_ *hub.Consumer, c queue.Credit) { s.answers <- c }

func TestDrainIsAnsweredOnce(t *testing.T) {
	hubtest.WithCluster(t, func(t *testing.T, c *hubtest.Cluster) {
		n, s := c.Nodes[2], &creditSink{answers: make(chan queue.Credit, 10)}
		n.Declare("q", object.QueueSpec{})
		consumer, err := n.Host.Queues.Consume(n.Access, "q", hub.ConsumerOptions{Sink: s, Credited: true})
		if err != nil {
			t.Fatal(err)
		}
		consumer.Grant(5, true, false)
		<-s.answers
		c.Lead(1)
		if len(s.answers) > 0 {
			t.Errorf("the next leader has answered again: %+v", <-s.answers)
		}
	})
}

// The delivery is undone while the consumer is suspended.
func TestReattachedConsumerSeesUndoneDeliveryAsRedelivered(t *testing.T) {
	hubtest.WithCluster(t, func(t *testing.T, c *hubtest.Cluster) {
		c.Nodes[0].Declare("q", object.QueueSpec{})
		leaving := c.Nodes[2].Consume("q", hub.ConsumerOptions{Sink: new(hubtest.Sink), Limit: 1, Priority: 1})
		time.Sleep(100 * time.Millisecond)
		got := new(hubtest.Sink)
		consumer := c.Nodes[0].Consume("q", hub.ConsumerOptions{Sink: got})
		c.LoseFor(500*time.Millisecond, replication.Events)
		c.Nodes[0].Publish("q", "1", "2")
		consumer.Suspend()
		leaving.Close()
		if _, err := consumer.Reattach(got, false); err != nil {
			t.Fatal(err)
		}
		consumer.Resume()
		if !got.Expect(t, "2", "1")[1].Returned {
			t.Error("the late message does not count as redelivered")
		}
	})
}
