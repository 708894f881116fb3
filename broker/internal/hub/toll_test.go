package hub_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/object"
)

var exclusiveGroups = object.QueueSpec{Durable: true, Arguments: object.Arguments{object.ExclusiveGroups: true}}

// asOperator applies one change for an owner.
func (b *bench) asOperator(c object.Change, dryRun bool) object.Result {
	b.Helper()
	results, err := b.hub.Apply(b.Context(), "operator", []object.Change{c}, hub.ApplyOptions{DryRun: dryRun})
	check(b.T, err)
	return results[0]
}

func TestVirtualHostWithDataIsNotEmpty(t *testing.T) {
	for want, store := range map[string]func(*bench){
		"1 document":           func(b *bench) { b.count("a", 0) },
		"1 persistent session": func(b *bench) { b.session("c", false, newSink()) },
		"1 state of a message group": func(b *bench) {
			check(b.T, b.queue("q", exclusiveGroups).Work().SetGroupState("g", 0, []byte("state")))
		},
		"1 retained message": func(b *bench) {
			p, m := b.publisher(message.MQTT), durable("x")
			m.Retain = true
			p.send("amq.topic", "t", m)
			p.settle()
		},
		"2 access keys": func(b *bench) {
			keys := map[string]any{object.AccessKeys: []any{map[string]any{"name": "a"}, map[string]any{"name": "b"}}}
			b.want(object.KindQueue, "/", "q", object.QueueSpec{Durable: true, Arguments: object.Arguments{object.Metadata: keys}})
		},
		"1 rule": func(b *bench) {
			b.want(object.KindRule, "/", "r", object.RuleSpec{User: "u", SQL: `SELECT * FROM "t"`, Disabled: true})
		},
	} {
		t.Run(want, func(t *testing.T) {
			onEveryTopology(t, func(b *bench) {
				b.asOperator(wish(object.KindVirtualHost, "", "/", "{}"), false)
				store(b)
				for _, dryRun := range []bool{true, false} {
					r := b.asOperator(deletion(object.KindVirtualHost, "", "/", object.DeleteIfEmpty), dryRun)
					if r.Reason != object.ReasonNotEmpty || r.Data.String() != want || !strings.Contains(r.Message, want) {
						b.Fatalf("IfEmpty: %+v", r)
					}
				}
				if r := b.asOperator(deletion(object.KindVirtualHost, "", "/", object.DeleteAlways), true); r.Data.String() != want {
					b.Errorf("Always: %+v", r)
				}
			})
		})
	}
}

func TestQueueWithStatesIsNotEmpty(t *testing.T) {
	onEveryTopology(t, func(b *bench) {
		work := b.queue("q", exclusiveGroups).Work()
		check(b.T, work.SetGroupState("g", 0, []byte("state")))
		empty := deletion(object.KindQueue, "/", "q", object.DeleteIfEmpty)
		if r := b.apply(empty, false); r.Reason != object.ReasonNotEmpty || r.Data.GroupStates != 1 {
			b.Fatalf("with a state: %+v", r)
		}
		check(b.T, work.SetGroupState("g", 0, nil))
		if r := b.apply(empty, false); r.Outcome != object.Deleted {
			b.Errorf("without: %+v", r)
		}
	})
}

// Writers on one node begin at every moment of a deletion on another. Either the deletion fails, or no write was confirmed.
func TestEmptyVirtualHostLosesNoConfirmedWrite(t *testing.T) {
	writers := map[string]func(*bench, *hub.VirtualHost) error{
		"document": func(b *bench, v *hub.VirtualHost) error {
			_, err := count(b.Context(), v, "a", 0)
			return err
		},
		"session": func(b *bench, v *hub.VirtualHost) error {
			o := hub.SessionOptions{ClientID: "c", Expiry: hub.NeverExpires, Access: b.access, Sink: newSink(), Origin: b.hub.NewOrigin(), Limit: 1}
			_, _, err := v.OpenSession(b.Context(), o)
			return err
		},
		"state": func(_ *bench, v *hub.VirtualHost) error {
			q, err := v.Queues.Get("q", 0)
			if err != nil {
				return err
			}
			return q.Work().SetGroupState("g", 0, []byte("state"))
		},
	}
	for name, write := range writers {
		t.Run(name, func(t *testing.T) {
			withSlowDisks(t, 4<<20, func(f *failover, slow func(time.Duration, ...int)) {
				f.resizeInOrder(3, func() {})
				f.awaitLeases()
				deleter, writer := f.nodes[1], f.nodes[2]
				slow(10*time.Millisecond, 0, 1, 2)
				var deleted, kept int
				for lag := -40 * time.Millisecond; lag < 200*time.Millisecond; lag += 8 * time.Millisecond {
					host := fmt.Sprint(lag)
					deleter.want(object.KindVirtualHost, "", host, object.VirtualHostSpec{})
					deleter.want(object.KindQueue, host, "q", exclusiveGroups)
					v, err := writer.hub.VirtualHost(host)
					check(f.T, err)
					var confirmed atomic.Bool
					var writing sync.WaitGroup
					writing.Go(func() {
						time.Sleep(lag)
						confirmed.Store(write(writer.bench, v) == nil)
					})
					time.Sleep(-lag)
					r, _ := deleter.change(deletion(object.KindVirtualHost, "", host, object.DeleteIfEmpty))
					writing.Wait()
					if r.Outcome != object.Deleted {
						kept++
						continue
					}
					deleted++
					if confirmed.Load() {
						f.Errorf("a write %v after the request was confirmed and deleted", lag)
					}
				}
				if deleted == 0 || kept == 0 {
					f.Errorf("%d deletions succeeded and %d failed, so the writes have missed them", deleted, kept)
				}
			})
		})
	}
}

// These kinds need no condition, since their data outlast them.
func TestDeletedExchangeAndUserLeaveTheirMessages(t *testing.T) {
	onEveryTopology(t, func(b *bench) {
		b.want(object.KindExchange, "/", "x", object.ExchangeSpec{Type: "fanout", Durable: true})
		p := b.publisher(message.AMQP091)
		p.later(time.Minute, "x", "", durable("delayed"))
		p.settle()
		b.outcomes(object.Deleted, deletion(object.KindExchange, "/", "x", object.DeleteAlways))
		time.Sleep(time.Minute)
		b.expectAside(object.UnroutedQueue, "delayed unroutable")

		for _, user := range []string{"ann", "bob"} {
			b.user(user, object.UserLimits{})
			b.permit(user)
		}
		b.leavesBehind("ann", "c", "t", "t", "waiting")
		b.outcomes(object.Deleted, deletion(object.KindUser, "", "ann", object.DeleteAlways))
		time.Sleep(time.Minute)
		if c := b.host.Sessions().Lookup("c"); c == nil || c.Queue().Stats().Ready != 1 {
			b.Error("the session or its message is gone")
		}
	})
}
