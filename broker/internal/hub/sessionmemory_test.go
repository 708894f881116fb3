package hub_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func (b *bench) sessionBytes() int64 {
	for _, k := range b.hub.Budget().Kinds() {
		if k.Kind == budget.Sessions {
			return k.Bytes
		}
	}
	return 0
}

func TestDeletedHostReleasesItsSessions(t *testing.T) {
	for name, c := range map[string]struct {
		how   startup
		nodes int
	}{"single node": {withoutPeers, 1}, "sole member": {founds, 1}, "three members": {founds, 3}} {
		t.Run(name, func(t *testing.T) {
			withSeeds(t, func(f *failover) {
				n := f.open(0, vfstest.NewCrash(), c.how)
				if f.nodes = []*failoverNode{n}; c.nodes > 1 {
					f.resize(c.nodes, func() {})
				}
				n.enter()
				var connected []*hub.Session
				for i := range 9 {
					s, _ := n.session(fmt.Sprint("client-", i), i%3 == 0, newSink())
					if n.subscribes(s, "$share/g/a/#", 1); i%3 == 1 {
						check(f.T, leave(s))
					} else {
						connected = append(connected, s)
					}
				}
				if n.sessionBytes() == 0 {
					f.Fatal("the sessions are not counted")
				}
				n.apply(deletion(object.KindVirtualHost, "", "/", object.DeleteAlways), false)
				for _, s := range connected {
					leave(s) //nolint:errcheck // its virtual host is gone
				}
				time.Sleep(3 * time.Second)
				for _, n := range f.nodes {
					if left := n.sessionBytes(); left != 0 {
						f.Errorf("node %d counts %d bytes of sessions", n.number, left)
					}
				}
			})
		})
	}
}
