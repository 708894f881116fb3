package hub_test

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/objecttest"
)

// TestTransientNamesAreTaken: while a client has a transient queue or exchange, the catalogue creates no object of that name, which would
// not come into force.
func TestTransientNamesAreTaken(t *testing.T) {
	b, ctx := open(t, vfs.NewMemory(), small()), context.Background()
	q := b.queue("q", object.QueueSpec{})
	b.exchange("x", object.ExchangeSpec{Type: object.ExchangeFanout})
	wanted := make(map[string]object.Object)
	for name, spec := range map[string]any{"q": object.QueueSpec{Durable: true}, "x": object.ExchangeSpec{Type: object.ExchangeDirect, Durable: true}} {
		kind := map[string]object.Kind{"q": object.KindQueue, "x": object.KindExchange}[name]
		o := objecttest.New(t, kind, "/", name, spec)
		wanted[name] = o
		if r := b.apply(object.Change{Object: o}, false); r.Outcome != object.Refused || r.Reason != object.ReasonUnavailable {
			t.Errorf("%s: %+v", name, r)
		}
	}
	q.Discard()
	if err := b.host.Exchanges.Delete(ctx, b.access, "x", false); err != nil {
		t.Fatal(err)
	}
	for name, o := range wanted {
		if r := b.apply(object.Change{Object: o}, false); r.Outcome != object.Created {
			t.Errorf("%s, when the name is free: %+v", name, r)
		}
	}
	if spec, err := b.host.Exchanges.Get(b.access, "x"); err != nil || spec.Type != object.ExchangeDirect {
		t.Errorf("exchange: %+v, %v", spec, err)
	}
	b.queue("q", object.QueueSpec{Durable: true})
}

// TestTransientAndDurableAtOnce: whichever of two clients is faster, the broker's state matches the catalogue.
func TestTransientAndDurableAtOnce(t *testing.T) {
	b, ctx := open(t, vfs.NewMemory(), small()), context.Background()
	const names = 100
	var clients sync.WaitGroup
	for _, durable := range []bool{false, true} {
		clients.Go(func() { // ends after all names
			for i := range names {
				name := fmt.Sprint("n", i)
				_, err := b.host.Queues.Declare(ctx, b.access, hub.QueueDeclaration{Name: name, Spec: object.QueueSpec{Durable: durable}, Origin: 1})
				if err != nil && errcode.CodeOf(err) != errcode.Precondition {
					t.Errorf("queue %s, durable %v: %v", name, durable, err)
				}
				err = b.host.Exchanges.Declare(ctx, b.access, hub.ExchangeDeclaration{Name: name, Spec: object.ExchangeSpec{Type: object.ExchangeFanout, Durable: durable}})
				if err != nil && errcode.CodeOf(err) != errcode.Precondition {
					t.Errorf("exchange %s, durable %v: %v", name, durable, err)
				}
			}
		})
	}
	clients.Wait()
	all, _ := b.hub.Catalog().List("", "")
	for _, o := range all {
		switch o.Kind {
		case object.KindQueue:
			if q, err := b.host.Queues.Get(o.Name, 1); err != nil || !q.Durable() {
				t.Errorf("durable queue %s: %v", o.Name, err)
			}
		case object.KindExchange:
			if x, err := b.host.Exchanges.Get(b.access, o.Name); err != nil || !x.Durable {
				t.Errorf("durable exchange %s: %v", o.Name, err)
			}
		}
	}
}
