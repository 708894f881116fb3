package hub_test

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A starvedSink has a memory budget of its own, which a test can use up.
type starvedSink struct {
	*sink
	memory  *budget.Budget
	account *budget.Account
	credit  atomic.Pointer[queue.Credit] // the last report
}

const starvedLimit = 16 << 20

func newStarvedSink() *starvedSink {
	memory := budget.New(func() int64 { return starvedLimit })
	return &starvedSink{sink: newSink(), memory: memory, account: memory.Open(budget.Connections, "user")}
}

func (s *starvedSink) Account() *budget.Account               { return s.account }
func (s *starvedSink) Credit(_ *hub.Consumer, c queue.Credit) { s.credit.Store(&c) }

// starve runs a function while the sink has no memory, and checks that only afterwards it gets the messages with some labels.
func (s *starvedSink) starve(t *testing.T, ask func(), labels ...string) {
	t.Helper()
	before := len(s.all())
	ballast := s.memory.Open(budget.Objects, "host")
	ballast.Add(starvedLimit)
	ask()
	time.Sleep(time.Second)
	early := len(s.all()) - before
	ballast.Close()
	time.Sleep(time.Second)
	var got []string
	for _, body := range s.all()[before:] {
		got = append(got, strings.TrimSpace(body))
	}
	if early > 0 || !slices.Equal(got, labels) {
		t.Errorf("the consumer got %q, %d of them without memory; want %q", got, early, labels)
	}
}

// TestConsumersContinueAfterALackOfMemory: the node of a consumer gives deliveries back to the leader if it has no memory for them.
// They must use no credit, and a browser or a consumer that has asked for repetitions must get them too.
func TestConsumersContinueAfterALackOfMemory(t *testing.T) {
	for name, test := range map[string]func(*testing.T, *failoverNode, *starvedSink){
		"credit": func(t *testing.T, n *failoverNode, s *starvedSink) {
			c := n.consume("q", s, hub.ConsumerOptions{Credited: true})
			s.starve(t, func() { c.Grant(1, false, false) }, "one")
		},
		"drain": func(t *testing.T, n *failoverNode, s *starvedSink) {
			c := n.consume("q", s, hub.ConsumerOptions{Credited: true})
			s.starve(t, func() { c.Grant(5, true, false) }, "one", "two")
			if got, want := s.credit.Load(), (queue.Credit{Given: 5, Drained: 3, Drain: true}); got == nil || *got != want {
				t.Errorf("the drain ends with %+v, want %+v", got, want)
			}
		},
		"browser": func(t *testing.T, n *failoverNode, s *starvedSink) {
			s.starve(t, func() { n.consume("q", s, hub.ConsumerOptions{Browse: true}) }, "one", "two")
		},
		"repetition": func(t *testing.T, n *failoverNode, s *starvedSink) {
			c := n.consume("q", s, hub.ConsumerOptions{})
			time.Sleep(time.Second)
			s.starve(t, func() { c.Redeliver([]uint64{1, 2}, false) }, "one", "two")
		},
	} {
		t.Run(name, func(t *testing.T) {
			withMembers(t, 3, func(f *failover) {
				n := f.nodes[1]
				n.queue("q", object.QueueSpec{Durable: true})
				p := n.publisher(message.AMQP091)
				for _, label := range []string{"one", "two"} {
					p.send("", "q", durable(label+strings.Repeat(" ", 40<<10)))
				}
				if refused := p.settle(); len(refused) > 0 {
					f.Fatal(refused)
				}
				test(f.T, n, newStarvedSink())
			})
		})
	}
}
