package shard_test

import (
	"errors"
	"reflect"
	"testing"
	"testing/synctest"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// forwarding runs a test on a node that has a roster, like a member.
func forwarding(t *testing.T, test func(*bench)) {
	synctest.Test(t, func(t *testing.T) {
		b := &bench{T: t, fs: vfs.NewMemory()}
		b.open()
		roster := membership.Found("a", "a").WantLevel(feature.Supported)
		if err := b.hub.Catalog().(*metadata.Store).SetRoster(t.Context(), roster); err != nil {
			t.Fatal(err)
		}
		test(b)
	})
}

// autoDelete declares a durable auto-delete queue.
func (b *bench) autoDelete() *client.Queue {
	b.Helper()
	q, err := b.host.Queues.Declare(b.Context(), b.access, hub.QueueDeclaration{Name: "q", Spec: object.QueueSpec{Durable: true, AutoDelete: true}, Origin: 1})
	if err != nil {
		b.Fatal(err)
	}
	return q
}

func (b *bench) propose(s *client.Shard, records ...record.Record) {
	b.Helper()
	if err := shard.Propose(s.Shard, records...); err != nil {
		b.Fatal(err)
	}
}

// everywhere calls expect with the state as applied, as rebuilt and as replayed, without and with a checkpoint.
func (b *bench) everywhere(expect func(q *client.Queue, when string)) {
	expect(b.autoDelete(), "applied")
	for _, from := range []string{"the log", "a checkpoint"} {
		if err := shard.Rebuild(b.autoDelete().Shard().Shard); err != nil {
			b.Fatal(err)
		}
		expect(b.autoDelete(), "rebuilt from "+from)
		b.reopen()
		expect(b.autoDelete(), "recovered from "+from)
		shard.Checkpoint(b.autoDelete().Shard().Shard.Store())
	}
}

func TestWatermarksAndFencesLast(t *testing.T) {
	forwarding(t, func(b *bench) {
		q, origin := b.autoDelete(), sequence.Origin{Member: 2, Process: 77}
		store, refusals := q.Shard().Store(), []sequence.Refusal{{Request: 1, Token: 4, Reason: 1}, {Request: 2, Token: 5, Reason: 1}}
		b.propose(q.Shard(), &record.Watermark{Watermark: sequence.Watermark{Origin: origin, Last: 2, Refusals: refusals}})
		b.propose(q.Shard(), &record.Watermark{Watermark: sequence.Watermark{Origin: origin, Last: 3, Received: 1}})
		ended, next := visibility.Lease{Number: 9}, visibility.Lease{Number: 10}
		ended.Member, next.Member = 2, 2
		for i, s := range store.Shards() {
			if store.Fenced(ended) {
				t.Errorf("the lease is fenced by %d shards", i)
			}
			b.propose(s, &record.Fence{Fence: sequence.Fence{Member: 2, Lease: 9}})
		}
		want := sequence.Watermark{Origin: origin, Last: 3, Received: 1, Refusals: refusals[1:]}
		b.everywhere(func(q *client.Queue, when string) {
			if got := shard.WatermarkOf(q.Shard().Shard, origin); !reflect.DeepEqual(got, want) {
				t.Errorf("%s: the watermark is %+v", when, got)
			}
			if store := q.Shard().Store(); !store.Fenced(ended) || store.Fenced(next) {
				t.Errorf("%s: the ended lease is not fenced, or the next one is", when)
			}
		})
	})
}

func TestUseOfAnEmptyQueueLasts(t *testing.T) {
	forwarding(t, func(b *bench) {
		for _, used := range []bool{true, false} {
			q := b.autoDelete()
			b.propose(q.Shard(), &record.InUse{Queue: q.Identity(), Used: used})
			b.everywhere(func(q *client.Queue, when string) {
				if shard.Used(q.Unwrap()) != used {
					t.Errorf("%s: used is not %t", when, used)
				}
			})
		}
	})
}

func TestMaybeDeliveredMarksThePresentItems(t *testing.T) {
	forwarding(t, func(b *bench) {
		q := b.autoDelete()
		enqueue := func(id record.TransactionID) {
			if err := errors.Join(shard.PrepareEnqueue(q.Unwrap(), &message.Message{Encoding: message.AMQP091, Durable: true, QoS: 1}, id), <-q.Shard().Resolve(id, true)); err != nil {
				t.Fatal(err)
			}
		}
		enqueue(record.TransactionID{1})
		b.propose(q.Shard(), &record.MaybeDelivered{})
		enqueue(record.TransactionID{2})
		b.everywhere(func(q *client.Queue, when string) {
			if first := shard.FirstUndelivered(q.Unwrap()); first != 2 {
				t.Errorf("%s: the items before %d may have been delivered", when, first)
			}
		})
	})
}
