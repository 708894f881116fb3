package inproc

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
)

// connect returns a client on a hub in memory with the queue "q", which holds two messages at most. Its user has a permission.
func connect(t *testing.T, p object.PermissionSpec) *Client {
	t.Helper()
	h := hubtest.Open(t, hub.Options{Config: config.Default(), Logger: slog.New(slog.DiscardHandler)})
	bounded := object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-max-length": int64(2), "x-overflow": "reject-publish"}}
	hubtest.Put(t, h, object.KindQueue, "/", "q", bounded)
	hubtest.Put(t, h, object.KindUser, "", "ann", object.UserSpec{Password: "pw"})
	hubtest.Put(t, h, object.KindPermission, "/", "ann", p)
	return must.Get(Connect(h, must.Get(h.Authority().Authenticate(t.Context(), auth.Credentials{User: "ann", Password: "pw", VirtualHost: "/"}))))
}

var everything = object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"}

func toQueue(payload string) *Outgoing {
	return &Outgoing{Message: message.Message{Key: "q", Encoding: message.AMQP091, Payload: []byte(payload)}}
}

func TestBatchesAreConfirmedAndSettled(t *testing.T) {
	c := connect(t, everything)
	batch := c.NewBatch(t.Context(), message.AMQP091)
	must.Get(batch.Add(toQueue("a")))
	if results := batch.Publish(); !slices.Equal(results, []error{nil}) {
		t.Fatalf("first batch: %v", results)
	}
	must.Get(batch.Add(toQueue("b")))
	must.Get(batch.Add(toQueue("c")))
	if results := batch.Publish(); len(results) != 2 || results[0] != nil || results[1] == nil {
		t.Fatalf("the queue has room for the first message of the second batch alone: %v", results)
	}

	takeAll := func() (payloads string) { // and accepts the first
		consumer := must.Get(c.Consume("q"))
		defer consumer.Close()
		var tags []uint64
		for d, err := range consumer.Get(t.Context()) {
			payloads, tags = payloads+string(must.Get(d, err).Message.Payload), append(tags, d.Tag)
		}
		if err := consumer.Settle(t.Context(), queue.Accept, tags[:min(len(tags), 1)]...); err != nil {
			t.Error(err)
		}
		return payloads
	}
	if got := []string{takeAll(), takeAll(), takeAll()}; !slices.Equal(got, []string{"ab", "b", ""}) {
		t.Errorf("three consumers got %q", got)
	}
}

func TestGetEndsWithItsContext(t *testing.T) {
	c := connect(t, everything)
	must.Get(c.Publish(t.Context(), toQueue("a")))
	consumer := must.Get(c.Consume("q"))
	defer consumer.Close()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	var last error
	for _, last = range consumer.Get(ended) {
	}
	if ready := must.Get(consumer.Ready()); !errors.Is(last, context.Canceled) || ready != 1 {
		t.Errorf("the error is %v, and %d messages are ready", last, ready)
	}
}

func TestPermissionsApply(t *testing.T) {
	c := connect(t, object.PermissionSpec{})
	_, publish := c.Publish(t.Context(), toQueue("a"))
	_, consume := c.Consume("q")
	_, subscribe := c.Filter("#")
	for _, err := range []error{publish, consume, subscribe} {
		if errcode.CodeOf(err) != errcode.Refused {
			t.Errorf("without a permission: %v", err)
		}
	}
}

// counted is a Memory without a limit.
type counted struct{ atomic.Int64 }

func (c *counted) Reserve(bytes int64, _ string) error { c.Add(bytes); return nil }
func (c *counted) Release(bytes int64)                 { c.Add(-bytes) }

func TestSubscriptionDropsAndEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, memory := connect(t, everything), new(counted)
		s := must.Get(must.Get(c.Filter("a/+")).Subscribe(t.Context(), SubscribeOptions{MaxBytes: 1, Memory: memory}))
		defer s.Close()
		for _, topic := range []string{"a/1", "a/2"} {
			must.Get(c.Publish(t.Context(), &Outgoing{Message: message.Message{Exchange: "amq.topic", Key: topic, Encoding: message.MQTT}}))
		}
		synctest.Wait()
		if m := must.Get(s.Next(t.Context())); m == nil || m.Key != "a/1" || s.Dropped() != 1 || memory.Load() != 0 {
			t.Errorf("got %+v, with %d dropped and %d bytes counted", m, s.Dropped(), memory.Load())
		}
		hubtest.Put(t, c.hub, object.KindPermission, "/", "ann", object.PermissionSpec{})
		if _, err := s.Next(t.Context()); errcode.CodeOf(err) != errcode.Refused {
			t.Errorf("without the permission: %v", err)
		}
	})
}

func TestSubscriptionKeepsABurst(t *testing.T) {
	c := connect(t, everything)
	s := must.Get(must.Get(c.Filter("a")).Subscribe(t.Context(), SubscribeOptions{MaxBytes: 4 << 20, Memory: new(counted)}))
	defer s.Close()
	const n = 5000
	b := c.NewBatch(t.Context(), message.MQTT)
	for range n {
		must.Get(b.Add(&Outgoing{Message: message.Message{Exchange: "amq.topic", Key: "a", Encoding: message.MQTT}}))
	}
	b.Publish()
	for got := 0; got < n; {
		if must.Get(s.Next(t.Context())) != nil {
			got++
		} else if s.Dropped() > 0 {
			t.Fatalf("got %d messages, and %d were dropped", got, s.Dropped())
		}
	}
}
