package quota

import (
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/rate"
)

// A cluster has three trackers, which are members 0 to 2.
type cluster struct {
	*testing.T
	nodes  [3]atomic.Pointer[node]
	lossy  atomic.Bool   // all reports are lost
	fenced atomic.Uint64 // the id of a process without a lease
	bytes  atomic.Int64  // that were sent
}

type node struct {
	*Tracker
	process visibility.Process
	stop    func()
}

var processes atomic.Uint64

func withCluster(t *testing.T, test func(*cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{T: t}
		for member := range c.nodes {
			c.start(member)
		}
		c.settle()
		test(c)
	})
}

func (c *cluster) start(member int) {
	settings, stop := config.Default(), make(chan struct{})
	n := &node{process: visibility.Process{Member: uint64(member), ID: processes.Add(1)}}
	n.Tracker = New(Options{
		Version: fmt.Sprint("v", member), Authority: auth.New(func() *config.Config { return &settings }), Leases: c.leases,
		Lease: func() uint64 { return 1 },
		Peers: func() []uint64 { return slices.Delete([]uint64{0, 1, 2}, member, member+1) },
		Send: func(to uint64, report []byte) {
			if c.bytes.Add(int64(len(report))); !c.lossy.Load() {
				c.node(int(to)).Handle(n.process, report)
			}
		},
	})
	var running sync.WaitGroup
	n.stop = sync.OnceFunc(func() {
		close(stop)
		running.Wait()
	})
	c.nodes[member].Store(n)
	running.Go(func() { n.Run(stop) })
	c.Cleanup(n.stop)
}

func (c *cluster) node(member int) *node { return c.nodes[member].Load() }

func (c *cluster) leases() (all visibility.Leases) {
	for member := range c.nodes {
		if p := c.node(member).process; p.ID != c.fenced.Load() {
			all = append(all, visibility.Lease{Process: p, State: visibility.Held})
		}
	}
	return all
}

func (c *cluster) settle() { time.Sleep(5 * reportInterval) }

func (c *cluster) expect(when string, k Key, elsewhere ...uint64) {
	c.Helper()
	for member, want := range elsewhere {
		if got := c.node(member).Elsewhere(k); got != want {
			c.Errorf("%s: member %d counts %d elsewhere, want %d", when, member, got, want)
		}
	}
}

var ann = Key{AccountConnections, "ann"}

func TestCounts(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.node(0).Add(ann, 2)
		c.node(1).Set(ann, 10)
		time.Sleep(2 * minReportInterval)
		c.expect("at once", ann, 10, 2, 12)

		c.lossy.Store(true)
		c.node(0).Add(ann, -2)
		c.node(2).Add(ann, 100)
		c.settle()
		c.lossy.Store(false)
		c.settle()
		c.expect("after lost reports", ann, 110, 100, 10)

		c.fenced.Store(c.node(1).process.ID)
		c.expect("after the end of a lease", ann, 100, 100, 0)
		c.fenced.Store(0)
		c.expect("with a new lease", ann, 110, 100, 10)

		c.node(1).stop()
		c.start(1)
		c.expect("at a restart", ann, 100, 0, 0)
		c.settle()
		c.expect("after a restart", ann, 100, 100, 0)
		if got := c.node(1).Version(2); got != "v2" {
			c.Errorf("version %q", got)
		}
	})
}

func TestIdleUsersCostNoTraffic(t *testing.T) {
	withCluster(t, func(c *cluster) {
		const users = 3*maxEntries + 1
		for i := range users {
			c.node(0).Add(Key{AccountConnections, fmt.Sprint(i)}, 1)
		}
		c.node(1).stop()
		c.start(1)
		c.settle()
		for i := range users {
			c.expect("many users", Key{AccountConnections, fmt.Sprint(i)}, 0, 1, 1)
		}
		c.bytes.Store(0)
		if time.Sleep(time.Second); c.bytes.Load() > 2000 {
			c.Errorf("%d bytes in an idle second", c.bytes.Load())
		}
	})
}

func TestAwaitRoom(t *testing.T) {
	withCluster(t, func(c *cluster) {
		wait := func() time.Duration {
			began := time.Now()
			c.node(1).AwaitRoom(ann, 1)
			return time.Since(began)
		}
		c.node(0).Add(ann, 1)
		c.settle()
		if d := wait(); d != roomTimeout {
			c.Errorf("waited %v at the limit", d)
		}
		c.node(0).Add(ann, -1)
		if d := wait(); d > minReportInterval {
			c.Errorf("waited %v for a connection that has ended", d)
		}
		c.expect("after the wait", ann, 0, 0)
	})
}

// offer has anonymous clients on each node send so many messages a second for a minute, and returns how many a second were taken.
func (c *cluster) offer(perSecond [3]int, send func(*rate.Limiter) bool) (taken [3]int) {
	const seconds = 60
	var clients sync.WaitGroup
	for member, n := range perSecond {
		l := c.node(member).o.Authority.Limiter("")
		c.node(member).ShareRates("", l)
		clients.Go(func() {
			for end := time.Now().Add(seconds * time.Second); n > 0 && time.Now().Before(end); time.Sleep(time.Second / time.Duration(n)) {
				if send(l) {
					taken[member]++
				}
			}
			taken[member] /= seconds
		})
	}
	clients.Wait()
	return taken
}

func TestRatesHoldForTheSum(t *testing.T) {
	limit := rate.Limit{Messages: 100}
	for how, send := range map[string]func(*rate.Limiter) bool{
		"drop":      func(l *rate.Limiter) bool { return l.Allow(limit, 0) },
		"connect":   func(l *rate.Limiter) bool { return l.AllowConnect(limit.Messages) },
		"slow down": func(l *rate.Limiter) bool { time.Sleep(l.Reserve(limit, 1, 0)); return true },
	} {
		for _, test := range []struct{ offered, atLeast [3]int }{
			{offered: [3]int{300, 0, 0}, atLeast: [3]int{99, 0, 0}},
			{offered: [3]int{300, 300, 300}, atLeast: [3]int{20, 20, 20}},
			{offered: [3]int{300, 10, 0}, atLeast: [3]int{80, 2, 0}},
			{offered: [3]int{50, 25, 20}, atLeast: [3]int{50, 25, 20}},
		} {
			t.Run(fmt.Sprint(how, test.offered), func(t *testing.T) {
				withCluster(t, func(c *cluster) {
					got := c.offer(test.offered, send)
					if got[0]+got[1]+got[2] > 106 || got[0] < test.atLeast[0] || got[1] < test.atLeast[1] || got[2] < test.atLeast[2] {
						c.Errorf("%v a second were taken, want at least %v, and 100 in all", got, test.atLeast)
					}
					c.Log(got)
				})
			})
		}
	}
}

func TestFailedLoginsCountTogether(t *testing.T) {
	withCluster(t, func(c *cluster) {
		fail := func(member int) time.Duration {
			began := time.Now()
			wrong := auth.Credentials{User: "ann", Password: "wrong", Peer: netip.MustParseAddr("192.0.2.1")}
			if _, err := c.node(member).o.Authority.Authenticate(c.Context(), wrong); err == nil {
				c.Fatal("a wrong password is accepted")
			}
			return time.Since(began)
		}
		for i := range config.Default().Limits.AuthFailuresPerMin {
			if d := fail(i % 2); d != 0 {
				c.Fatalf("failure %d waits %v", i, d)
			}
		}
		if c.settle(); fail(2) == 0 {
			c.Error("a login does not wait after the failures on other nodes")
		}
	})
}

func TestSecretOutlastsRestarts(t *testing.T) {
	withCluster(t, func(c *cluster) {
		want := c.node(0).o.Authority.Secret()
		for member := range c.nodes {
			c.node(member).stop()
			c.start(member)
			if c.settle(); c.node(member).o.Authority.Secret() != want {
				c.Errorf("member %d has another secret", member)
			}
		}
	})
}
