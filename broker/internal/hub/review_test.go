package hub_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/objecttest"
	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
)

// suspended waits until so many subscriptions are suspended.
func (b *bench) suspended(n int) {
	b.Helper()
	if !poll.Within(settleInterval).Every(time.Millisecond).Holds(func() bool { return b.hub.SuspendedSubscriptions() == n }) {
		b.Fatalf("%d subscriptions are suspended, want %d", b.hub.SuspendedSubscriptions(), n)
	}
}

// TestSuspendedExclusiveSubscription: a client keeps its exclusive subscription while its user may not have it, and one that was refused
// leaves nothing behind.
func TestSuspendedExclusiveSubscription(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	b.user("ann", object.UserLimits{})
	b.permit("ann", "#")
	exclusive := []hub.Subscription{subscription("$exclusive/a", 1)}
	first, _ := b.connects("ann", "first", newSink())
	second, _ := b.connects("ann", "second", newSink())
	if _, err := first.Subscribe(t.Context(), exclusive); err != nil {
		t.Fatal(err)
	}
	for _, may := range []string{"b", "#"} {
		b.permit("ann", may)
		b.suspended(map[string]int{"b": 1, "#": 0}[may])
		if _, err := second.Subscribe(t.Context(), exclusive); err == nil {
			t.Errorf("another client has the exclusive subscription while the user may have %q", may)
		}
		if n := len(second.Subscriptions()); n != 0 {
			t.Errorf("the refused client has %d subscriptions", n)
		}
		b.suspended(map[string]int{"b": 1, "#": 0}[may])
	}
	if _, err := first.Unsubscribe(t.Context(), []string{"$exclusive/a"}); err != nil {
		t.Fatal(err)
	}
	if _, err := second.Subscribe(t.Context(), exclusive); err != nil {
		t.Errorf("the subscription is free: %v", err)
	}
}

// TestWaitingMessagesOfAnAllowedFilter: a topic permission sees filters as text, and may allow one and none of its topics.
// That subscription's messages stay after the permission has changed; those of another subscription do not.
func TestWaitingMessagesOfAnAllowedFilter(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	b.user("ann", object.UserLimits{})
	allow := func(read string) {
		t.Helper()
		o, err := object.New(object.KindPermission, "/", "ann", object.PermissionSpec{
			Configure: ".*", Write: ".*", Read: ".*", TopicPermissions: []object.TopicPermission{{Exchange: "amq.topic", Write: ".*", Read: read}},
		})
		check(t, err)
		if r := b.apply(object.Change{Object: o}, false); r.Outcome == object.Refused {
			t.Fatal(r.Message)
		}
	}
	allow(`^[ab]\.#$`)
	first, _ := b.connects("ann", "c", newSink())
	if _, err := first.Subscribe(t.Context(), []hub.Subscription{subscription("a/#", 1), subscription("b/#", 1)}); err != nil {
		t.Fatal(err)
	}
	check(t, first.Close(t.Context()))
	b.access = b.login("ann", "", "/")
	p := b.publisher(message.MQTT)
	for _, topic := range []string{"b/1", "a/1", "b/2", "a/2"} {
		p.send("amq.topic", topic, durable(topic))
	}
	p.settle()
	allow(`^a\.#$`)
	b.suspended(1)
	s := newSink()
	b.connects("ann", "c", s)
	s.expect(t, "a/1", "a/2")
}

// TestReviewWhileSubscriptionsChange: clients subscribe and unsubscribe while their permissions come and go. In the end, exactly
// the subscriptions that exist and are permitted receive messages.
func TestReviewWhileSubscriptionsChange(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	b.user("ann", object.UserLimits{})
	filters := []string{"a", "b", "$exclusive/a", "$share/g/b"}
	clients := make([]*reviewed, 4)
	for i := range clients {
		c := &reviewed{sink: newSink(), has: make(map[string]bool)}
		c.session, _ = b.connects("ann", fmt.Sprint("c", i), c.sink)
		clients[i] = c
	}
	var running sync.WaitGroup
	for i, c := range clients {
		rng := rand.New(rand.NewPCG(1, uint64(i)))
		running.Go(func() {
			for range 100 {
				f := filters[rng.IntN(len(filters))]
				if rng.IntN(2) == 0 {
					_, err := c.session.Unsubscribe(t.Context(), []string{f})
					if err != nil {
						t.Error(err)
					}
					c.has[f] = false
					continue
				}
				_, err := c.session.Subscribe(t.Context(), []hub.Subscription{subscription(f, 1)})
				c.has[f] = err == nil // another client may have the exclusive one
			}
		})
	}
	for i := range 60 {
		b.permit("ann", []string{"a", "b", "#"}[i%3])
	}
	running.Wait()
	b.permit("ann", "b")
	want := 0
	for _, c := range clients {
		for _, f := range []string{"a", "$exclusive/a"} {
			if c.has[f] {
				want++
			}
		}
	}
	b.suspended(want)
	b.access = b.login("ann", "", "/")
	b.permit("ann", "#")
	b.suspended(0)
	b.permit("ann", "b")
	b.suspended(want)

	p := b.publisher(message.MQTT)
	b.permit("ann", "b", "#")
	b.suspended(0)
	p.send("amq.topic", "a", durable("a"))
	p.send("amq.topic", "b", durable("b"))
	p.settle()
	members, messages := 0, 0
	own := make([][2]int, len(clients)) // of each client: messages of a and of b, without those of the shared subscription
	for i, c := range clients {
		if c.has["a"] || c.has["$exclusive/a"] {
			own[i][0] = 1
		}
		if c.has["b"] {
			own[i][1] = 1
		}
		if c.has["$share/g/b"] {
			members++
		}
		messages += own[i][0] + own[i][1]
		c.session.Resume()
	}
	messages += min(members, 1)
	for deadline := time.Now().Add(settleInterval); delivered(clients) < messages && time.Now().Before(deadline); {
		time.Sleep(time.Millisecond)
	}
	if n := delivered(clients); n != messages {
		t.Errorf("%d messages were delivered, want %d", n, messages)
	}
	for i, c := range clients {
		c.sink.mu.Lock()
		gotA := len(slices.DeleteFunc(slices.Clone(c.sink.bodies), func(body string) bool { return body != "a" }))
		if gotB := len(c.sink.bodies) - gotA; gotA != own[i][0] || gotB < own[i][1] {
			t.Errorf("client %d has %v, and got %q", i, c.has, c.sink.bodies)
		}
		c.sink.mu.Unlock()
	}
}

// reviewed is a client of TestReviewWhileSubscriptionsChange.
type reviewed struct {
	sink    *sink
	session *hub.Session
	has     map[string]bool // subscriptions, by filter
}

func delivered(clients []*reviewed) (n int) {
	for _, c := range clients {
		c.sink.mu.Lock()
		n += len(c.sink.bodies)
		c.sink.mu.Unlock()
	}
	return n
}

// BenchmarkReview measures a change of permissions that affects none of 100,000 sessions.
func BenchmarkReview(b *testing.B) {
	v, a := benchHub(b)
	for i := range 100_000 {
		s, _, err := v.OpenSession(b.Context(), hub.SessionOptions{ClientID: fmt.Sprint(i), Access: a, Sink: &counting{}, Limit: 10})
		if err != nil {
			b.Fatal(err)
		}
		if _, err := s.Subscribe(b.Context(), []hub.Subscription{subscription(fmt.Sprint("device/", i), 0)}); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportAllocs()
	for b.Loop() {
		hub.Review(v)
	}
}

// TestReviewFiltersKnownRoutes: with mqtt.subscribe: filter, a route that a publisher made between a change of the rules and
// the review of a session brings no forbidden messages afterwards.
func TestReviewFiltersKnownRoutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := openFiltering(t)
		time.Sleep(time.Minute) // the reviews of these changes are over
		p := b.publisher(message.MQTT)
		b.access = b.login("ann", "c", "/")
		s := newSink()
		st, _ := b.session("c", true, s)
		b.subscribes(st, "#", 0)
		b.hub.Authority().Update(catalog.Change{After: onlyOK(t, "ann")}) // without a review
		if _, err := p.Route([]byte("amq.topic"), []byte("secret")); err != nil {
			t.Fatal(err)
		}
		hub.Review(b.host)
		p.send("amq.topic", "secret", durable("forbidden"))
		p.send("amq.topic", "ok", durable("permitted"))
		p.settle()
		s.expect(t, "permitted")
	})
}

// TestSessionWithoutOwnerNeedsAllTopics: a user who may read only a part of a subscription does not inherit its session.
func TestSessionWithoutOwnerNeedsAllTopics(t *testing.T) {
	b := openFiltering(t)
	b.access = b.login("ann", "c", "/")
	st, _ := b.session("c", false, newSink())
	b.subscribes(st, "#", 1)
	if err := st.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	b.apply(deletion(object.KindUser, "", "ann", object.DeleteAlways), false)
	b.apply(object.Change{Object: *onlyOK(t, "bob")}, false)
	b.access = b.login("bob", "c", "/")
	if _, present := b.session("c", false, newSink()); present {
		t.Error("bob has the session of ann")
	}
}

// openFiltering opens a hub with mqtt.subscribe: filter, as bob. Both he and ann have all permissions.
func openFiltering(t *testing.T) *bench {
	c := small()
	c.MQTT.Subscribe = config.SubscribeFilter
	b := open(t, vfs.NewMemory(), c)
	b.user("ann", object.UserLimits{})
	b.user("bob", object.UserLimits{})
	b.access = b.login("bob", "", "/")
	return b
}

// onlyOK returns a permission to subscribe below ok alone.
func onlyOK(t *testing.T, user string) *object.Object {
	o := objecttest.New(t, object.KindPermission, "/", user, object.PermissionSpec{Read: ".*", Topics: []object.TopicRule{{Filter: "ok/#", Subscribe: true}}})
	return &o
}
