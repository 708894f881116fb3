package shard_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/offline"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/transaction"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/internal/testkit/digests"
)

// TestPreparedDelaysOutliveCheckpoints ends the process when parts of two transactions are in checkpoints, of which one is
// decided: its delayed messages are scheduled afterwards, and the other one's messages are gone.
func TestPreparedDelaysOutliveCheckpoints(t *testing.T) {
	t.Run("same shards", func(t *testing.T) { testPreparedDelays(t, 4) })
	t.Run("added shards", func(t *testing.T) { testPreparedDelays(t, 7) })
}

func testPreparedDelays(t *testing.T, shardsAfterwards int) {
	c := config.Default()
	c.Storage.Shards = 4
	fs := vfs.NewMemory()
	start := func() (*hub.Hub, *client.Host) {
		h := hubtest.Open(t, hub.Options{Config: c, FS: fs})
		v, _ := hubtest.Guest(t, h)
		q, err := v.Queues.ConsumeReplies(client.ConsumerOptions{Sink: noSink{}})
		if err != nil {
			t.Fatal(err)
		}
		return h, q.Queue().Host()
	}
	h, v := start()
	due := time.Now().Add(time.Hour).UnixMilli()
	for i, decided := range []bool{true, false} {
		var parts transaction.Transaction
		for _, key := range []string{"a", "b", "c", "d", "e", "f", "g", "h"} { // of several shards
			m := &message.Message{Exchange: "amq.direct", Key: key, Encoding: message.AMQP091, Durable: true, QoS: 1, Payload: []byte("x")}
			if err := v.AdmitDelayed(1); err != nil {
				t.Fatal(err)
			}
			p := parts.Part(v.Store().ShardFor("/", key))
			p.Delays = append(p.Delays, shard.Enqueue{Message: m, Delay: &shard.Delay{Host: v.State(), Due: due}})
		}
		var err error
		id := record.TransactionID{byte(i)}
		for _, p := range parts {
			err = errors.Join(err, <-p.Prepare(id, parts[0].Shard))
		}
		if decided && err == nil {
			err = <-parts[0].Shard.Decide(id)
		}
		if err != nil || len(parts) < 2 {
			t.Fatalf("%d parts: %v", len(parts), err)
		}
	}
	shard.Checkpoint(v.Store().Store)
	for range 2 {
		if err := h.Close(context.Background()); err != nil {
			t.Fatal(err)
		}
		if _, err := offline.AddShards(t.Context(), hub.Options{Config: c, FS: fs, Dir: "data", Logger: digests.Logger(t, fs, nil)}, shardsAfterwards); err != nil {
			t.Fatal(err)
		}
		h, v = start()
		if n := v.Delayed(); n != 8 {
			t.Errorf("%d messages wait", n)
		}
		if delayed, prepared := shard.Waiting(v.Host); delayed != 8 || prepared != 0 {
			t.Errorf("%d messages wait in the shards, and %d parts of transactions are open", delayed, prepared)
		}
	}
	if err := h.Close(context.Background()); err != nil {
		t.Fatal(err)
	}
}

// TestDelaysOfAPartCountOnce follows the count against limits.delayedMessages through a transaction.
func TestDelaysOfAPartCountOnce(t *testing.T) {
	b := &bench{T: t, fs: vfs.NewMemory()}
	b.open()
	defer func() {
		if err := b.hub.Close(context.Background()); err != nil {
			t.Error(err)
		}
	}()
	c, err := b.host.Queues.ConsumeReplies(client.ConsumerOptions{Sink: noSink{}})
	if err != nil {
		t.Fatal(err)
	}
	v := c.Queue().Host()
	s := v.Store().ShardFor("/", "key")
	part := func(size int) *client.Part {
		if err := v.AdmitDelayed(1); err != nil {
			t.Fatal(err)
		}
		m := &message.Message{Key: "key", Encoding: message.AMQP091, Durable: true, QoS: 1, Payload: make([]byte, size)}
		return &client.Part{Shard: s, Part: shard.Part{Delays: []shard.Enqueue{{Message: m, Delay: &shard.Delay{Host: v.State(), Due: time.Now().Add(time.Hour).UnixMilli()}}}}}
	}
	expect := func(when string, done <-chan error, fails bool, want int) {
		t.Helper()
		if err := <-done; (err != nil) != fails || v.Delayed() != want {
			t.Errorf("%s: %d messages are counted, want %d; error %v", when, v.Delayed(), want, err)
		}
	}
	id := record.TransactionID{1}
	expect("prepared", part(1).Prepare(id, s), false, 1)
	expect("rolled back", s.Resolve(id, false), false, 0)
	expect("too large", part(2<<20).Commit(), true, 0)
	expect("committed", part(1).Commit(), false, 1)
}
