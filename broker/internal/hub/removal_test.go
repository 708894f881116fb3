package hub_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// TestDeclareQueueThatGoes: a queue that is declared, bound or asked for while its removal is on the way to the disk counts
// as gone: the declaration creates a new queue, which stays.
func TestDeclareQueueThatGoes(t *testing.T) {
	ctx := context.Background()
	for name, x := range map[string]struct {
		spec  object.QueueSpec
		leave func(*bench)
	}{
		"auto-delete": {object.QueueSpec{Durable: true, AutoDelete: true}, func(b *bench) { b.consume("q", newSink(), hub.ConsumerOptions{}).Close() }},
		"expired":     {object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-expires": int64(1000)}}, func(*bench) { time.Sleep(1100 * time.Millisecond) }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk := newStalling()
				b := open(t, disk, small())
				old := b.queue("q", x.spec)
				disk.stall()
				x.leave(b)
				synctest.Wait()
				declared, bound, found := make(chan *hub.Queue, 1), make(chan error, 1), make(chan error, 1)
				go func() { // ends when the disk goes on, as the others do
					q, err := b.host.Queues.Declare(ctx, b.access, hub.QueueDeclaration{Name: "q", Spec: x.spec, Origin: 1})
					if err != nil {
						t.Error(err)
					}
					declared <- q
				}()
				go func() {
					bound <- b.host.Exchanges.Bind(ctx, b.access, hub.Binding{Source: "amq.fanout", Destination: "q", Origin: 1})
				}()
				go func() {
					_, err := b.host.Queues.Declare(ctx, b.access, hub.QueueDeclaration{Name: "q", Passive: true, Origin: 1})
					found <- err
				}()
				synctest.Wait()
				if len(declared)+len(bound)+len(found) > 0 {
					t.Error("returned before the result of the queue's removal was known")
				}
				disk.goOn()
				if q := <-declared; q == old {
					t.Error("the queue that goes was declared")
				}
				for _, err := range []error{<-bound, <-found} { // the new one may be there already
					if err != nil && errcode.CodeOf(err) != errcode.NotFound {
						t.Error(err)
					}
				}
				synctest.Wait()
				if _, err := b.host.Queues.Get("q", 1); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// TestDeclareQueueBehindItsConsumer: an auto-delete queue that is declared as soon as its last consumer has left is there afterwards.
func TestDeclareQueueBehindItsConsumer(t *testing.T) {
	for name, spec := range map[string]object.QueueSpec{"durable": {Durable: true, AutoDelete: true}, "transient": {AutoDelete: true}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := open(t, vfs.NewMemory(), small())
				for i := range 100 {
					b.queue("q", spec)
					b.consume("q", newSink(), hub.ConsumerOptions{}).Close()
					q := b.queue("q", spec)
					synctest.Wait()
					if there, err := b.host.Queues.Get("q", 1); there != q {
						t.Fatalf("round %d: the queue that was declared is gone: %v", i, err)
					}
				}
			})
		})
	}
}

// TestDeclareExchangeThatGoes: an exchange that is declared behind the end of its last binding stays.
func TestDeclareExchangeThatGoes(t *testing.T) {
	ctx := context.Background()
	exchange := hub.ExchangeDeclaration{Name: "x", Spec: object.ExchangeSpec{Type: "fanout", Durable: true, AutoDelete: true}}
	for name, x := range map[string]struct {
		spec  object.QueueSpec
		leave func(*bench) error
	}{
		"unbound": {object.QueueSpec{Durable: true}, func(b *bench) error {
			return b.host.Exchanges.Unbind(ctx, b.access, hub.Binding{Source: "x", Destination: "q", Origin: 1})
		}},
		"queue deleted": {object.QueueSpec{Durable: true}, func(b *bench) error {
			_, err := b.host.Queues.Delete(ctx, b.access, "q", 1, false, false)
			return err
		}},
		"transient queue deleted": {object.QueueSpec{}, func(b *bench) error {
			_, err := b.host.Queues.Delete(ctx, b.access, "q", 1, false, false)
			return err
		}},
		"destination deleted": {object.QueueSpec{}, func(b *bench) error {
			if err := b.host.Exchanges.Declare(ctx, b.access, hub.ExchangeDeclaration{Name: "y", Spec: object.ExchangeSpec{Type: "fanout"}}); err != nil {
				return err
			}
			if err := b.host.Exchanges.Bind(ctx, b.access, hub.Binding{Source: "x", Destination: "y", ToExchange: true}); err != nil {
				return err
			}
			if err := b.host.Exchanges.Unbind(ctx, b.access, hub.Binding{Source: "x", Destination: "q", Origin: 1}); err != nil {
				return err
			}
			return b.host.Exchanges.Delete(ctx, b.access, "y", false)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			fs := vfs.NewMemory()
			b := open(t, fs, small())
			for range 20 {
				b.queue("q", x.spec)
				if err := b.host.Exchanges.Declare(ctx, b.access, exchange); err != nil {
					t.Fatal(err)
				}
				b.bind("x", "q", "")
				if err := x.leave(b); err != nil {
					t.Fatal(err)
				}
				if _, err := b.host.Exchanges.Get(b.access, "x"); errcode.CodeOf(err) != errcode.NotFound {
					t.Fatalf("the exchange outlives its last binding: %v", err)
				}
			}
			if err := b.host.Exchanges.Declare(ctx, b.access, exchange); err != nil {
				t.Fatal(err)
			}
			b.close() // operations in flight complete first
			if _, err := b.host.Exchanges.Get(b.access, "x"); err != nil {
				t.Error(err)
			}
			b = open(t, fs, small())
			if _, err := b.host.Exchanges.Get(b.access, "x"); err != nil {
				t.Errorf("after a restart: %v", err)
			}
		})
	}
}

// TestUnequalDeclarationKeepsNothing: a declaration that is refused does not renew the lease of a queue.
func TestUnequalDeclarationKeepsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, vfs.NewMemory(), small())
		spec := object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-expires": int64(1000)}}
		b.queue("q", spec)
		time.Sleep(800 * time.Millisecond)
		other := hub.QueueDeclaration{Name: "q", Spec: object.QueueSpec{Durable: true}, Origin: 1}
		if _, err := b.host.Queues.Declare(t.Context(), b.access, other); errcode.CodeOf(err) != errcode.Precondition {
			t.Errorf("declared with other arguments: %v", err)
		}
		time.Sleep(300 * time.Millisecond)
		synctest.Wait()
		if _, err := b.host.Queues.Get("q", 1); errcode.CodeOf(err) != errcode.NotFound {
			t.Errorf("after its lease: %v", err)
		}
	})
}
