package hub_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
)

// wish returns the change that an object with a spec in JSON exists.
func wish(kind object.Kind, vhost, name, spec string) object.Change {
	return object.Change{Object: object.Object{Key: object.Key{Kind: kind, VirtualHost: vhost, Name: name}, Spec: json.RawMessage(spec)}}
}

// wishes returns n changes; # in name and spec stands for the number of each.
func wishes(n int, kind object.Kind, vhost, name, spec string) (changes []object.Change) {
	for i := range n {
		numbered := strings.NewReplacer("#", fmt.Sprint(i))
		changes = append(changes, wish(kind, vhost, numbered.Replace(name), numbered.Replace(spec)))
	}
	return changes
}

func undo(c object.Change) object.Change {
	c.Delete = object.DeleteAlways
	return c
}

// outcomes applies changes, and checks that each has an outcome.
func (b *bench) outcomes(want object.Outcome, changes ...object.Change) []object.Result {
	b.Helper()
	results, err := b.hub.Apply(b.Context(), "", changes, hub.ApplyOptions{})
	if err != nil {
		b.Fatal(err)
	}
	for _, r := range results {
		if r.Outcome != want {
			b.Fatalf("%.100s is %s, not %s: %s", r.Key, r.Outcome, want, r.Message)
		}
	}
	return results
}

// deepSpec returns the spec of a queue whose arguments have a depth.
func deepSpec(depth int) string {
	return `{"durable":true,"arguments":{"a":` + strings.Repeat("[", depth-1) + strings.Repeat("]", depth-1) + "}}"
}

func TestEveryWayInChecksTheForm(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	b.queue("transient", object.QueueSpec{})
	b.outcomes(object.Created, wish(object.KindQueue, "/", "durable", deepSpec(64)), wish(object.KindQueue, "/", "text", `{"arguments":{"a":"\"`+strings.Repeat("[", 99)+`"}}`))
	revision := b.hub.Catalog().Revision()
	for _, spec := range []string{deepSpec(65), deepSpec(9996), `{"arguments":{"a":"` + strings.Repeat("x", 256<<10) + `"}}`} {
		c := wish(object.KindQueue, "/", "q", spec)
		b.outcomes(object.Refused, c)
		s, err := object.Decode[object.QueueSpec](c.Object)
		if err != nil {
			t.Fatal(err)
		}
		for destination, durable := range map[string]bool{"transient": false, "durable": true} {
			_, ofQueue := b.host.Queues.Declare(t.Context(), b.access, hub.QueueDeclaration{Name: "q", Spec: object.QueueSpec{Durable: durable, Arguments: s.Arguments}})
			for i, err := range []error{
				ofQueue,
				b.host.Exchanges.Declare(t.Context(), b.access, hub.ExchangeDeclaration{Name: "x", Spec: object.ExchangeSpec{Type: "direct", Durable: durable, Arguments: s.Arguments}}),
				b.host.Exchanges.Bind(t.Context(), b.access, hub.Binding{Source: "amq.headers", Destination: destination, Arguments: s.Arguments}),
			} {
				if errcode.CodeOf(err) != errcode.Precondition {
					t.Errorf("%s declaration %d with a spec of %d bytes: %v", destination, i, len(spec), err)
				}
			}
		}
	}
	b.outcomes(object.Refused, wish(object.KindVirtualHost, "", "caf\xe9", "{}"), wish(object.KindPolicy, "/", "p", `{"pattern":"(?:`+strings.Repeat("a", 100)+`){1000}","definition":{"max-length":1}}`))
	if b.hub.Catalog().Revision() != revision {
		t.Error("something was stored")
	}
}

// TestOlderCommandsOpen: of what versions without the checks have written, a command that cannot be decoded is skipped and reported,
// and the objects of the others load.
func TestOlderCommandsOpen(t *testing.T) {
	panics.Watch(t)
	synctest.Test(t, func(t *testing.T) {
		fs, put := vfs.NewMemory(), `{"steps":[{"put":{"kind":%q,"vhost":"/","name":%q,"spec":%s}}]}`
		var log bytes.Buffer
		for start := range 2 {
			log.Reset()
			h := hubtest.Open(t, hub.Options{Config: small(), FS: fs, Logger: slog.New(slog.NewTextHandler(&log, nil))})
			for _, command := range []string{
				fmt.Sprintf(put, object.KindQueue, "poison", deepSpec(9996)), fmt.Sprintf(put, object.KindQueue, "deep", deepSpec(200)),
				fmt.Sprintf(put, object.KindPolicy, "large", `{"pattern":"^deep$|(?:`+strings.Repeat("a", 30)+`){1000}","applyTo":"all","definition":{"max-length":1}}`),
			}[3*start:] {
				if err := h.ProposeCommand(command); err != nil {
					t.Fatal(err)
				}
			}
			synctest.Wait()
			if queues := h.Inspect("/"); len(queues) != 1 || queues[0].Policy != "large" || h.Catalog().Skipped() != 1 {
				t.Errorf("start %d has %d queues, and has skipped %d commands", start, len(queues), h.Catalog().Skipped())
			}
			if err := h.Close(t.Context()); err != nil || !strings.Contains(log.String(), `Queue \"poison\"`) {
				t.Errorf("start %d: %v, with the log\n%s", start, err, &log)
			}
		}
	})
}

func TestPoliciesOfOneChangeVisitEachQueueOnce(t *testing.T) {
	const queues, policies = 100, 50
	b := open(t, vfs.NewMemory(), small())
	b.outcomes(object.Created, wishes(queues, object.KindQueue, "/", "t#.q", `{"durable":true}`)...)
	before := b.hub.ChangeSteps()
	b.outcomes(object.Created, wishes(policies, object.KindPolicy, "/", "p#", `{"pattern":"^t#[.]","definition":{"max-length":1}}`)...)
	if steps := b.hub.ChangeSteps() - before; steps > 2*(queues+policies) {
		t.Errorf("%d policies over %d queues take %d steps", policies, queues, steps)
	}
	p := b.publisher(message.AMQP091)
	for name, want := range map[string]int{"t7.q": 1, "t77.q": 2} {
		p.send("", name, durable("a"))
		p.send("", name, durable("b"))
		if p.settle(); b.host.Queues.Lookup(name).Count().Ready != want {
			t.Errorf("queue %s does not hold %d messages", name, want)
		}
	}
}

func TestDeletionsShareAnEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients = 20
		b := open(t, vfs.NewMemory(), small())
		b.outcomes(object.Created, wishes(clients, object.KindQueue, "/", "old#", `{"durable":true}`)...)
		before := b.hub.MetadataEntries()
		var all sync.WaitGroup
		b.hub.HoldChanges(func() {
			for i := range clients {
				all.Go(func() {
					if _, err := b.host.Queues.Delete(t.Context(), b.access, fmt.Sprint("old", i), 1, false, i%2 == 0); err != nil {
						t.Error(err)
					}
				})
				all.Go(func() { b.queue(fmt.Sprint("new", i), object.QueueSpec{Durable: true}) })
			}
			synctest.Wait()
		})
		all.Wait()
		if entries, left := b.hub.MetadataEntries()-before, len(b.host.Queues.All()); entries != 1 || left != clients {
			t.Errorf("%d entries leave %d queues", entries, left)
		}
	})
}

// TestLargeChangesLetOthersPass: a declaration that comes just after a large change waits only for its first portion.
func TestLargeChangesLetOthersPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const bindings = 1100
		b := open(t, vfs.NewMemory(), small())
		overtaken := func(name string, large func()) {
			var all sync.WaitGroup
			var id uint64
			before := b.hub.Catalog().Revision()
			b.hub.HoldChanges(func() {
				all.Go(large)
				synctest.Wait()
				all.Go(func() { id = b.queue(name, object.QueueSpec{Durable: true}).Identity() })
				synctest.Wait()
			})
			if all.Wait(); id-before > bindings/2 {
				t.Errorf("the declaration during the %s has waited for %d objects", name, id-before)
			}
		}
		host := wish(object.KindVirtualHost, "", "big", `{"protectedFromDeletion":true}`)
		changes := wishes(bindings, object.KindBinding, "big", "", `{"source":"amq.direct","destinationType":"queue","destination":"q","routingKey":"#"}`)
		overtaken("creation", func() {
			b.outcomes(object.Created, append(changes, wish(object.KindQueue, "big", "q", `{"durable":true}`), host)...)
		})
		revision := b.hub.Catalog().Revision()
		if b.outcomes(object.Refused, undo(host)); b.hub.Catalog().Revision() != revision {
			t.Error("a refused deletion has deleted objects")
		}
		b.outcomes(object.Updated, wish(object.KindVirtualHost, "", "big", "{}"))
		overtaken("deletion", func() {
			if r := b.outcomes(object.Deleted, undo(host)); r[0].Bindings != bindings {
				t.Errorf("the toll is %+v", r[0].Toll)
			}
		})
	})
}
