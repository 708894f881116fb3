package hub_test

import (
	"sync"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// confirmsTo reports whether a queue confirms a message.
func (n *failoverNode) confirmsTo(queue string) bool {
	p := n.publisher(message.AMQP091)
	routed := p.send("", queue, durable("m"))
	return len(p.settle()) == 0 && routed == 1
}

// TestConditionalDeletionOutlastsItsLock: the request to the catalogue is delayed while the queue's shard changes its leader, or until
// the leader's own lock has ended. The caller has given up by then.
func TestConditionalDeletionOutlastsItsLock(t *testing.T) {
	for name, meanwhile := range map[string]func(*failover){
		"another leader": func(f *failover) { f.lead(f.nodes[1]) },
		"a long time":    func(*failover) { time.Sleep(6 * time.Second) },
	} {
		t.Run(name, func(t *testing.T) {
			withMembers(t, 3, func(f *failover) {
				n, givesUp := f.nodes[2], name == "a long time"
				n.queue("amqp", object.QueueSpec{Durable: true})
				n.queue("applied", object.QueueSpec{Durable: true})
				f.loseCalls(func(uint64) bool { return true })
				var deletions sync.WaitGroup
				deletions.Go(func() {
					if _, err := n.host.Queues.Delete(f.Context(), n.access, "amqp", 1, false, true); (err != nil) != givesUp {
						t.Error(err)
					}
				})
				deletions.Go(func() {
					c := wish(object.KindQueue, "/", "applied", "{}")
					c.Delete = object.DeleteIfEmpty
					if _, err := n.change(c); (err != nil) != givesUp {
						t.Error(err)
					}
				})
				time.Sleep(100 * time.Millisecond)
				meanwhile(f)
				if f.nodes[1].confirmsTo("amqp") || f.nodes[1].confirmsTo("applied") {
					t.Error("a queue confirms a message that its deletion will take")
				}
				f.loseCalls(func(uint64) bool { return false })
				deletions.Wait()
				f.expectQueue("amqp", givesUp, f.nodes...)
				f.expectQueue("applied", givesUp, f.nodes...)
			})
		})
	}
}

func TestFailedDeletionUnlocksItsQueue(t *testing.T) {
	for name, fail := range map[string]func(*failover, func(owner string) (object.Outcome, error)){
		"refused": func(f *failover, remove func(string) (object.Outcome, error)) {
			if outcome, err := remove("another owner"); outcome != object.Conflict {
				f.Error(outcome, err)
			}
		},
		"timed out": func(f *failover, remove func(string) (object.Outcome, error)) {
			f.loseCalls(func(uint64) bool { return true })
			if _, err := remove(""); err == nil || f.nodes[1].confirmsTo("q") {
				f.Errorf("the queue takes a message while the outcome is unknown: %v", err)
			}
			f.loseCalls(func(uint64) bool { return false })
			time.Sleep(3 * time.Second)
		},
		"its node is cut off": func(f *failover, remove func(string) (object.Outcome, error)) {
			f.loseCalls(func(uint64) bool { return true })
			f.clients.Go(func() { remove("") }) //nolint:errcheck // the queue shows the outcome
			time.Sleep(100 * time.Millisecond)
			f.silence(f.nodes[2], func() {
				if f.loseCalls(func(uint64) bool { return false }); !f.nodes[1].confirmsTo("q") {
					f.Error("the fence has not unlocked the queue")
				}
			})
			f.clients.Wait()
		},
	} {
		t.Run(name, func(t *testing.T) {
			withMembers(t, 3, func(f *failover) {
				f.nodes[2].queue("q", object.QueueSpec{Durable: true})
				fail(f, func(owner string) (object.Outcome, error) {
					c := wish(object.KindQueue, "/", "q", "{}")
					c.Delete = object.DeleteIfEmpty
					results, err := f.nodes[2].hub.Apply(f.Context(), owner, []object.Change{c}, hub.ApplyOptions{})
					if err != nil {
						return "", err
					}
					return results[0].Outcome, nil
				})
				if !f.nodes[1].confirmsTo("q") {
					t.Error("the queue takes no message")
				}
			})
		})
	}
}
