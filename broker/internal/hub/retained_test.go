package hub_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/retain"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func retained(qos uint8, payload string) message.Message {
	return message.Message{QoS: qos, Durable: qos > 0, Retain: true, Payload: []byte(payload)}
}

// finds are the payloads of the retained messages that a session finds.
func finds(s *hub.Session, filter string) (payloads []string) {
	for _, m := range findMessages(s, filter) {
		payloads = append(payloads, string(m.Payload))
	}
	return payloads
}

func findMessages(s *hub.Session, filter string) (all []*message.Message) {
	var at retain.Cursor
	for more := true; more; {
		var page []*message.Message
		page, at, more = s.Retained(filter, at, 10)
		all = append(all, page...)
	}
	return all
}

// TestRetainedMessageIsVisibleAtOnce: subscribers find a retained message before the disk has it, whatever its QoS.
func TestRetainedMessageIsVisibleAtOnce(t *testing.T) {
	disk := newStalling()
	b := open(t, disk, small())
	s, _ := b.session("s", true, newSink())
	p := b.publisher(message.MQTT)
	expect := func(when string, want ...string) {
		t.Helper()
		if got := finds(s, "t/#"); !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", when, got, want)
		}
	}
	p.send("amq.topic", "t/1", retained(1, "old"))
	p.settle()
	disk.stall()
	p.send("amq.topic", "t/1", retained(0, "new"))
	p.send("amq.topic", "t/2", retained(1, "first"))
	p.Submit()
	expect("published", "new", "first")
	p.send("amq.topic", "t/1", retained(0, ""))
	p.Submit()
	expect("cleared", "first")
	disk.goOn()
	p.settle()
	expect("stored", "first")
	b.close()
	s, _ = open(t, disk, small()).session("s", true, newSink())
	expect("after a restart", "first")
}

// TestRetainedMessageMeetsSubscriber: a client that subscribes while a retained message is published gets it either as a
// retained or as a live message.
func TestRetainedMessageMeetsSubscriber(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	for i := range 300 {
		topic, payload := fmt.Sprint("t/", i), fmt.Sprint(i)
		p := b.publisher(message.MQTT)
		r := p.route("amq.topic", topic) // before there is a subscriber
		got := newSink()
		s, _ := b.session("s", true, got)
		var found []string
		var both sync.WaitGroup
		both.Go(func() {
			m := retained(0, payload)
			m.Exchange, m.Key, m.Encoding = r.Exchange, r.Key, message.MQTT
			if _, err := p.Publish(r, &m, nil, 0); err != nil {
				t.Error(err)
			}
			p.Submit()
		})
		both.Go(func() {
			if _, err := s.Subscribe(context.Background(), []hub.Subscription{subscription(topic, 0)}); err != nil {
				t.Error(err)
			}
			found = finds(s, topic)
		})
		both.Wait()
		if len(found)+len(got.bodies) == 0 {
			t.Fatalf("message %d was neither delivered nor found", i)
		}
	}
}

// TestRefusedRetainedMessage: a retained message without subscribers is confirmed when it is stored, and refused when it is
// not.
func TestRefusedRetainedMessage(t *testing.T) {
	disk := vfstest.NewFaulty(vfs.NewMemory())
	b := open(t, disk, small())
	p := b.publisher(message.MQTT)
	p.send("amq.topic", "t", retained(1, "old"))
	if refused := p.settle(); len(refused) != 0 {
		t.Fatalf("refused %v", refused)
	}
	disk.Inject(vfstest.Fault{Op: vfstest.OpPreallocate, Err: syscall.ENOSPC})
	b.queue("q", object.QueueSpec{Durable: true})
	for filler, body := b.publisher(message.AMQP091), string(make([]byte, 64<<10)); len(filler.refused) == 0; {
		filler.send("", "q", durable(body))
		filler.Submit() // does not wait for room
		filler.await()
	}
	p.send("amq.topic", "t", retained(1, "new"))
	p.Submit()
	if refused := p.await(); len(refused) != 1 || refused[0].Token != 2 {
		t.Errorf("refused %v", refused)
	}
	s, _ := b.session("s", true, newSink())
	if got := finds(s, "t"); !slices.Equal(got, []string{"old"}) {
		t.Errorf("%q is retained", got)
	}
}
