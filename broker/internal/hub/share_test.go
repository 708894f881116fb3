package hub_test

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// members connects four members of a shared subscription to one sink. Odd ones have clean sessions if mixed is set.
func (b *bench) members(group string, mixed bool) *sink {
	got := newSink()
	for i := range 4 {
		s, _ := b.session(fmt.Sprint(group, i), mixed && i%2 == 1, got)
		b.subscribes(s, "$share/"+group+"/t", 2)
	}
	return got
}

// TestRepetitionToSharedSubscriptions: each group gets a message once, whichever member a repetition chooses. [MQTT-4.3.3-2]
func TestRepetitionToSharedSubscriptions(t *testing.T) {
	for _, between := range []string{"nothing", "submit", "restart", "checkpoint"} {
		t.Run(between, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk := vfs.NewMemory()
				b := open(t, disk, small())
				restarts := between == "restart" || between == "checkpoint"
				groups := []*sink{b.members("a", !restarts), b.members("b", false)}
				s, _ := b.session("publisher", false, newSink())
				p, want := b.publisher(message.MQTT), []string{"1", "2", "3"}
				publish := func() {
					for i, body := range want {
						p.once(s, uint16(i+1), "t", body)
					}
				}
				if publish(); between != "nothing" {
					p.Submit()
				}
				if between == "checkpoint" {
					b.hub.Storage().Checkpoint()
				}
				if restarts {
					b = b.reopen(disk)
					groups = []*sink{b.members("a", false), b.members("b", false)}
					s, _ = b.session("publisher", false, newSink())
					p = b.publisher(message.MQTT)
				}
				groups = append(groups, b.members("c", true)) // like a group whose part a crash has lost
				for range 3 {
					publish()
				}
				p.settle()
				synctest.Wait()
				for i, got := range groups {
					if slices.Sort(got.bodies); !slices.Equal(got.bodies, want) {
						t.Errorf("group %d got %q", i, got.bodies)
					}
				}
			})
		})
	}
}

// TestSentWithoutPubrec: a delivery of QoS 2 stays with its client, which may have stored its packet identifier. It survives a
// restart, its expiry and an overflow. [MQTT5-4.3.3-7]
func TestSentWithoutPubrec(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, c := vfs.NewMemory(), small()
		c.Limits.SessionQueueMessages = 1
		b, got := open(t, disk, c), newSink()
		s, _ := b.session("s", false, got)
		b.subscribes(s, "t", 2)
		publish := func(body string) {
			p, m := b.publisher(message.MQTT), durable(body)
			m.QoS, m.Expiry = 2, time.Now().Add(time.Second).UnixMilli()
			p.send("amq.topic", "t", m)
			p.settle()
		}
		publish("sent")
		got.expect(t, "sent")
		time.Sleep(time.Minute)
		b = b.reopen(disk) // without the end of the connection, as in a crash
		publish("dropped")
		publish("newest")
		got = newSink()
		b.session("s", false, got)
		got.expect(t, "sent", "newest")
	})
}

// TestStrandedMessageStaysIfItsNewMemberLeaves: messages are forwarded one encoding after the other, and the only other member leaves
// while the first message waits for the disk.
func TestStrandedMessageStaysIfItsNewMemberLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var watched atomic.Pointer[bench]
		disk, proceed := vfstest.NewCrash(), make(chan struct{})
		disk.Before = func(op vfstest.Op, _ string) {
			if b := watched.Load(); b != nil && op == vfstest.OpSync && b.hub.SuspendedSubscriptions() > 0 {
				<-proceed
			}
		}
		b := open(t, disk, small())
		b.user("ann", object.UserLimits{})
		b.access = b.login("ann", "", "/")
		absent, _ := b.connects("ann", "absent", newSink())
		b.subscribes(absent, "$share/g/t", 1)
		check(t, absent.Close(t.Context()))
		for i, body := range []string{"forwarded", "stranded"} {
			p := b.publisher(message.Encodings[i])
			p.send("amq.topic", "t", durable(body))
			p.settle()
		}
		other, _ := b.connects("ann", "t", newSink())
		b.subscribes(other, "$share/g/t", 1)
		check(t, other.SetExpiry(t.Context(), 0))

		watched.Store(b)
		b.permit("ann", "%c") // only the client "t" may still have the topic
		synctest.Wait()
		left := make(chan error, 1)
		go func() { left <- other.Close(t.Context()) }() // ends when the disk goes on
		synctest.Wait()
		close(proceed)
		check(t, <-left)
		synctest.Wait()

		b.permit("ann", "#")
		got := newSink()
		b.connects("ann", "absent", got)
		got.expect(t, "forwarded", "stranded") // the other member has not acknowledged its copy
	})
}

// TestMessagesOnTheirWayToLeavingMembersAreForwarded: the first member ends and forwards a message to the second, which ends while that
// message waits for the disk. Meanwhile a publisher submits a message that it has routed to the first member.
func TestMessagesOnTheirWayToLeavingMembersAreForwarded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var slow atomic.Bool
		disk, proceed := vfstest.NewCrash(), make(chan struct{})
		disk.Before = func(op vfstest.Op, _ string) {
			if op == vfstest.OpSync && slow.Load() {
				<-proceed
			}
		}
		b := open(t, disk, small())
		first, _ := b.session("first", true, newSink())
		b.subscribes(first, "$share/g/t", 1)
		p := b.publisher(message.MQTT)
		p.send("amq.topic", "t", durable("forwarded"))
		p.settle()
		p.send("amq.topic", "t", durable("late"))
		second, _ := b.session("second", false, newSink())
		b.subscribes(second, "$share/g/t", 1)
		check(t, second.SetExpiry(t.Context(), 0))
		absent, _ := b.session("absent", false, newSink())
		b.subscribes(absent, "$share/g/t", 1)
		check(t, absent.Close(t.Context()))

		slow.Store(true)
		left := make(chan error, 2)
		for _, s := range []*hub.Session{first, second} {
			go func() { left <- s.Close(t.Context()) }() // ends when the disk goes on
			synctest.Wait()
		}
		p.Flush()
		close(proceed)
		check(t, errors.Join(<-left, <-left))
		if refused := p.await(); len(refused) > 0 {
			t.Errorf("refused: %v", refused)
		}

		got := newSink()
		b.session("absent", false, got)
		synctest.Wait()
		if slices.Sort(got.bodies); !slices.Equal(got.bodies, []string{"forwarded", "late"}) {
			t.Errorf("the last member got %q", got.bodies)
		}
	})
}

// TestMembersThatLeaveTogetherLoseNothing: each forwards its messages to members that are leaving too.
func TestMembersThatLeaveTogetherLoseNothing(t *testing.T) {
	const leaving, messages = 8, 400
	for _, clean := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			b := open(t, vfs.NewMemory(), small())
			var closed sync.WaitGroup
			leave := make(chan struct{})
			for i := range leaving {
				s, _ := b.session(fmt.Sprint("member", i), clean, newSink())
				b.subscribes(s, "$share/g/t", 1)
				check(t, s.SetExpiry(t.Context(), 0))
				closed.Go(func() {
					<-leave
					if err := s.Close(t.Context()); err != nil {
						t.Error(err)
					}
				})
			}
			absent, _ := b.session("absent", false, newSink())
			b.subscribes(absent, "$share/g/t", 1)
			check(t, absent.Close(t.Context()))
			p := b.publisher(message.MQTT)
			for i := range messages {
				p.send("amq.topic", "t", durable(fmt.Sprint(i)))
			}
			p.settle()
			close(leave)
			closed.Wait()
			if synctest.Wait(); absent.Backlog() != messages {
				t.Errorf("clean sessions %v: the last member has %d of %d messages", clean, absent.Backlog(), messages)
			}
		})
	}
}

// TestTransactionFailsIfItsMemberHasLeft: the commit must not succeed without the message, which another member could get.
func TestTransactionFailsIfItsMemberHasLeft(t *testing.T) {
	for _, clean := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			b, got := open(t, vfs.NewMemory(), small()), newSink()
			leaving, _ := b.session("leaving", clean, newSink())
			b.subscribes(leaving, "$share/g/t", 1)
			check(t, leaving.SetExpiry(t.Context(), 0))
			p := b.publisher(message.AMQP091)
			p.send("amq.topic", "t", durable("kept"))
			check(t, p.Hold())
			staying, _ := b.session("staying", false, got)
			b.subscribes(staying, "$share/g/t", 1)
			check(t, leaving.Close(t.Context()))
			if err := p.Commit(nil); errcode.CodeOf(err) != errcode.Unavailable {
				t.Fatalf("clean session %v: the commit returned %v", clean, err)
			}
			p.send("amq.topic", "t", durable("kept"))
			check(t, errors.Join(p.Hold(), p.Commit(nil)))
			got.expect(t, "kept")
		})
	}
}
