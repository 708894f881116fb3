package hub_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// TestJoinWhileAQueueGoes: a consumer that joins a queue during its removal gets a not-found error, and never joins the
// removed queue.
func TestJoinWhileAQueueGoes(t *testing.T) {
	for name, spec := range map[string]object.QueueSpec{"transient": {AutoDelete: true}, "durable": {AutoDelete: true, Durable: true}} {
		t.Run(name, func(t *testing.T) {
			b := open(t, vfs.NewMemory(), small())
			var members sync.WaitGroup
			for origin := range uint64(3) {
				members.Go(func() { // ends after its rounds
					for range 100 {
						if !b.joins(origin, spec) {
							return
						}
					}
				})
			}
			members.Wait()
		})
	}
}

// joins joins a queue that goes with its last consumer, and leaves it; false: something went wrong.
func (b *bench) joins(origin uint64, spec object.QueueSpec) bool {
	ctx := context.Background()
	for {
		_, err := b.host.Queues.Declare(ctx, b.access, hub.QueueDeclaration{Name: "q", Spec: spec, Origin: origin})
		if err == nil || errcode.CodeOf(err) == errcode.NotFound {
			err = b.host.Exchanges.Bind(ctx, b.access, hub.Binding{Source: "amq.fanout", Destination: "q", Origin: origin})
		}
		if errcode.CodeOf(err) == errcode.NotFound {
			continue // it went in between
		}
		if err != nil {
			b.Error(err)
			return false
		}
		s := newSink()
		c, err := b.host.Queues.Consume(b.access, "q", hub.ConsumerOptions{Sink: s, Origin: origin})
		if errcode.CodeOf(err) == errcode.NotFound {
			continue
		}
		if err != nil {
			b.Error(err)
			return false
		}
		c.Resume()
		c.Queue().Count() // waits for the operations in flight
		s.mu.Lock()
		gone := s.cancelled
		s.mu.Unlock()
		if gone {
			b.Error("the queue went, with a consumer that had joined")
			return false
		}
		c.Close()
		return true
	}
}

// stalling is a disk whose fsyncs wait, from stall until goOn.
type stalling struct {
	*vfstest.Crash
	stalled  atomic.Bool
	released chan struct{} // closed by goOn
}

func newStalling() *stalling {
	d := &stalling{Crash: vfstest.NewCrash(), released: make(chan struct{})}
	d.Before = func(op vfstest.Op, _ string) {
		if op == vfstest.OpSync && d.stalled.Load() {
			<-d.released
		}
	}
	return d
}

func (d *stalling) stall() { d.stalled.Store(true) }

func (d *stalling) goOn() {
	d.stalled.Store(false)
	close(d.released)
}

// TestJoinWaitsForADeletion: a consumer that joins a durable queue while its deletion is being written gets the result of
// the deletion.
func TestJoinWaitsForADeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := newStalling()
		b := open(t, disk, small())
		b.queue("q", object.QueueSpec{Durable: true})
		disk.stall()
		deleted, joined := make(chan error, 1), make(chan error, 1)
		go func() { // ends when the disk goes on
			_, err := b.host.Queues.Delete(context.Background(), b.access, "q", 1, true, false)
			deleted <- err
		}()
		synctest.Wait()
		go func() { // ends with the deletion
			_, err := b.host.Queues.Consume(b.access, "q", hub.ConsumerOptions{Sink: newSink(), Origin: 1})
			joined <- err
		}()
		synctest.Wait()
		select {
		case err := <-joined:
			t.Errorf("joined before it is known whether the queue goes: %v", err)
			joined <- err
		case err := <-deleted:
			t.Errorf("deleted before that is durable: %v", err)
			deleted <- err
		default:
		}
		disk.goOn()
		if err := <-deleted; err != nil {
			t.Error(err)
		}
		if err := <-joined; errcode.CodeOf(err) != errcode.NotFound {
			t.Errorf("joined: %v", err)
		}
	})
}
