package hub_test

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A joiner adds a member to a shared subscription of the topic "t". The member's queue is in a shard, and leave ends its session.
type joiner func(group, client string) (got *sink, leave func())

func (b *bench) joinShare(group, client string) (*sink, func()) {
	got := newSink()
	s, _ := b.session(client, false, got)
	b.subscribes(s, "$share/"+group+"/t", 2)
	return got, func() { check(b.T, errors.Join(s.SetExpiry(b.Context(), 0), s.Close(b.Context()))) }
}

func (n *failoverNode) joinShare(group, client string) (*sink, func()) {
	v := n.visit(client, 0, nil)
	n.subscribes(v.Session, "$share/"+group+"/t", 2)
	return v.sink, v.end
}

// inEachMode runs a test on a standalone node and on clusters, where the members join on the last node.
func inEachMode(t *testing.T, test func(*bench, joiner)) {
	t.Run("standalone", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			b := open(t, vfs.NewMemory(), small())
			test(b, b.joinShare)
		})
	})
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint("cluster of ", size), func(t *testing.T) {
			withMembers(t, size, func(f *failover) { test(f.nodes[size/2].bench, f.nodes[size-1].joinShare) })
		})
	}
}

// The message is routed to four groups. Before it is submitted, one replaces its member, one ends, and one ends and begins again.
func TestStraysGoToOtherMembers(t *testing.T) {
	inEachMode(t, func(b *bench, join joiner) {
		_, leave := join("changed", "leaving")
		_, dissolve := join("dissolved", "last")
		_, interrupt := join("renewed", "first")
		steady, _ := join("steady", "steady")
		p := b.publisher(message.MQTT)
		p.send("amq.topic", "t", durable("confirmed"))
		r, err := p.Route([]byte("amq.topic"), []byte("t"))
		check(b.T, err)
		m := durable("without a token")
		m.Exchange, m.Key, m.Encoding = r.Exchange, r.Key, message.MQTT
		_, err = p.Publish(r, &m, nil, 0)
		check(b.T, err)

		successor, _ := join("changed", "successor")
		leave()
		dissolve()
		interrupt()
		second, _ := join("renewed", "second")
		if refused := p.settle(); len(refused) > 0 {
			b.Errorf("refused: %v", refused)
		}
		time.Sleep(time.Second)
		for _, got := range []*sink{successor, second, steady} {
			got.expect(b.T, "confirmed", "without a token")
		}
	})
}

func TestRefusalsBesideStraysKeepTheirTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := small()
		c.Storage.Shards = 1
		b := open(t, vfs.NewMemory(), c)
		b.queue("full", object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-max-length": int64(0), "x-overflow": "reject-publish"}})
		_, leave := b.joinShare("g", "leaving")
		s, _ := b.session("publisher", false, newSink())
		p := b.publisher(message.MQTT)
		p.token = 100
		p.send("amq.topic", "t", durable("stray"))
		p.send("", "full", durable("too much"))
		p.once(s, 1, "t", "to be repeated")
		got, _ := b.joinShare("g", "successor")
		leave()
		if r := p.settle(); len(r) != 2 || r[0].Token != 102 || r[1].Token != 103 || !errors.Is(r[1].Err, shard.ErrMemberLeft) {
			t.Errorf("refused: %v", r)
		}
		synctest.Wait()
		got.expect(t, "stray")
	})
}

func TestStrayIsConfirmedWhenItIsDurable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, hang := vfstest.NewFaulty(vfs.NewMemory()), make(chan struct{})
		b := open(t, disk, small())
		_, leave := b.joinShare("g", "leaving")
		p := b.publisher(message.MQTT)
		p.send("amq.topic", "t", durable("stray"))
		got, _ := b.joinShare("g", "successor")
		leave()
		time.Sleep(time.Second)
		used := b.hub.Storage().MemoryBytes()
		disk.Inject(vfstest.Fault{Op: vfstest.OpSync, Times: 1, Hang: hang})
		p.Flush()
		if synctest.Wait(); p.AllConfirmed() || b.hub.Storage().MemoryBytes() <= used {
			t.Error("the message is confirmed before the fsync, or its memory is not counted")
		}
		close(hang)
		got.expect(t, "stray")
		if refused := p.await(); len(refused) > 0 || b.hub.Storage().MemoryBytes() != used {
			t.Errorf("refused: %v; %d bytes are still counted", refused, b.hub.Storage().MemoryBytes()-used)
		}
	})
}

func TestTransactionWithAStrayFails(t *testing.T) {
	inEachMode(t, func(b *bench, join joiner) {
		_, leave := join("g", "leaving")
		p := b.publisher(message.AMQP091)
		p.send("amq.topic", "t", durable("stray"))
		check(b.T, p.Hold())
		join("g", "successor")
		leave()
		if err := p.Commit(nil); !errors.Is(err, shard.ErrMemberLeft) {
			b.Errorf("the commit returned %v", err)
		}
	})
}

// The log must not record that the group has a message which it has refused.
func TestRepeatedStrayOfQoS2ArrivesOnce(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		_, leave := f.nodes[2].joinShare("g", "leaving")
		v := f.nodes[1].visit("publisher", 60, nil)
		p := v.publisher(f.nodes[1])
		p.once(v.Session, 1, "t", "stray")
		got, _ := f.nodes[2].joinShare("g", "successor")
		leave()
		p.settle()
		for range 2 {
			p.once(v.Session, 1, "t", "stray")
			p.settle()
		}
		if r := p.await(); len(r) != 1 || r[0].Token != 1 || !errors.Is(r[0].Err, shard.ErrMemberLeft) {
			f.Errorf("refused: %v", r)
		}
		time.Sleep(time.Second)
		got.expect(f.T, "stray")
	})
}

// The member's session ends while its shard has the prepared message and a later one.
func TestPreparedMessageOutlivesItsMember(t *testing.T) {
	for _, leader := range []string{"same leader", "new leader"} {
		t.Run(leader, func(t *testing.T) {
			withTransfer(t, func(x *transfer) {
				_, leave := x.coordinator.joinShare("g", x.source) // its queue is in the participant's shard
				p, later := x.client.publisher(message.AMQP091), x.coordinator.publisher(message.AMQP091)
				p.put(x.target, durable("put"))
				p.send("amq.topic", "t", durable("prepared"))
				later.send("amq.topic", "t", durable("later"))
				got, _ := x.coordinator.joinShare("g", "successor")
				x.loseRequests(x.target)
				var running sync.WaitGroup
				running.Go(func() {
					if err := p.Commit(nil); err != nil {
						x.Error(err)
					}
				})
				time.Sleep(time.Second)
				if later.settle(); leader == "new leader" {
					x.lead(x.coordinator)
				}
				running.Go(leave)
				time.Sleep(time.Second)
				x.network.Loses.Store(nil)
				running.Wait()
				time.Sleep(time.Second)
				if all := slices.Sorted(slices.Values(got.all())); !slices.Equal(all, []string{"later", "prepared"}) {
					x.Errorf("the other member has %q", all)
				}
			})
		})
	}
}
