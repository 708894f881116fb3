package shard_test

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/session"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// fill lets the journal refuse messages.
func (b *bench) fill(disk *vfstest.Faulty, queue string) {
	b.Helper()
	disk.Inject(vfstest.Fault{Op: vfstest.OpPreallocate, Err: syscall.ENOSPC})
	p := b.host.NewPublisher(hub.PublisherOptions{Access: b.access, Encoding: message.AMQP091})
	r, err := p.Route(nil, []byte(queue))
	if err != nil {
		b.Fatal(err)
	}
	m := message.Message{Key: queue, Encoding: message.AMQP091, Durable: true, QoS: 1, Payload: make([]byte, 200<<10)}
	for full := false; !full; _, full = b.hub.Storage().Alarms() {
		if _, err := p.Publish(r, &m, nil, 0); err != nil {
			b.Fatal(err)
		}
		p.Submit()
		synctest.Wait()
	}
}

// TestFullDiskKeepsSettlementsAndDecisions: when the disk is full, an entry with messages is refused. Settlements in
// the same entry still hold, and a transaction that was decided takes effect.
func TestFullDiskKeepsSettlementsAndDecisions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewFaulty(vfs.NewMemory())
		b := &bench{T: t, fs: disk}
		b.open()
		q := b.queue("q", nil)
		b.queue("filler", nil)
		b.publish("q", "settled", 0)
		c := b.getter("q")
		d, _, _ := c.Get()
		m := &message.Message{Key: "q", Encoding: message.AMQP091, Durable: true, QoS: 1, Payload: []byte("committed")}
		id := record.TransactionID{1}
		if err := errors.Join(shard.PrepareEnqueue(q.Unwrap(), m, id), <-q.Shard().Decide(id)); err != nil {
			t.Fatal(err)
		}
		b.fill(disk, "filler")
		done, resume := make(chan error, 1), shard.Block(q.Unwrap())
		b.submit("q")
		c.Settle(queue.Accept, client.Range{From: d.Tag, To: d.Tag})
		go func() { done <- <-q.Shard().Resolve(id, true) }() // ends when the shard has it
		synctest.Wait()
		resume()
		if err := <-done; err != nil {
			t.Errorf("a transaction that was decided: %v", err)
		}
		c.Close()
		b.audit()
		b.expect("q", 1)
		disk.Clear()
		b.reopen()
		b.expect("q", 1)
	})
}

// submit publishes a message to a queue and does not wait for it.
func (b *bench) submit(queue string) {
	b.Helper()
	p := b.host.NewPublisher(hub.PublisherOptions{Access: b.access, Encoding: message.AMQP091})
	r, err := p.Route(nil, []byte(queue))
	if err == nil {
		_, err = p.Publish(r, &message.Message{Key: queue, Encoding: message.AMQP091, Durable: true, QoS: 1, Payload: []byte("x")}, nil, 0)
	}
	if err != nil {
		b.Fatal(err)
	}
	p.Submit()
}

// clientBeside returns a client id whose session is in the shard of a queue.
func clientBeside(q *client.Queue) string {
	client := "c"
	for !shard.HasSession(q.Unwrap(), client) {
		client += "c"
	}
	return client
}

// TestFullDiskEndsSessions: a session ends when the disk is full, also if its end shares an entry with messages.
func TestFullDiskEndsSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewFaulty(vfs.NewMemory())
		b := &bench{T: t, fs: disk}
		b.open()
		q := b.queue("filler", nil)
		options := session.OpenOptions{ClientID: clientBeside(q), Expiry: record.NeverExpires, Access: b.access, Sink: noSession{}, Origin: b.hub.NewOrigin(), Limit: 100}
		if _, _, err := b.host.OpenSession(t.Context(), options); err != nil {
			t.Fatal(err)
		}
		b.fill(disk, "filler")
		resume, done := shard.Block(q.Unwrap()), make(chan error, 1)
		b.submit("filler")
		go func() { // ends when the shard has ended the session
			clean := options
			clean.Clean = true
			_, present, err := b.host.OpenSession(t.Context(), clean)
			if present {
				err = errors.New("there was a session")
			}
			done <- err
		}()
		synctest.Wait()
		resume()
		if err := <-done; err != nil {
			t.Fatalf("clean session: %v", err)
		}
		if _, present, err := b.host.OpenSession(t.Context(), options); err != nil || !present {
			t.Fatalf("earlier session: %v, %v", present, err)
		}
		disk.Clear()
	})
}

// TestFullDiskKeepsBackgroundRecords: records that share an entry with messages refused by a full disk still reach the log:
// a delivery count (which reopen compares), the state of a will, and the tombstone of a virtual host.
func TestFullDiskKeepsBackgroundRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewFaulty(vfs.NewMemory())
		b := &bench{T: t, fs: disk}
		b.open()
		q := b.queue("q", object.Arguments{"x-queue-type": "quorum"})
		b.queue("filler", nil)
		b.makeHost("gone")
		b.publish("q", "returned", 0)
		c := b.getter("q")
		d, _, _ := c.Get()
		will := &record.Will{Message: &message.Message{Exchange: "amq.topic", Key: "gone", Encoding: message.MQTT, Retain: true, Payload: []byte("x")}}
		s, _, err := b.host.OpenSession(t.Context(), session.OpenOptions{
			ClientID: clientBeside(q), Expiry: record.NeverExpires, Access: b.access, Sink: noSession{}, Origin: b.hub.NewOrigin(), Limit: 100, Will: will,
		})
		if err != nil {
			t.Fatal(err)
		}
		b.fill(disk, "filler")
		done, resume := make(chan error, 2), shard.Block(q.Unwrap())
		b.submit("q")
		c.Settle(queue.Requeue, client.Range{From: d.Tag, To: d.Tag})
		go func() { done <- s.DiscardWill() }()      // ends when the shard has it
		go func() { done <- b.deleteHost("gone") }() // likewise
		synctest.Wait()
		resume()
		for range 2 {
			if err := <-done; err != nil {
				t.Error(err)
			}
		}
		if err := errors.Join(s.Close(t.Context())); err != nil {
			t.Error(err)
		}
		c.Close()
		b.audit()
		disk.Clear()
		b.reopen()
		if q, err := b.host.Queues.Get("q", 0); err != nil || q.Count().Ready != 1 {
			t.Errorf("the message that came back: %v", err)
		}
		time.Sleep(time.Minute)
		if q.Host().Retained().Has("gone") {
			t.Error("the will was published that its client has taken back")
		}
	})
}

// TestFullDiskKeepsRetainedMessagesThatAreDue: a delayed message or a will that is to be retained waits until the disk has room.
func TestFullDiskKeepsRetainedMessagesThatAreDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewFaulty(vfs.NewMemory())
		b := &bench{T: t, fs: disk}
		b.open()
		q := b.queue("filler", nil)
		p := b.host.NewPublisher(hub.PublisherOptions{Access: b.access, Encoding: message.MQTT})
		r, err := p.Route([]byte("amq.topic"), []byte("state"))
		if err != nil {
			t.Fatal(err)
		}
		p.Delay(time.Minute)
		m := message.Message{Exchange: r.Exchange, Key: r.Key, Encoding: message.MQTT, Durable: true, QoS: 1, Retain: true, Payload: []byte("offline")}
		if _, err := p.Publish(r, &m, nil, 1); err != nil {
			t.Fatal(err)
		}
		p.Flush()
		k, err := b.host.KeepWill(b.access, &record.Will{Message: &message.Message{Exchange: r.Exchange, Key: "will", Encoding: message.MQTT, Retain: true, Payload: []byte("x")}})
		if err != nil {
			t.Fatal(err)
		}
		b.fill(disk, "filler")
		if err := errors.Join(k.Publish(), k.Release()); err != nil {
			t.Error(err)
		}
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		disk.Clear()
		time.Sleep(time.Minute)
		synctest.Wait()
		for _, topic := range []string{"state", "will"} {
			if !q.Host().Retained().Has(topic) {
				t.Errorf("the message of %s is lost", topic)
			}
		}
	})
}

// TestFullDiskKeepsMessagesOfSharedSubscriptions: messages queued for a member of a shared subscription whose session ends
// go to another one, also when the disk is full at that time. [MQTT5-4.8.2-5]
func TestFullDiskKeepsMessagesOfSharedSubscriptions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewFaulty(vfs.NewMemory())
		b := &bench{T: t, fs: disk}
		b.open()
		b.queue("filler", nil)
		connect := func(client string, clean bool) *session.Session {
			s, _, err := b.host.OpenSession(t.Context(), session.OpenOptions{
				ClientID: client, Clean: clean, Expiry: record.NeverExpires, Access: b.access, Sink: noSession{}, Origin: b.hub.NewOrigin(), Limit: 100,
			})
			if err != nil {
				t.Error(err)
			}
			return s
		}
		join := func(s *session.Session) {
			if _, err := s.Subscribe(t.Context(), []state.Subscription{{Filter: "$share/g/a", Options: router.Options{QoS: 1}}}); err != nil {
				t.Fatal(err)
			}
		}
		leaves := connect("leaves", false)
		join(leaves)
		done := make(chan hub.Confirmation, 1)
		p := b.host.NewPublisher(hub.PublisherOptions{Access: b.access, Encoding: message.MQTT, Confirmed: func(c hub.Confirmation) { done <- c }})
		r, err := p.Route([]byte("amq.topic"), []byte("a"))
		if err != nil {
			t.Fatal(err)
		}
		m := message.Message{Exchange: r.Exchange, Key: "a", Encoding: message.MQTT, Durable: true, QoS: 1, Payload: []byte("x")}
		if n, err := p.Publish(r, &m, nil, 1); err != nil || n != 1 {
			t.Fatal(n, err)
		}
		p.Flush()
		<-done
		stays := connect("stays", false)
		join(stays)
		b.fill(disk, "filler")
		go connect("leaves", true) // ends when the disk has room
		synctest.Wait()
		disk.Clear()
		time.Sleep(time.Minute)
		synctest.Wait()
		if n := stays.Backlog(); n != 1 {
			t.Errorf("%d messages came to the other member", n)
		}
	})
}

// makeHost makes a virtual host, and deleteHost deletes it.
func (b *bench) makeHost(name string) {
	b.Helper()
	o, err := object.New(object.KindVirtualHost, "", name, object.VirtualHostSpec{})
	if err == nil {
		err = b.apply(object.Change{Object: o})
	}
	if err != nil {
		b.Fatal(err)
	}
}

func (b *bench) deleteHost(name string) error {
	o := object.Object{Key: object.Key{Kind: object.KindVirtualHost, Name: name}, Spec: []byte("{}")}
	return b.apply(object.Change{Object: o, Delete: object.DeleteAlways})
}

func (b *bench) apply(c object.Change) error {
	results, err := b.hub.Apply(context.Background(), "", []object.Change{c}, hub.ApplyOptions{})
	if err == nil && results[0].Outcome == object.Refused {
		err = errors.New(results[0].Message)
	}
	return err
}

// noSession is the sink of a session without deliveries.
type noSession struct{ noSink }

func (noSession) Displaced()   {}
func (noSession) Denied(error) {}
func (noSession) Withheld(int) {}

func (noSession) Disconnect(error) {}
