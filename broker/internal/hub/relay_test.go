package hub_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata/liveness"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

var fanout = object.ExchangeSpec{Type: object.ExchangeFanout, Durable: true}

func (n *failoverNode) change(c object.Change) (object.Result, error) {
	results, err := n.hub.Apply(n.Context(), "", []object.Change{c}, hub.ApplyOptions{})
	if err != nil {
		return object.Result{}, err
	}
	return results[0], nil
}

func (n *failoverNode) put(kind object.Kind, vhost, name string, spec any) (object.Result, error) {
	o, err := object.New(kind, vhost, name, spec)
	check(n.T, err)
	return n.change(object.Change{Object: o})
}

func (n *failoverNode) hasExchange(name string) bool {
	_, ok := n.host.Router().Exchange(name)
	return ok
}

// loseCalls has the network lose the peer messages of calls that a function selects.
func (f *failover) loseCalls(lose func(from uint64) bool) {
	f.network.Loses.Store(new(func(_ string, m replication.Message) bool {
		return m.PeerMessage != nil && m.PeerMessage.Service == replication.Calls && lose(m.PeerMessage.From)
	}))
}

func TestChangeThroughOneNodeIsOnAll(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		f.takes(0, "changes, which wait for no tick,", func() {
			for i, n := range f.nodes {
				name := fmt.Sprint("x", i)
				check(f.T, n.host.Exchanges.Declare(f.Context(), n.access, hub.ExchangeDeclaration{Name: name, Spec: fanout}))
				for _, other := range f.nodes {
					if !other.hasExchange(name) {
						f.Errorf("node %d lacks %s", other.number, name)
					}
				}
				next := f.nodes[(i+1)%3]
				check(f.T, next.host.Exchanges.Delete(f.Context(), next.access, name, false))
				for _, other := range f.nodes {
					if other.hasExchange(name) {
						f.Errorf("node %d still has %s", other.number, name)
					}
				}
			}
		})
	})
}

func TestChangesGoOnWhenTheLeaderIsKilled(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		var made atomic.Int32
		for client := range 8 {
			n, name := f.nodes[1+client%2], fmt.Sprint("x", client)
			f.clients.Go(func() {
				for range 5 {
					created, err1 := n.put(object.KindExchange, "/", name, fanout)
					deleted, err2 := n.change(deletion(object.KindExchange, "/", name, object.DeleteAlways))
					if err := errors.Join(err1, err2); err != nil || created.Outcome != object.Created || deleted.Outcome != object.Deleted {
						f.Errorf("%s was %s and %s: %v", name, created.Outcome, deleted.Outcome, err)
					}
					if made.Add(1) == 10 {
						f.kill(f.nodes[0])
					}
				}
			})
		}
		f.clients.Wait()
	})
}

// TestCallTakesEffectOnce loses the response to a declaration while another client deletes its object.
func TestCallTakesEffectOnce(t *testing.T) {
	for name, then := range map[string]func(*failover){
		"the same leader": func(f *failover) { time.Sleep(time.Second); f.network.Loses.Store(nil) },
		"another leader":  func(f *failover) { f.kill(f.nodes[0]) },
	} {
		t.Run(name, func(t *testing.T) {
			withMembers(t, 3, func(f *failover) {
				f.loseCalls(func(from uint64) bool { return from == 1 })
				f.clients.Go(func() {
					if r, err := f.nodes[1].put(object.KindExchange, "/", "x", fanout); err != nil || r.Outcome != object.Created {
						f.Errorf("the declaration gives %+v, %v", r, err)
					}
				})
				synctest.Wait()
				if r, err := f.nodes[0].change(deletion(object.KindExchange, "/", "x", object.DeleteAlways)); r.Outcome != object.Deleted {
					f.Errorf("the deletion gives %+v, %v", r, err)
				}
				then(f)
				if f.clients.Wait(); f.nodes[1].hasExchange("x") {
					f.Error("the exchange was declared again")
				}
			})
		})
	}
}

// TestAnswersWaitForACutNode: no client learns of a change while a node that lacks it still answers.
func TestAnswersWaitForACutNode(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		cut := f.nodes[2]
		f.isolate(cut.number)
		answered := func(what string, err error) {
			if err != nil || cut.serves() {
				f.Errorf("%s gives %v; the cut node serves: %t", what, err, cut.serves())
			}
		}
		f.clients.Go(func() {
			_, err := f.nodes[0].put(object.KindExchange, "/", "x", fanout)
			answered("the declaration", err)
		})
		synctest.Wait()
		_, err := f.nodes[1].host.Exchanges.Get(f.nodes[1].access, "x")
		answered("a passive declaration", err)
		f.clients.Wait()

		f.takes(liveness.Timeout, "a refusal", func() { _, err = cut.host.Exchanges.Get(cut.access, "x") })
		_, refused := cut.hub.Connect(cut.access)
		_, unchanged := cut.put(object.KindExchange, "/", "y", fanout)
		for _, err := range []error{err, refused, unchanged} {
			if errcode.CodeOf(err) != errcode.Unavailable || !strings.Contains(err.Error(), "majority") {
				f.Errorf("the cut node answers %v", err)
			}
		}
	})
}

// TestDelayedCatalogue keeps the log of the metadata from one node for ten seconds, and then makes that node the leader.
func TestDelayedCatalogue(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		late := f.nodes[2]
		f.network.Loses.Store(new(func(_ string, m replication.Message) bool {
			return m.Group.Raft != nil && m.Group.Group == 0 && m.Group.To == 3
		}))
		for i := range 10 {
			name := fmt.Sprint("x", i)
			_, err := f.nodes[i%2].put(object.KindExchange, "/", name, fanout)
			check(f.T, err)
			for _, n := range f.nodes {
				if n.serves() && !n.hasExchange(name) {
					f.Errorf("node %d serves without %s", n.number, name)
				}
			}
			time.Sleep(time.Second)
		}
		want, revision, _ := f.nodes[0].hub.Catalog().Digests("")
		f.network.Loses.Store(nil)
		if has, err := late.hub.Node().AwaitRevision(f.Context(), revision); !has {
			f.Errorf("revision %d does not come: %v", revision, err)
		}
		f.lead(late)
		f.awaitLeases()
		for _, n := range f.nodes {
			if got, _, _ := n.hub.Catalog().Digests(""); got[object.KindExchange] != want[object.KindExchange] {
				f.Errorf("node %d has the exchanges %+v", n.number, got[object.KindExchange])
			}
		}
	})
}

// TestNewHostLacksTheOldData deletes a virtual host and creates it again while its shards have no leader.
func TestNewHostLacksTheOldData(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		n := f.nodes[0]
		create := func() {
			_, err := n.put(object.KindVirtualHost, "", "tenant", object.VirtualHostSpec{})
			check(f.T, err)
		}
		create()
		_, err := n.put(object.KindPermission, "tenant", "guest", object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"})
		check(f.T, err)
		tenant := &bench{T: f.T, hub: n.hub, access: n.login("guest", "", "tenant")}
		tenant.host, _ = n.hub.VirtualHost("tenant")
		s, _ := tenant.session("client", false, newSink())
		check(f.T, leave(s))

		f.network.Loses.Store(new(func(_ string, m replication.Message) bool { return m.Group.Raft != nil && m.Group.Group != 0 }))
		time.Sleep(3 * time.Second)
		_, err = n.change(deletion(object.KindVirtualHost, "", "tenant", object.DeleteAlways))
		check(f.T, err)
		var creating sync.WaitGroup
		creating.Go(create)
		time.Sleep(time.Second)
		f.network.Loses.Store(nil)
		creating.Wait()
		time.Sleep(5 * time.Second)
		for _, n := range f.nodes {
			if v, err := n.hub.VirtualHost("tenant"); err != nil || v.Sessions().Count() > 0 {
				f.Errorf("node %d has the old session, or %v", n.number, err)
			}
		}
	})
}
