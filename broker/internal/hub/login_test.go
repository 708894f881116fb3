package hub_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// plainTokens is a login source whose tokens are a lifetime in seconds, and the topics that their user may read and write.
// A topic that ends with @1 needs QoS 1.
type plainTokens struct{}

func (plainTokens) Authenticate(_ context.Context, c auth.Credentials) (auth.Claims, error) {
	words := strings.Fields(c.Password)
	seconds, err := strconv.Atoi(words[0])
	if err != nil {
		return auth.Claims{}, auth.ErrNextSource
	}
	claims := auth.Claims{User: c.User, Expires: time.Now().Add(time.Duration(seconds) * time.Second)}
	for _, topic := range words[1:] {
		rule := auth.TopicRule{Filter: topic, Publish: true, Subscribe: true}
		if filter, ok := strings.CutSuffix(topic, "@1"); ok {
			rule.Filter, rule.Modes = filter, auth.ModeOf(1, false)
		}
		claims.Topics = append(claims.Topics, rule)
	}
	return claims, nil
}

func withTokens(c config.Config) config.Config {
	c.Auth.Sources = []config.LoginSource{{Name: "idp"}}
	return c
}

// bearing returns the bench for a user with a token of plainTokens.
func (b *bench) bearing(user, token string) *bench {
	b.Helper()
	c := withTokens(b.hub.Config())
	b.hub.Reconfigure(c)
	b.hub.Authority().SetLoginSources([]*auth.LoginSource{auth.NewLoginSource(c.Auth.Sources[0], plainTokens{}, new(auth.SourceCounts))})
	access, err := b.hub.Authority().Authenticate(b.Context(), auth.Credentials{User: user, Password: token, VirtualHost: "/", ClientID: "device"})
	check(b.T, err)
	return &bench{T: b.T, hub: b.hub, host: b.host, access: access}
}

// tell publishes a stored message whose payload is its topic and a suffix.
func (b *bench) tell(topic, suffix string) {
	p := b.publisher(message.MQTT)
	m := durable(topic + suffix)
	m.QoS = 1
	p.send("amq.topic", topic, m)
	p.settle()
}

func (f *failover) takeTokens() {
	for _, n := range f.nodes {
		n.bearing("any", "1 any")
	}
	time.Sleep(time.Second)
}

func TestAbsentSessionCollectsWhileItsTokenIsRenewed(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		f.takeTokens()
		s, _ := f.nodes[1].bearing("ann", "10 t").session("device", false, newSink())
		f.nodes[1].subscribes(s, "t", 1)
		check(f.T, leave(s))
		for _, n := range f.nodes {
			n.tell("t", " in time")
		}
		time.Sleep(10*time.Second + time.Millisecond)
		for _, n := range f.nodes {
			n.tell("t", " expired")
		}
		got := newSink()
		s, present := f.nodes[2].bearing("ann", "10 t").session("device", false, got)
		f.nodes[0].tell("t", " again")
		if want := []string{"t in time", "t in time", "t in time", "t expired", "t expired", "t expired", "t again"}; !present || !slices.Equal(got.all(), want) {
			f.Errorf("present: %t; got %q", present, got.all())
		}
		check(f.T, leave(s))
		time.Sleep(time.Minute)
		f.nodes[0].tell("t", " forbidden")
		got = newSink()
		s, _ = f.nodes[1].bearing("ann", "10 other").session("device", false, got)
		time.Sleep(time.Second)
		if len(got.all()) > 0 {
			f.Errorf("a token without the topic has got %q", got.all())
		}
		check(f.T, leave(s))
		time.Sleep(time.Minute)
		other := hub.SessionOptions{ClientID: "device", Access: f.nodes[0].bearing("bob", "10 t").access, Sink: newSink()}
		if _, _, err := f.nodes[0].host.OpenSession(f.Context(), other); !errors.Is(err, auth.ErrClientID) {
			f.Errorf("another user opens the session of an expired token: %v", err)
		}
	})
}

func TestReviewDoesNotBringBackFormerRights(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	readers := []*bench{b.bearing("ann", "600 t"), b.bearing("ann", "600 other")}
	s, _ := readers[0].session("device", false, newSink())
	b.subscribes(s, "t", 1)
	for round := 1; round <= 10; round++ {
		check(t, leave(s))
		var resumed atomic.Bool
		var begun, reviews sync.WaitGroup
		for range 4 { // the runtime interrupts some of them in the middle of a review
			begun.Add(1)
			reviews.Go(func() { // ends when the session is resumed
				for begun.Done(); !resumed.Load(); {
					hub.Review(b.host)
				}
			})
		}
		begun.Wait()
		s, _ = readers[round%2].session("device", false, newSink())
		resumed.Store(true)
		if reviews.Wait(); len(s.Suspended()) != round%2 {
			t.Fatalf("round %d: %q are suspended", round, s.Suspended())
		}
	}
}

func TestEveryNodeJudgesASubscriptionByItsQoS(t *testing.T) {
	for filter, policy := range map[string]string{"a": config.Default().MQTT.Subscribe, "+": config.SubscribeFilter} {
		withMembers(t, 3, func(f *failover) {
			for _, n := range f.nodes {
				c := n.hub.Config()
				c.MQTT.Subscribe = policy
				n.hub.Reconfigure(c)
			}
			f.takeTokens()
			for qos, want := range []int{1: 3, 2: 0} {
				s, _ := f.nodes[1].bearing("ann", "60 a@1").session("device", false, newSink())
				f.nodes[1].subscribes(s, filter, uint8(qos))
				check(f.T, leave(s))
				for _, n := range f.nodes {
					n.tell("a", "")
					n.tell("b", "")
				}
				got := newSink()
				s, _ = f.nodes[2].bearing("ann", "60 a@1").session("device", false, got)
				if !slices.Equal(got.all(), slices.Repeat([]string{"a"}, want)) {
					f.Errorf("%s with QoS %d has got %q", filter, qos, got.all())
				}
				check(f.T, leave(s))
			}
		})
	}
}

func TestPublisherKeepsItsAnswersForEachMode(t *testing.T) {
	ann := open(t, vfs.NewMemory(), small()).bearing("ann", "60 a@1")
	p := ann.host.NewPublisher(hub.PublisherOptions{Access: ann.access, Encoding: message.MQTT, HasModes: true})
	r, err := p.Route([]byte("amq.topic"), []byte("a"))
	check(t, err)
	if n := testing.AllocsPerRun(100, func() {
		if p.Permit(r, 1, false) != nil || p.Permit(r, 1, true) == nil {
			t.Error("the mode does not decide")
		}
	}); n > 0 {
		t.Errorf("%v allocations", n)
	}
	check(t, ann.access.Renew(ann.bearing("ann", "60 b@1").access))
	if r, err = p.RouteAgain(r); err == nil && p.Permit(r, 1, false) == nil {
		t.Error("an answer outlasts its token")
	}
}

func TestSessionOfAnExpiredTokenCollectsAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMemory()
		b := open(t, fs, withTokens(small()))
		s, _ := b.bearing("ann", "60 t").session("device", false, newSink())
		b.subscribes(s, "t", 1)
		check(t, errors.Join(leave(s), b.hub.Close(t.Context())))

		b = open(t, fs, withTokens(small()))
		b.tell("t", " in time")
		time.Sleep(time.Minute + time.Millisecond)
		b.tell("t", " expired")
		got := newSink()
		if b.bearing("ann", "60 t").session("device", false, got); !slices.Equal(got.all(), []string{"t in time", "t expired"}) {
			t.Errorf("got %q", got.all())
		}
	})
}

func TestResumedSessionNeedsMemoryForLargerRights(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	s, _ := b.bearing("ann", "60 a").session("device", false, newSink())
	check(t, leave(s))
	account := b.hub.Budget().Open(budget.Sessions, "ann")
	defer account.Close()
	account.Add(b.hub.Budget().Limit())
	for _, c := range []struct {
		token string
		want  error
	}{{"60 a b", budget.ErrExhausted}, {"60 b", nil}} {
		o := hub.SessionOptions{ClientID: "device", Expiry: hub.NeverExpires, Access: b.bearing("ann", c.token).access, Sink: newSink(), Account: account}
		if _, present, err := b.host.OpenSession(t.Context(), o); !errors.Is(err, c.want) || present != (err == nil) {
			t.Errorf("with the token %q, present: %t; %v", c.token, present, err)
		}
	}
}

func TestAbsentSessionReadsItsRightsOnce(t *testing.T) {
	c := small()
	c.MQTT.Subscribe = config.SubscribeFilter
	b := open(t, vfs.NewMemory(), c)
	for _, topic := range []string{"a", "b"} {
		s, _ := b.bearing("ann", "60 "+topic).session("device", false, newSink())
		b.subscribes(s, "+", 1)
		session := b.host.Sessions().Lookup("device")
		check(t, leave(s))
		if n := testing.AllocsPerRun(100, func() {
			if !session.Takes(topic) {
				t.Errorf("the session does not take %s", topic)
			}
		}); n > 0 {
			t.Errorf("%v allocations", n)
		}
	}
}

func TestEveryNodeFollowsARenewal(t *testing.T) {
	for _, clean := range []bool{true, false} {
		withMembers(t, 3, func(f *failover) {
			f.takeTokens()
			ann, got := f.nodes[1].bearing("ann", "10 a"), newSink()
			s, _ := ann.session("device", clean, got)
			ann.subscribes(s, "a", 1)
			renew := func(token string) {
				check(f.T, ann.access.Renew(ann.bearing("ann", token).access))
				check(f.T, s.Renew(f.Context()))
			}
			renew("60 a")
			time.Sleep(20 * time.Second)
			f.takeTokens() // which has all nodes review their sessions
			f.nodes[0].tell("a", "1")
			renew("60 a b")
			ann.subscribes(s, "b", 1)
			f.nodes[2].tell("b", "2")
			time.Sleep(time.Second)
			renew("60 b")
			f.nodes[2].tell("a", "3")
			if !slices.Equal(got.all(), []string{"a1", "b2"}) {
				f.Errorf("clean: %t; got %q", clean, got.all())
			}
		})
	}
}

func TestPublisherFollowsARenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ann := open(t, vfs.NewMemory(), small()).bearing("ann", "60 a")
		p := ann.host.NewPublisher(hub.PublisherOptions{Access: ann.access, Encoding: message.MQTT})
		for _, token := range []string{"60 a", "60 b", "60 a"} {
			check(t, ann.access.Renew(ann.bearing("ann", token).access))
			for _, topic := range []string{"a", "b"} {
				if _, err := p.Route([]byte("amq.topic"), []byte(topic)); (err == nil) != strings.HasSuffix(token, topic) {
					t.Errorf("%s with the token %q: %v", topic, token, err)
				}
			}
		}
	})
}

func TestRatesOutlastARenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := small()
		c.Limits.Rates.Client.MessagesPerSecond = 10
		ann := open(t, vfs.NewMemory(), c).bearing("ann", "60 a")
		limiter := ann.hub.NewRateLimiter(hub.RateLimiterOptions{Access: ann.access})
		p := &paced{ann, ann.host.NewPublisher(hub.PublisherOptions{Access: ann.access, Encoding: message.MQTT, RateLimiter: limiter})}
		check(t, ann.access.Renew(ann.bearing("ann", "60 a b").access))
		p.expect(20, "a", 1, "20 in 1s")
	})
}

func TestCacheDropReachesEveryNode(t *testing.T) {
	withMembers(t, 3, func(f *failover) {
		first := f.nodes[1].hub.Authority()
		first.DropCache()
		time.Sleep(time.Second)
		for _, n := range f.nodes {
			if got := n.hub.Authority().LastCacheDrop(); got == 0 || got != first.LastCacheDrop() {
				f.Errorf("node %d has the drop %d", n.number, got)
			}
		}
	})
}
