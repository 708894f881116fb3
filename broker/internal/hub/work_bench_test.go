package hub_test

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/heap"
)

// BenchmarkWorkGrowth fills a queue with sessions or scheduled messages, restarts the broker, and empties the queue.
func BenchmarkWorkGrowth(b *testing.B) {
	for _, kind := range []struct {
		name, argument string
		body           func(i int) string
		empty          func(*testing.B, *hub.Queue, int)
	}{
		{"sessions", object.ExclusiveGroups, func(i int) string { return strconv.Itoa(i) + ":" }, finishSessions},
		{"scheduled", object.Scheduling, func(i int) string { return dueIn(time.Hour+time.Duration(i*7919%100_003)*time.Second, "") }, cancelScheduled},
	} {
		for _, n := range []int{100_000, 1_000_000} {
			b.Run(fmt.Sprint(kind.name, "/", n), func(b *testing.B) {
				for b.Loop() {
					dir, declaration := b.TempDir(), hub.QueueDeclaration{Name: "q", Spec: object.QueueSpec{Durable: true, Arguments: object.Arguments{kind.argument: true}}}
					h, v, a := benchHubOn(b, vfs.OS, dir)
					before, began := heap.Live(), time.Now()
					lap := func(unit string) {
						b.ReportMetric(time.Since(began).Seconds(), unit)
						began = time.Now()
					}
					if _, err := v.Queues.Declare(context.Background(), a, declaration); err != nil {
						b.Fatal(err)
					}
					fill(b, v, a, n, kind.body)
					lap("s-to-fill")
					b.ReportMetric(float64(heap.Live()-before)/1e6, "MB")
					began = time.Now()
					if err := h.Close(context.Background()); err != nil {
						b.Fatal(err)
					}
					_, v, _ = benchHubOn(b, vfs.OS, dir)
					lap("s-to-restart")
					kind.empty(b, v.Queues.Lookup("q"), n)
					lap("s-to-empty")
				}
			})
		}
	}
}

// fill publishes durable messages to the queue q, a thousand at a time.
func fill(b *testing.B, v *hub.VirtualHost, a *auth.Access, n int, body func(int) string) {
	confirmed := make(chan hub.Confirmation, 1000)
	p := v.NewPublisher(hub.PublisherOptions{Access: a, Encoding: message.AMQP091, Confirmed: func(c hub.Confirmation) { confirmed <- c }})
	for i := 1; i <= n; i++ {
		r, err := p.Route(nil, []byte("q"))
		if err == nil {
			_, err = p.Publish(r, &message.Message{Key: r.Key, Encoding: message.AMQP091, Durable: true, QoS: 1, Payload: []byte(body(i))}, nil, uint64(i))
		}
		if err != nil {
			b.Fatal(err)
		}
		if i%cap(confirmed) == 0 {
			p.Flush()
			for upTo := uint64(0); upTo < uint64(i); {
				c := <-confirmed
				if upTo = c.UpTo; len(c.Refused) > 0 {
					b.Fatal(c.Refused[0].Err)
				}
			}
		}
	}
}

// finishSessions has many clients accept one session after the other, and complete its message.
func finishSessions(b *testing.B, q *hub.Queue, n int) {
	var begun atomic.Int64
	var clients sync.WaitGroup
	for range 500 {
		clients.Go(func() {
			for begun.Add(1) <= int64(n) {
				l, _ := lockGroup(q, "next")
				s := newSink()
				c, err := q.Join(hub.ConsumerOptions{Sink: s, Locks: true, Group: l.Secret})
				if err != nil {
					b.Error(err)
					return
				}
				c.Resume()
				<-s.changed
				d := s.deliveries()[0]
				if lost, err := q.Work().Settle([]hub.LockChange{{Token: queue.Token{ID: d.ID, Secret: d.Lock.Secret}}}); len(lost) > 0 || err != nil {
					b.Errorf("Settle = %v, %v", lost, err)
				}
				c.Close()
			}
		})
	}
	clients.Wait()
}

// cancelScheduled lists the scheduled messages, and cancels them.
func cancelScheduled(b *testing.B, q *hub.Queue, n int) {
	for v := (queue.View{From: 1, Count: 1000}); v.From != 0; {
		found, next, err := q.Work().Peek(v, nil)
		ids := make([]uint64, len(found))
		for i := range found {
			ids[i] = found[i].ID
		}
		cancelled, failure := q.Work().Cancel(ids)
		if v.From, n = next, n-cancelled; err != nil || failure != nil {
			b.Fatal(err, failure)
		}
	}
	if n != 0 {
		b.Errorf("%d messages were not cancelled", n)
	}
}
