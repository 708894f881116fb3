package hub_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/rule"
	"github.com/turnstone-mq/turnstone/broker/internal/model/selector"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// ReadFields shows the payload as the property body.
func (bodyFormats) ReadFields(m *message.Message, f *rule.Fields) {
	f.Properties = append(f.Properties, rule.Property{Name: "body", Value: selector.Bytes(m.Payload)})
}

// Change takes the first change for the payload.
func (bodyFormats) Change(m *message.Message, changes []rule.Change) bool {
	m.Payload = []byte(changes[0].Value.AsText())
	return true
}

func appending(text string) object.Arguments {
	return object.Arguments{object.ActionSQL: "SET body = body + '" + text + "'"}
}

// bindWithActions gives a queue each message of the topic t once as it is, and twice changed.
func bindWithActions(b *bench, queue string) {
	b.Helper()
	for _, args := range []object.Arguments{{object.FilterSQL: "body <> ''"}, {object.FilterSQL: "1=1"}, appending("+a"), appending("+b")} {
		check(b.T, b.host.Exchanges.Bind(b.Context(), b.access, hub.Binding{Source: "amq.topic", Destination: queue, Key: "t", Arguments: args, Origin: 1}))
	}
}

func expectCopies(t *testing.T, got []string, of ...string) {
	t.Helper()
	var want []string
	for _, body := range of {
		want = append(want, body, body+"+a", body+"+b")
	}
	if slices.Sort(want); !slices.Equal(slices.Sorted(slices.Values(got)), want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestCopiesOfEveryKindOfPublish(t *testing.T) {
	for _, size := range []int{1, 3} {
		withMembers(t, size, func(f *failover) {
			n := f.nodes[size-1]
			n.queue("q", object.QueueSpec{Durable: true})
			n.queue("dying", object.QueueSpec{Durable: true, Arguments: object.Arguments{
				"x-message-ttl": int64(1), "x-dead-letter-exchange": "amq.topic", "x-dead-letter-routing-key": "t",
			}})
			bindWithActions(n.bench, "q")
			_, far := f.nodes[0].listener("mine", nil, "other")
			bindWithActions(f.nodes[0].bench, "mine")

			p := n.publisher(message.AMQP091)
			if routed := p.send("amq.topic", "t", durable("plain")); routed != 6 {
				f.Errorf("routed to %d", routed)
			}
			p.later(time.Second, "amq.topic", "t", durable("delayed"))
			p.send("", "dying", durable("dead"))
			p.settle()
			p.send("amq.topic", "t", durable("committed"))
			check(f.T, p.Commit(nil))
			time.Sleep(5 * time.Second)
			expectCopies(f.T, n.holds("q"), "plain", "delayed", "dead", "committed")
			var got []string
			for _, d := range far.deliveries() {
				got = append(got, string(d.Message.Payload))
			}
			expectCopies(f.T, got, "plain", "delayed", "dead", "committed")
		})
	}
}

func TestCopiesOfARepetitionAreStoredOnce(t *testing.T) {
	for _, size := range []int{1, 3} {
		withMembers(t, size, func(f *failover) {
			queues := []string{"a", "b", "c", "d"} // in different shards
			for _, name := range queues {
				f.nodes[0].queue(name, object.QueueSpec{Durable: true})
				bindWithActions(f.nodes[0].bench, name)
			}
			for i, n := range []*failoverNode{f.nodes[size-1], f.nodes[0]} {
				v := n.visit("c", hub.NeverExpires, nil)
				p := v.publisher(n)
				p.once(v.Session, 1, "t", "once")
				if refused := p.settle(); len(refused) > 0 {
					f.Fatalf("refused %v", refused)
				}
				if i == 1 {
					check(f.T, <-release(v.Session, 1))
					p.once(v.Session, 1, "t", "next")
					p.settle()
				}
			}
			for _, name := range queues {
				expectCopies(f.T, f.nodes[0].holds(name), "once", "next")
			}
		})
	}
}

func TestCopiesGoOnThroughExchanges(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	b.queue("q", object.QueueSpec{Durable: true})
	bind := func(source, destination string, args object.Arguments) {
		check(t, b.host.Exchanges.Bind(t.Context(), b.access, hub.Binding{Source: source, Destination: destination, ToExchange: destination != "q", Arguments: args, Origin: 1}))
	}
	bind("amq.direct", "amq.fanout", appending("+a"))
	bind("amq.fanout", "amq.direct", appending("+b")) // a cycle
	bind("amq.fanout", "q", object.Arguments{object.FilterSQL: "body LIKE '%+a'"})
	p := b.publisher(message.AMQP091)
	p.send("amq.direct", "", durable("m"))
	if p.settle(); !slices.Equal(b.holds("q"), []string{"m+a"}) {
		t.Error("the queue lacks the copy, or has more")
	}

	for i := range 12 {
		bind("amq.fanout", "amq.fanout", appending(fmt.Sprint(i)))
	}
	r, err := p.Route([]byte("amq.direct"), nil)
	m := durable("m")
	if _, refused := p.Publish(r, &m, nil, 0); errcode.CodeOf(refused) != errcode.Invalid {
		t.Errorf("copies without end: %v", errors.Join(err, refused))
	}
	if p.Flush(); len(b.holds("q")) > 0 {
		t.Error("a refused message has left copies")
	}
}
