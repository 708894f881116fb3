package hub_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/objecttest"
)

// apply applies one change and returns its result.
func (b *bench) apply(c object.Change, dryRun bool) object.Result {
	b.Helper()
	results, err := b.hub.Apply(context.Background(), "", []object.Change{c}, hub.ApplyOptions{DryRun: dryRun})
	if err != nil {
		b.Fatal(err)
	}
	return results[0]
}

func (b *bench) want(kind object.Kind, vhost, name string, spec any) {
	b.Helper()
	o := objecttest.New(b, kind, vhost, name, spec)
	if r := b.apply(object.Change{Object: o}, false); r.Outcome != object.Created {
		b.Fatalf("%+v", r)
	}
}

func deletion(kind object.Kind, vhost, name string, how object.Deletion) object.Change {
	return object.Change{Object: object.Object{Key: object.Key{Kind: kind, VirtualHost: vhost, Name: name}}, Delete: how}
}

// answer is a result in short.
func answer(r object.Result) string {
	return fmt.Sprintf("%s %s %d/%d/%d/%d", r.Outcome, r.Reason, r.Messages, r.Consumers, r.Bindings, r.Connections)
}

// TestDeletionsReportTheirLosses checks the losses that each kind of deletion reports, first in a dry run and then for real.
func TestDeletionsReportTheirLosses(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	b.want(object.KindQueue, "/", "q", object.QueueSpec{Durable: true})
	b.want(object.KindBinding, "/", "", object.BindingSpec{Source: "amq.topic", DestinationType: object.DestinationQueue, Destination: "q", RoutingKey: "a"})
	b.want(object.KindPolicy, "/", "p", object.PolicySpec{Pattern: "^q$", Definition: object.Arguments{"max-length": 10}})
	b.want(object.KindPolicy, "/", "x", object.PolicySpec{Pattern: "^amq.topic$", ApplyTo: object.ApplyToExchanges, Definition: object.Arguments{"alternate-exchange": "amq.fanout"}})
	b.want(object.KindOperatorPolicy, "/", "o", object.PolicySpec{Pattern: "^q$", Definition: object.Arguments{"max-length": 10}})
	p := b.publisher(message.AMQP091)
	p.send("", "q", durable("1"))
	p.send("", "q", durable("2"))
	p.settle()
	s := newSink()
	b.consume("q", s, hub.ConsumerOptions{Limit: 1})
	s.expect(t, "1")
	if _, err := b.hub.Connect(b.access); err != nil {
		t.Fatal(err)
	}
	other := objecttest.New(t, object.KindQueue, "/", "q", object.QueueSpec{})
	if r := b.apply(object.Change{Object: other}, true); answer(r) != "refused Inequivalent 2/1/1/0" || len(r.Differences) != 1 || r.Differences[0].Field != "durable" {
		t.Errorf("to recreate it: %s %v", answer(r), r.Differences)
	}
	for _, c := range []struct {
		kind object.Kind
		name string
		how  object.Deletion
		want string
	}{
		{object.KindQueue, "q", object.DeleteIfEmpty, "refused NotEmpty 2/1/0/0"},
		{object.KindQueue, "q", object.DeleteIfUnused, "refused InUse 2/1/0/0"},
		{object.KindPolicy, "p", object.DeleteIfUnused, "refused InUse 0/0/0/0"},
		{object.KindPolicy, "x", object.DeleteIfUnused, "refused InUse 0/0/0/0"},
		{object.KindOperatorPolicy, "o", object.DeleteIfUnused, "refused InUse 0/0/0/0"},
		{object.KindVirtualHost, "/", object.DeleteIfEmpty, "refused NotEmpty 2/1/0/1"},
		{object.KindVirtualHost, "/", object.DeleteIfUnused, "refused InUse 2/1/0/1"},
		{object.KindQueue, "q", object.DeleteAlways, "deleted  2/1/1/0"},
		{object.KindVirtualHost, "/", object.DeleteAlways, "deleted  2/1/1/1"},
	} {
		vhost := "/"
		if c.kind == object.KindVirtualHost {
			vhost = ""
		}
		if r := b.apply(deletion(c.kind, vhost, c.name, c.how), true); answer(r) != c.want {
			t.Errorf("delete %s %s %s: %s (%s), want %s", c.how, c.kind, c.name, answer(r), r.Message, c.want)
		}
	}
	// A dry run holds nothing still and takes nothing away.
	p.send("", "q", durable("3"))
	p.settle()
	if r := b.apply(deletion(object.KindQueue, "/", "q", object.DeleteAlways), false); answer(r) != "deleted  3/1/1/0" {
		t.Errorf("deletion: %s", answer(r))
	}
	for _, policy := range []string{"p", "x"} {
		r := b.apply(deletion(object.KindPolicy, "/", policy, object.DeleteIfUnused), false)
		if want := map[string]object.Outcome{"p": object.Deleted, "x": object.Refused}[policy]; r.Outcome != want {
			t.Errorf("policy %s: %+v", policy, r)
		}
	}
	// The user comes last, because the first user cancels the guest's consumer.
	b.want(object.KindUser, "", "ann", object.UserSpec{Password: "pw"})
	if r := b.apply(deletion(object.KindUser, "", "ann", object.DeleteIfUnused), true); answer(r) != "deleted  0/0/0/0" {
		t.Errorf("delete the user: %s", answer(r))
	}
}

// TestEmptyVirtualHost deletes a virtual host once it holds no messages, and lets its queues continue until then.
func TestEmptyVirtualHost(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	for _, q := range []string{"a", "b"} {
		b.want(object.KindQueue, "/", q, object.QueueSpec{Durable: true})
	}
	p := b.publisher(message.AMQP091)
	p.send("", "b", durable("1"))
	p.settle()
	empty := deletion(object.KindVirtualHost, "", "/", object.DeleteIfEmpty)
	if r := b.apply(empty, false); answer(r) != "refused NotEmpty 1/0/0/0" {
		t.Fatalf("%s: %s", answer(r), r.Message)
	}
	p.send("", "a", durable("2")) // a was asked first, and is not held still any more
	p.settle()
	for _, name := range []string{"a", "b"} {
		q, err := b.host.Queues.Get(name, 0)
		if err != nil {
			t.Fatal(err)
		}
		if n, err := q.Purge(); err != nil || n != 1 {
			t.Errorf("queue %s held %d messages", name, n)
		}
	}
	kept := durable("kept")
	kept.Retain = true
	m := b.publisher(message.MQTT)
	m.send("amq.topic", "t", kept)
	m.settle()
	if r := b.apply(empty, false); r.Reason != object.ReasonNotEmpty {
		t.Errorf("with a retained message: %+v", r)
	}
	cleared := durable("")
	cleared.Retain = true
	m.send("amq.topic", "t", cleared)
	m.settle()
	if r := b.apply(empty, false); r.Outcome != object.Deleted {
		t.Errorf("empty: %+v", r)
	}
}

// TestVirtualHostWithDelayedMessagesIsNotEmpty keeps a virtual host until the messages were delivered that are in no queue yet.
func TestVirtualHostWithDelayedMessagesIsNotEmpty(t *testing.T) {
	for name, m := range map[string]message.Message{"durable": durable("later"), "transient": transientDelay("later")} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := open(t, vfs.NewMemory(), small())
				p := b.publisher(message.AMQP091)
				p.later(time.Hour, "amq.topic", "unheard", m)
				p.settle()
				empty := deletion(object.KindVirtualHost, "", "/", object.DeleteIfEmpty)
				if r := b.apply(empty, false); answer(r) != "refused NotEmpty 1/0/0/0" {
					t.Errorf("before the time: %s: %s", answer(r), r.Message)
				}
				time.Sleep(time.Hour + time.Second)
				synctest.Wait()
				if r := b.apply(empty, false); r.Outcome != object.Deleted {
					t.Errorf("afterwards: %s: %s", answer(r), r.Message)
				}
				b.close()
			})
		})
	}
}

// TestRefusedDeletionKeepsMessages: a queue takes messages while a request is written whose deletion of it was refused.
func TestRefusedDeletionKeepsMessages(t *testing.T) {
	for name, refused := range map[string]object.Change{
		"virtual host with messages": deletion(object.KindVirtualHost, "", "/", object.DeleteIfEmpty),
		"queue of another owner":     deletion(object.KindQueue, "/", "a", object.DeleteAlways),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk := newStalling()
				b := open(t, disk, small())
				b.queue("a", object.QueueSpec{Durable: true})
				b.queue("b", object.QueueSpec{Durable: true})
				p := b.publisher(message.AMQP091)
				p.send("", "b", durable("keeps the virtual host"))
				p.settle()
				other := objecttest.New(t, object.KindVirtualHost, "", "other", object.VirtualHostSpec{})
				disk.stall()
				go func() { // ends when the disk continues
					results, err := b.hub.Apply(context.Background(), "operator", []object.Change{refused, {Object: other}}, hub.ApplyOptions{})
					if err != nil || results[0].Outcome == object.Deleted || results[1].Outcome != object.Created {
						t.Errorf("%+v, %v", results, err)
					}
				}()
				synctest.Wait()
				p.send("", "a", durable("confirmed"))
				p.Flush()
				synctest.Wait()
				disk.goOn()
				synctest.Wait()
				if refusals, n := p.await(), b.ready("a"); len(refusals) > 0 || n != 1 {
					t.Errorf("the queue has %d messages; refused: %v", n, refusals)
				}
			})
		})
	}
}

// TestFailedDeletionLosesNoMessage: a message that meets a locked queue is refused, or is there when the deletion has failed.
func TestFailedDeletionLosesNoMessage(t *testing.T) {
	for _, spec := range []object.QueueSpec{{Durable: true}, {}} {
		for condition, taken := range map[shard.Condition]int{{}: 1, {Unused: true}: 1, {Without: shard.AllMessages}: 0} {
			b := open(t, vfs.NewMemory(), small())
			b.queue("q", spec)
			q, err := b.host.Queues.Get("q", 0)
			if err != nil {
				t.Fatal(err)
			}
			if lock, err := q.LockForDeletion(condition, true, new(int)); !lock.Mine {
				t.Fatal(err)
			}
			p := b.publisher(message.AMQP091)
			p.send("", "q", durable("during the deletion"))
			p.Flush()
			refused := len(p.await())
			q.UnlockDeletion()
			p.send("", "q", durable("after it"))
			p.settle()
			if n := b.ready("q"); refused != 1-taken || n != taken+1 {
				t.Errorf("%+v, %+v: %d messages refused, %d in the queue", spec, condition, refused, n)
			}
		}
	}
}

// A publisher that has begun its batch before the deletion either stops the deletion or is refused.
func TestEmptyHostWaitsForARetainedMessage(t *testing.T) {
	onEveryTopology(t, func(b *bench) {
		p, m := b.publisher(message.MQTT), durable("x")
		m.Retain = true
		p.send("amq.topic", "t", m)
		submitted := time.AfterFunc(time.Second, p.Flush)
		defer submitted.Stop()
		results, err := b.hub.Apply(b.Context(), "", []object.Change{deletion(object.KindVirtualHost, "", "/", object.DeleteIfEmpty)}, hub.ApplyOptions{})
		if err == nil && results[0].Reason != object.ReasonNotEmpty || err != nil && !strings.Contains(err.Error(), "not empty") {
			b.Errorf("the deletion gives %+v and %v", results, err)
		}
		p.await()
	})
}
