package hub_test

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/objecttest"
)

// permit lets a user subscribe and publish to topics that match filters alone.
func (b *bench) permit(user string, filters ...string) {
	b.Helper()
	spec := object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"}
	for _, f := range filters {
		spec.Topics = append(spec.Topics, object.TopicRule{Filter: f, Publish: true, Subscribe: true})
	}
	o := objecttest.New(b, object.KindPermission, "/", user, spec)
	if r := b.apply(object.Change{Object: o}, false); r.Outcome == object.Refused {
		b.Fatal(r.Message)
	}
}

// connects opens the persistent session of a client for a user.
func (b *bench) connects(user, client string, s *sink) (st *hub.Session, present bool) {
	b.Helper()
	st, present, err := b.host.OpenSession(b.Context(), hub.SessionOptions{
		ClientID: client, Expiry: hub.NeverExpires, Access: b.login(user, client, "/"), Sink: s, Origin: b.hub.NewOrigin(), Limit: 100,
	})
	if err != nil {
		b.Fatal(err)
	}
	st.Resume()
	return st, present
}

// leavesBehind subscribes a client with QoS 1, and lets a message wait for it.
func (b *bench) leavesBehind(user, client, filter, topic, body string) {
	b.Helper()
	st, _ := b.connects(user, client, newSink())
	b.subscribes(st, filter, 1)
	if err := st.Close(b.Context()); err != nil {
		b.Fatal(err)
	}
	b.access = b.login(user, "", "/")
	p := b.publisher(message.MQTT)
	p.send("amq.topic", topic, durable(body))
	p.settle()
}

// TestSessionBelongsToItsUser: a client id is no secret. Where another user may take it, that user gets a
// separate session, also after a restart, whether the owner is in the log or in a checkpoint.
func TestSessionBelongsToItsUser(t *testing.T) {
	for _, c := range []struct {
		name       string
		checkpoint bool
		next       string // the user that connects next
		before     func(*bench)
		present    bool
	}{
		{name: "another user", next: "bob"},
		{name: "another user, from a checkpoint", checkpoint: true, next: "bob"},
		{name: "the same user", next: "ann", present: true},
		{name: "the same user, from a checkpoint", checkpoint: true, next: "ann", present: true},
		{name: "the user is gone", next: "bob", present: true, before: func(b *bench) {
			b.apply(deletion(object.KindUser, "", "ann", object.DeleteAlways), false)
		}},
		{name: "the user is gone, and the next one may not read it", next: "bob", before: func(b *bench) {
			b.permit("bob", "bob/#")
			b.apply(deletion(object.KindUser, "", "ann", object.DeleteAlways), false)
		}},
		{name: "the user was made again", next: "ann", present: true, before: func(b *bench) {
			b.apply(deletion(object.KindUser, "", "ann", object.DeleteAlways), false)
			b.user("ann", object.UserLimits{})
		}},
		{name: "the user was made again, and may not read it", next: "ann", before: func(b *bench) {
			b.apply(deletion(object.KindUser, "", "ann", object.DeleteAlways), false)
			b.user("ann", object.UserLimits{})
			b.permit("ann", "ann/#")
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fs := vfs.NewMemory()
				b := open(t, fs, small())
				b.user("ann", object.UserLimits{})
				b.user("bob", object.UserLimits{})
				b.leavesBehind("ann", "device", "salaries/#", "salaries/2026", "secret")
				if c.checkpoint {
					b.hub.Storage().Checkpoint()
				}
				b.close()
				b = begin(t, fs, takenByAnyone())
				if c.before != nil {
					c.before(b)
				}
				s := newSink()
				_, present := b.connects(c.next, "device", s)
				synctest.Wait()
				b.access = b.login("bob", "", "/")
				if c.next == "ann" {
					b.access = b.login("ann", "", "/")
				}
				var want []string
				if c.present {
					want = []string{"secret"}
				}
				if present != c.present || !slices.Equal(s.bodies, want) {
					t.Errorf("present %t, and got %q", present, s.bodies)
				}
			})
		})
	}
}

func takenByAnyone() config.Config {
	c := small()
	c.MQTT.Takeover = config.TakeoverByAnyone
	return c
}

// TestSessionOfAnotherUserEnds: with mqtt.takeover: anyone, the one that was there is displaced and ended; nothing of it comes back.
func TestSessionOfAnotherUserEnds(t *testing.T) {
	b := open(t, vfs.NewMemory(), takenByAnyone())
	b.user("ann", object.UserLimits{})
	b.user("bob", object.UserLimits{})
	b.leavesBehind("ann", "device", "t", "t", "for ann")
	old := newSink()
	st, present := b.connects("ann", "device", old)
	if !present {
		t.Error("the owner does not find the session")
	}
	old.expect(t, "for ann")
	got := newSink()
	if _, present := b.connects("bob", "device", got); present {
		t.Error("the session of another user is present")
	}
	old.wait(t, "displacement", func() bool { return old.displaced })
	if _, err := st.Subscribe(t.Context(), []hub.Subscription{subscription("x", 0)}); err == nil {
		t.Error("a displaced connection may subscribe")
	}
	p := b.publisher(message.MQTT)
	p.send("amq.topic", "t", durable("after"))
	p.settle()
	if len(got.bodies) != 0 {
		t.Errorf("the next user gets %q", got.bodies)
	}
	if _, present := b.connects("ann", "device", newSink()); present {
		t.Error("the session came back")
	}
}

// TestProducerBelongsToItsUser: a new user does not inherit the deduplication entries of a deleted user with the same name.
func TestProducerBelongsToItsUser(t *testing.T) {
	fs := vfs.NewMemory()
	b := open(t, fs, small())
	b.user("ann", object.UserLimits{})
	tags := func(b *bench) (n int) {
		s := b.producer(b.host, b.login("ann", "", "/"), "amqp/ann/c/l")
		s.Tags(func(string, bool) { n++ })
		return n
	}
	b.access = b.login("ann", "", "/")
	s := b.producer(b.host, b.access, "amqp/ann/c/l")
	b.queue("q", object.QueueSpec{Durable: true})
	p := b.publisher(message.AMQP10)
	r := p.route("", "q")
	m := durable("x")
	m.Exchange, m.Key, m.Encoding = r.Exchange, r.Key, message.AMQP10
	p.token++
	if _, err := p.PublishTagged(r, &m, nil, p.token, s, "tag"); err != nil {
		t.Fatal(err)
	}
	p.settle()
	b.close()
	b = begin(t, fs, small())
	if n := tags(b); n != 1 {
		t.Errorf("the same user has %d tags", n)
	}
	b.apply(deletion(object.KindUser, "", "ann", object.DeleteAlways), false)
	b.user("ann", object.UserLimits{})
	if n := tags(b); n != 0 {
		t.Errorf("another user of the name has %d tags", n)
	}
}
