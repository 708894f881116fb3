package hub_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// silence cuts a node off for longer than its lease lasts, and waits until it has the next one.
func (f *failover) silence(n *failoverNode, meanwhile func()) {
	f.isolate(n.number)
	time.Sleep(6 * time.Second)
	meanwhile()
	f.heal()
	f.awaitLeases()
	time.Sleep(3 * time.Second)
}

// tenureTime is after how long a node that is cut off has certainly lost its clients' ids and objects.
const tenureTime = 6*time.Second + visibility.AbsenceTimeout

// banish is silence for longer than the node's tenure lasts.
func (f *failover) banish(n *failoverNode, meanwhile func()) {
	f.isolate(n.number)
	time.Sleep(visibility.AbsenceTimeout)
	f.silence(n, meanwhile)
}

// holding returns a consumer on the node that holds the message "m" of a queue.
func (n *failoverNode) holding(name string) (*hub.Consumer, *sink) {
	got, p := newSink(), n.publisher(message.AMQP091)
	c := n.consume(name, got, hub.ConsumerOptions{})
	p.send("", name, durable("m"))
	p.settle()
	got.expect(n.T, "m")
	return c, got
}

func TestLostNodeCountsAsNoDelivery(t *testing.T) {
	for name, lose := range map[string]func(*failover, *failoverNode, *hub.Consumer){
		"killed": func(f *failover, n *failoverNode, _ *hub.Consumer) { f.kill(n) },
		"its client leaves meanwhile": func(f *failover, n *failoverNode, c *hub.Consumer) {
			f.silence(n, func() { f.clients.Go(func() { c.CloseWith(queue.Requeue) }) })
		},
		"its client leaves at once": func(f *failover, n *failoverNode, c *hub.Consumer) {
			f.isolate(n.number)
			f.clients.Go(func() { c.CloseWith(queue.Requeue) })
			f.silence(n, func() {})
		},
	} {
		for _, node := range []int{0, 2} { // the leader, and a follower
			t.Run(fmt.Sprint(name, ", node ", node), func(t *testing.T) {
				withMembers(t, 3, func(f *failover) {
					newTraffic(f).declare("q", false, object.Arguments{"x-delivery-limit": 0})
					c, _ := f.nodes[node].holding("q")
					lose(f, f.nodes[node], c)
					time.Sleep(3 * time.Second)
					f.clients.Wait()
					f.nodes[1].expectBodies("q", "m")
				})
			})
		}
	}
}

// TestLateAcceptanceIsNotConfirmed: the message has gone to another consumer, who may still return it.
func TestLateAcceptanceIsNotConfirmed(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		newTraffic(f).declare("q", false, nil)
		c, first := f.nodes[2].holding("q")
		second := newSink()
		f.nodes[1].consume("q", second, hub.ConsumerOptions{})
		done := make(chan error, 1)
		f.silence(f.nodes[2], func() {
			second.expect(f.T, "m")
			tag := first.got[0].Tag
			c.SettleDurably(queue.Accept, func(err error) { done <- err }, hub.Range{From: tag, To: tag})
		})
		if err := <-done; errcode.CodeOf(err) != errcode.Unavailable || errors.Is(err, raftgroup.ErrUnknownOutcome) {
			f.Errorf("the late acceptance: %v", err)
		}
		c.SettleDurably(queue.Accept, func(err error) { done <- err })
		check(f.T, <-done)
	})
}

func TestQueuesOutlastASilentNode(t *testing.T) {
	for _, node := range []int{0, 2} { // the leader, and a follower
		withMembers(t, 3, func(f *failover) {
			n, other := f.nodes[node], f.nodes[1]
			newTraffic(f).declare("auto", true, nil)
			newTraffic(f).declare("expires", false, object.Arguments{"x-expires": 1000})
			_, expires := n.holding("expires")
			c, auto := n.holding("auto")
			f.silence(n, func() {
				if node == 0 { // the next leader cannot know which queues have consumers
					return
				}
				if _, err := other.host.Queues.Delete(f.Context(), other.access, "auto", 1, true, false); errcode.CodeOf(err) != errcode.Precondition {
					f.Errorf("a deletion if unused: %v", err)
				}
			})
			f.expectQueue("auto", true, f.nodes...)
			f.expectQueue("expires", true, f.nodes...)
			if auto.cancelled || expires.cancelled {
				f.Errorf("a consumer of node %d is cancelled", node)
			}
			c.Close()
			time.Sleep(time.Second)
			f.expectQueue("auto", false, f.nodes...)
		})
	}
}

func TestQueuesEndWithANodeThatStaysSilent(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		newTraffic(f).declare("auto", true, nil)
		newTraffic(f).declare("expires", false, object.Arguments{"x-expires": 1000})
		f.nodes[2].holding("expires")
		f.nodes[2].holding("auto")
		f.isolate(2)
		time.Sleep(replication.AbsenceTimeout + 2*time.Second)
		f.expectQueue("auto", false, f.nodes[:2]...)
		f.expectQueue("expires", false, f.nodes[:2]...)
	})
}

// TestDeposedLeaderExpiresNoQueue: the time of a queue runs out at a leader that has lost its majority, and does not know that yet.
func TestDeposedLeaderExpiresNoQueue(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		newTraffic(f).declare("q", false, object.Arguments{"x-expires": 1000})
		group := uint32(f.nodes[0].hub.GroupFor("/", "q"))
		f.starved.Store(&replica{hubtest.Address(0), group}) // its leadership lasts for one or two seconds
		time.Sleep(1100 * time.Millisecond)
		f.nodes[1].holding("q")
		f.heal()
		time.Sleep(3 * time.Second)
		f.expectQueue("q", true, f.nodes...)
	})
}

// TestTransientObjectsOutlastASilentNode: it is the last node that ran at their declaration.
func TestTransientObjectsOutlastASilentNode(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		f.nodes[2].transients()
		for i := range 2 {
			f.replace(f.nodes[i], f.powerOff(f.nodes[i])).enter()
			f.awaitLeases()
			time.Sleep(2 * time.Second)
		}
		f.silence(f.nodes[2], func() {})
		f.expectQueue("q", true, f.nodes...)
	})
}

// warnings collects the logs of nodes.
type warnings struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (w *warnings) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.Write(line)
}

func (w *warnings) count(text string) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return strings.Count(w.text.String(), text)
}

func TestLostLeasesAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Minute) // ends the calls of a test that fails
		var log warnings
		f := newCluster(t, 1, func(text string) { t.Error(text) })
		f.startups = []startup{func(o *hub.Options) {
			o.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		}}
		f.nodes = []*failoverNode{f.open(0, vfstest.NewCrash(), founds)}
		f.nodes[0].enter()
		f.resizeInOrder(3, func() {})
		f.awaitLeases()

		n := f.nodes[2]
		n.visit("with", 0, lastWords("with", 0))
		n.visit("without", 0, nil)
		f.nodes[1].visit("stays", 0, lastWords("stays", 0))
		_, err := n.exclusive("mine", nil)
		check(t, err)
		f.banish(n, func() {})
		f.nodes[1].close() // it releases its lease
		time.Sleep(3 * time.Second)

		if log.count("this node has lost its lease") != 1 || log.count("a member has lost its lease") != 2 ||
			log.count("a member is away") != 2 || log.count("member=node-2") != 5 || log.count("clientsDisconnected=2 wills=1 exclusiveQueuesDeleted=1") != 3 {
			t.Errorf("the logs have\n%s", &log.text)
		}
		for i, want := range map[int][2]uint64{0: {0, 1}, 2: {1, 0}} {
			if own, others := f.nodes[i].hub.Node().LostLeases(); [2]uint64{own, others} != want {
				t.Errorf("node %d counts %d and %d lost leases, want %v", i, own, others, want)
			}
		}
	})
}
