package batch_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestRefusalsNameTheirMessagesOnEveryNode(t *testing.T) {
	hubtest.WithCluster(t, func(t *testing.T, c *hubtest.Cluster) {
		for i, n := range c.Nodes {
			name, got := fmt.Sprint("q", i), new(hubtest.Sink)
			n.Declare(name, object.QueueSpec{Arguments: object.Arguments{"x-max-length": int64(2), "x-overflow": "reject-publish"}})
			refused := n.Publish(name, "1", "2", "3", "4")
			if !slices.EqualFunc(refused, []uint64{3, 4}, func(r hub.Refusal, token uint64) bool { return r.Token == token }) {
				t.Errorf("node %d has refused %+v", i, refused)
			}
			n.Consume(name, hub.ConsumerOptions{Sink: got})
			got.Expect(t, "1", "2")
		}
	})
}

func TestConfirmationWaitsForAMajority(t *testing.T) {
	hubtest.WithCluster(t, func(t *testing.T, c *hubtest.Cluster) {
		const outage = 300 * time.Millisecond
		c.Nodes[0].Declare("q", object.QueueSpec{})
		c.Cut(hubtest.Address(0), hubtest.Address(1))
		c.Cut(hubtest.Address(0), hubtest.Address(2))
		began := time.Now()
		time.AfterFunc(outage, c.Heal)
		if refused := c.Nodes[0].Publish("q", "1"); len(refused) > 0 || time.Since(began) < outage {
			t.Errorf("confirmed after %v, with the refusals %v", time.Since(began), refused)
		}
	})
}
