package link

import (
	"fmt"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/service/inproc"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// withBacklogs runs a test in which the queues a and b each have room for 100 messages of fill.
func withBacklogs(t *testing.T, test func(*site)) {
	c := config.Default()
	c.Limits.BacklogBytes = 10 << 20
	withSiteOf(t, c, func(s *site) {
		for _, name := range []string{"a", "b"} {
			hubtest.Put(s, s.hub, object.KindQueue, "/", name, `{"durable": true}`)
			hubtest.Put(s, s.hub, object.KindBinding, "/", "", fmt.Sprintf(`{"source": "amq.topic", "destinationType": "queue", "destination": %q, "routingKey": %q}`, name, name))
		}
		test(s)
	})
}

// fill publishes to a queue until its backlog is full, and returns the number of confirmed messages.
func (s *site) fill(queue string) (confirmed int) {
	for ; confirmed < 1000; confirmed++ {
		m := message.Message{Encoding: message.MQTT, Exchange: "amq.topic", Key: queue, QoS: 1, Durable: true, Payload: make([]byte, 100<<10)}
		if _, err := s.ann.Publish(s.Context(), &inproc.Outgoing{Message: m}); err != nil {
			break
		}
	}
	return confirmed
}

func (s *site) length(queue string) int {
	n := s.ann.Host().Queues.Lookup(queue).Count()
	return n.Ready + n.Unacked
}

func (s *site) linkQueues(from, to string) {
	hubtest.Put(s, s.hub, object.KindLink, "/", from, fmt.Sprintf(`{"user": "ann", "source": {"queue": %q}, "target": {"queue": %q}, "maxHops": 1, "deadLetterQueue": "done"}`, from, to))
}

func TestFullQueuesThatFeedEachOtherGoOn(t *testing.T) {
	for name, connect := range map[string]func(s *site, from, to string){
		"links": (*site).linkQueues,
		"rules": func(s *site, from, to string) {
			const spec = `{"user": "ann", "queue": %q, "sql": "SELECT payload FROM \"%s\"", "actions": [{"queue": {"name": %q, "payload": "${payload}"}}, {"queue": {"name": "done", "payload": "x"}}]}`
			hubtest.Put(s, s.hub, object.KindRule, "/", from, fmt.Sprintf(spec, from, from, to))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withBacklogs(t, func(s *site) {
				hubtest.Put(s, s.hub, object.KindQueue, "/", "done", `{"durable": true}`)
				want, got := s.fill("a")+s.fill("b"), 0
				connect(s, "a", "b")
				connect(s, "b", "a")
				for range 120 {
					time.Sleep(time.Second)
					n, err := s.ann.Host().Queues.Lookup("done").Purge()
					s.check(err)
					got += n
				}
				if got != want || s.length("a")+s.length("b") > 0 {
					t.Errorf("%d of %d messages have passed; a has %d, and b has %d", got, want, s.length("a"), s.length("b"))
				}
			})
		})
	}
}

func TestLinkFromAFullQueueStopsAtAStalledQueue(t *testing.T) {
	withBacklogs(t, func(s *site) {
		share := s.fill("b")
		s.linkQueues("a", "b")
		for range 30 {
			s.fill("a")
			time.Sleep(2 * time.Second)
		}
		if n := s.length("b"); n > 2*share {
			t.Errorf("the stalled queue has %d messages, and room for %d", n, share)
		}
	})
}
