package shard_test

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// TestWillOfDroppedVirtualHost: a connection is lost while the deletion of its virtual host is on its way to the log, so the
// decision about its will is applied when the will is gone.
func TestWillOfDroppedVirtualHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &bench{T: t, fs: vfs.NewMemory()}
		b.open()
		host := b.queue("q", nil).Host()
		s, err := host.BeginSession(t.Context(), nil, client.SessionOptions{ClientID: "c", Owner: b.access.Identity(), Expiry: 60, Durable: true})
		if err != nil {
			t.Fatal(err)
		}
		m := &message.Message{Exchange: "amq.topic", Key: "gone", Encoding: message.MQTT, Payload: []byte("x")}
		will, _, err := s.ReplaceWill(&record.Will{Message: m, Delay: 1000})
		if err != nil {
			t.Fatal(err)
		}
		resume := shard.Block(s.Queue().Unwrap())
		dropped, triggered := host.Drop(), make(chan error, 1)
		go func() { triggered <- s.TriggerWill(will) }() // ends when the shard has applied the decision
		synctest.Wait()
		resume()
		if err := errors.Join(dropped(), <-triggered); err != nil {
			t.Fatal(err)
		}
		if n := host.Delayed(); n != 0 {
			t.Errorf("%d wills wait", n)
		}
		b.audit()
		b.reopen()
	})
}

// TestWillDuringARebuild: a connection that ends meanwhile would end its session without publishing the will.
func TestWillDuringARebuild(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &bench{T: t, fs: vfs.NewMemory()}
		b.open()
		s, err := b.queue("q", nil).Host().BeginSession(t.Context(), nil, client.SessionOptions{ClientID: "c", Owner: b.access.Identity(), Durable: true})
		if err != nil {
			t.Fatal(err)
		}
		m := &message.Message{Exchange: "amq.topic", Key: "gone", Encoding: message.MQTT, Payload: []byte("x")}
		if _, _, err := s.ReplaceWill(&record.Will{Message: m}); err != nil {
			t.Fatal(err)
		}
		during := false
		if shard.ReplaceState(s.Session, func() { during = s.HasWill() }); !during || !s.HasWill() {
			t.Errorf("has a will meanwhile: %t, afterwards: %t", during, s.HasWill())
		}
	})
}
