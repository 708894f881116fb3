package hub_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/objecttest"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
)

// moments is a disk that records the state that a power loss would leave before and after every fsync, from watch on.
type moments struct {
	*vfstest.Crash
	mu    sync.Mutex
	taken []*vfstest.Crash
	on    bool
	each  int // number of possible disk states to record at each moment; zero means one
}

func (m *moments) take() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for range max(1, m.each) {
		if m.on {
			m.taken = append(m.taken, m.PowerLoss(uint64(len(m.taken))))
		}
	}
}

func (m *moments) watch() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.on = true
}

func (m *moments) Create(name string) (vfs.File, error) {
	f, err := m.Crash.Create(name)
	return &momentFile{File: f, disk: m}, err
}

func (m *moments) Open(name string) (vfs.File, error) {
	f, err := m.Crash.Open(name)
	return &momentFile{File: f, disk: m}, err
}

type momentFile struct {
	vfs.File
	disk *moments
}

func (f *momentFile) Sync() error {
	f.disk.take()
	defer f.disk.take()
	return f.File.Sync()
}

// tenant makes or deletes the virtual host "tenant".
func (b *bench) tenant(d object.Deletion) {
	b.Helper()
	o := objecttest.New(b, object.KindVirtualHost, "", "tenant", object.VirtualHostSpec{})
	if _, err := b.hub.Apply(context.Background(), "", []object.Change{{Object: o, Delete: d}}, hub.ApplyOptions{}); err != nil {
		b.Fatal(err)
	}
}

// tenantHost returns the virtual host "tenant".
func (b *bench) tenantHost() *hub.VirtualHost {
	b.Helper()
	v, err := b.hub.VirtualHost("tenant")
	check(b.T, err)
	return v
}

// publisherIn returns a publisher without an origin in a virtual host.
func (b *bench) publisherIn(v *hub.VirtualHost, e message.Encoding) *publisher {
	p := &publisher{bench: b, encoding: e, came: make(chan struct{}, 1)}
	p.Publisher = v.NewPublisher(hub.PublisherOptions{Access: b.access, Encoding: e, Confirmed: p.confirmed})
	return p
}

// inhabit gives the tenant a retained message in each shard or so, a delayed message and a session with a will.
func (b *bench) inhabit() {
	b.Helper()
	v := b.tenantHost()
	p := b.publisherIn(v, message.MQTT)
	for _, topic := range []string{"a", "b", "c", "d", "e", "f"} {
		m := durable("of " + topic)
		m.Retain = true
		p.send("amq.topic", topic, m)
		p.later(time.Hour, "amq.topic", topic, durable("later"))
	}
	p.settle()
	for _, client := range []string{"c1", "c2", "c3", "c4"} {
		m := durable("will")
		m.Exchange, m.Key, m.Encoding = "amq.topic", "will", message.MQTT
		st, _, err := v.OpenSession(context.Background(), hub.SessionOptions{
			ClientID: client, Expiry: hub.NeverExpires, Access: b.access, Sink: newSink(), Origin: b.hub.NewOrigin(), Limit: 100,
			Will: &hub.Will{Message: &m, Delay: time.Hour.Milliseconds(), Lifetime: time.Hour.Milliseconds()},
		})
		if err != nil {
			b.Fatal(err)
		}
		if _, err := st.Subscribe(context.Background(), []hub.Subscription{{Filter: "x/#"}}); err != nil {
			b.Fatal(err)
		}
	}
	s := b.producer(v, b.access, "sender")
	r := p.route("amq.topic", "x/1")
	m := durable("tagged")
	m.Exchange, m.Key, m.Encoding = r.Exchange, r.Key, message.MQTT
	p.token++
	if routed, err := p.PublishTagged(r, &m, nil, p.token, s, "tag"); err != nil || routed == 0 {
		b.Fatal(routed, err)
	}
	p.settle()
}

// remains counts the tenant's remaining state: retained and delayed messages, and sessions and tags of a producer, which it
// opens.
func (b *bench) remains() (retained, delayed, others int) {
	b.Helper()
	v := b.tenantHost()
	retained, delayed = b.hub.RetainedCount(), int(b.hub.DelayedCount())
	for _, client := range []string{"c1", "c2", "c3", "c4"} {
		_, present, err := v.OpenSession(context.Background(), hub.SessionOptions{
			ClientID: client, Expiry: hub.NeverExpires, Access: b.access, Sink: newSink(), Origin: b.hub.NewOrigin(), Limit: 100,
		})
		if err != nil {
			b.Fatal(err)
		}
		if present {
			others++
		}
	}
	s := b.producer(v, b.access, "sender")
	s.Tags(func(string, bool) { others++ })
	return retained, delayed, others
}

// TestNothingIsLeftToTheNextVirtualHost: a virtual host has nothing of a deleted one of its name, wherever in its deletion
// the broker lost its power.
func TestNothingIsLeftToTheNextVirtualHost(t *testing.T) {
	disk := &moments{Crash: vfstest.NewCrash()}
	b := open(t, disk, small())
	b.tenant("")
	b.inhabit()
	disk.watch()
	b.tenant(object.DeleteAlways)
	b.tenant("")
	b.close()
	disk.take()
	if len(disk.taken) < 5 {
		t.Fatalf("only %d moments", len(disk.taken))
	}
	reborn := 0
	for i, at := range disk.taken {
		b := open(t, at, small())
		if _, err := b.hub.VirtualHost("tenant"); err != nil {
			b.tenant("")
			reborn++
		} else if b.hub.RetainedCount() == 6 {
			if r, d, s := b.remains(); d != 10 || s != 5 {
				t.Errorf("moment %d, before the deletion: %d retained, %d delayed messages and wills, %d sessions and tags", i, r, d, s)
			}
			b.close()
			continue
		}
		b.close()
		b = open(t, at, small())
		if r, d, s := b.remains(); r+d+s > 0 {
			t.Errorf("moment %d: %d retained, %d delayed messages, %d sessions and tags", i, r, d, s)
		}
		b.close()
	}
	if reborn == 0 {
		t.Error("no moment between the deletion and the next virtual host")
	}
}

// TestADeletedVirtualHostTakesNothing: data that arrives after the deletion is not written.
func TestADeletedVirtualHostTakesNothing(t *testing.T) {
	fs := vfs.NewMemory()
	b := open(t, fs, small())
	b.tenant("")
	b.inhabit()
	v := b.tenantHost()
	b.tenant(object.DeleteAlways)
	late := &publisher{bench: b, encoding: message.MQTT, came: make(chan struct{}, 1)}
	late.Publisher = v.NewPublisher(hub.PublisherOptions{Access: b.access, Encoding: message.MQTT, Confirmed: late.confirmed})
	m := durable("late")
	m.Retain = true
	late.send("amq.topic", "late", m)
	late.settle()
	if _, _, err := v.OpenSession(context.Background(), hub.SessionOptions{ClientID: "late", Expiry: hub.NeverExpires, Access: b.access, Sink: newSink(), Origin: 1, Limit: 1}); errcode.CodeOf(err) != errcode.NotFound {
		t.Errorf("a session in a deleted virtual host: %v", err)
	}
	b.tenant("")
	b.close()
	b = open(t, fs, small())
	if r, d, s := b.remains(); r+d+s > 0 {
		t.Errorf("%d retained, %d delayed messages, %d sessions and tags", r, d, s)
	}
}

// TestADeletedVirtualHostKeepsNothing: a message that is to wait, and reaches the disk while its virtual host is deleted, is not kept
// for the next one of the name, not by a checkpoint either.
func TestADeletedVirtualHostKeepsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := newStalling()
		b := open(t, disk, small())
		b.tenant("")
		v := b.tenantHost()
		p := b.publisherIn(v, message.MQTT)
		disk.stall()
		for i := range 20 { // in every shard
			p.later(time.Hour, "amq.topic", fmt.Sprint(i), durable("later"))
		}
		p.Flush()
		synctest.Wait()
		deleted := make(chan struct{})
		go func() { // ends when the disk goes on
			b.tenant(object.DeleteAlways)
			close(deleted)
		}()
		synctest.Wait()
		disk.goOn()
		<-deleted
		b.tenant("")
		b.queue("busy", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-max-length": 10}})
		b.publisher(message.AMQP091).turnOver("busy")
		b.close()
		b = open(t, disk, small())
		if n := b.hub.DelayedCount(); n != 0 {
			t.Errorf("%d messages wait in the next virtual host", n)
		}
	})
}

// TestDeletedVirtualHostEndsItsSessions: no session waits for another one to take over the remaining messages of a shared
// subscription.
func TestDeletedVirtualHostEndsItsSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, vfs.NewMemory(), small())
		b.tenant("")
		v := b.tenantHost()
		sinks := make([]*sink, 10)
		for i := range sinks {
			sinks[i] = newSink()
			expiry := uint32(hub.NeverExpires)
			if i == 0 {
				expiry = 0 // its queue is no shard's
			}
			s, _, err := v.OpenSession(t.Context(), hub.SessionOptions{
				ClientID: fmt.Sprint(i), Expiry: expiry, Access: b.access, Sink: sinks[i], Origin: b.hub.NewOrigin(), Limit: 100,
			})
			if err != nil {
				t.Fatal(err)
			}
			b.subscribes(s, "$share/g/a", 1)
			if i == 0 {
				p := b.publisher(message.MQTT)
				p.Publisher = v.NewPublisher(hub.PublisherOptions{Access: b.access, Encoding: message.MQTT, Confirmed: p.confirmed})
				if n := p.send("amq.topic", "a", durable("x")); n != 1 {
					t.Fatalf("the message goes to %d sessions", n)
				}
				p.settle()
			}
		}
		b.tenant(object.DeleteAlways)
		time.Sleep(time.Minute)
		synctest.Wait()
		for i, s := range sinks {
			s.mu.Lock()
			if !s.displaced {
				t.Errorf("session %d did not end", i)
			}
			s.mu.Unlock()
		}
	})
}

// A broker may stop while it still ends the sessions of a deleted virtual host. Their timers must not outlive it.
func TestSessionsOfADeletedVirtualHostEndWithTheBroker(t *testing.T) {
	panics.Watch(t)
	synctest.Test(t, func(t *testing.T) {
		log := &closedLog{T: t}
		logger := slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
		h := hubtest.Open(t, hub.Options{Config: small(), Formats: bodyFormats{}, Logger: logger})
		b := &bench{T: t, hub: h}
		b.tenant("")
		v, err := h.VirtualHost("tenant")
		check(t, err)
		access := b.login("guest", "", "tenant")
		for i := range 200 {
			_, _, err := v.OpenSession(t.Context(), hub.SessionOptions{ClientID: fmt.Sprint(i), Expiry: hub.NeverExpires, Access: access, Sink: newSink(), Origin: h.NewOrigin(), Limit: 1})
			check(t, err)
		}
		b.tenant(object.DeleteAlways)
		b.close()
		log.closed.Store(true)
		time.Sleep(time.Minute)
	})
}

// closedLog fails the test, and ends the goroutine, that logs after the broker was closed.
type closedLog struct {
	*testing.T
	closed atomic.Bool
}

func (l *closedLog) Write(line []byte) (int, error) {
	if l.closed.Load() {
		l.Fatalf("the closed broker logs: %s", line)
	}
	return len(line), nil
}
