package hub_test

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The body of a message for a work queue is GROUP:NAME@DUE, of which only the name is needed. The text before the @ is its ID.

func (bodyFormats) ID(m *message.Message) []byte {
	id, _, _ := bytes.Cut(m.Payload, []byte("@"))
	return id
}

func (bodyFormats) Due(m *message.Message) int64 {
	_, due, _ := bytes.Cut(m.Payload, []byte("@"))
	at, _ := strconv.ParseInt(string(due), 10, 64)
	return at
}

func dueIn(wait time.Duration, body string) string {
	return fmt.Sprint(body, "@", time.Now().Add(wait).UnixMilli())
}

func nameOf(m *message.Message) string { return string(bodyFormats{}.ID(m)) }

const testLock = 10 * time.Second

// workArguments returns the arguments of a queue with all features but exclusive groups, and some more.
func workArguments(more object.Arguments) object.Arguments {
	a := object.Arguments{
		object.LockDuration: testLock.Milliseconds(), object.Scheduling: true, object.DeadLetterQueue: true, object.DuplicateWindow: time.Hour.Milliseconds(),
		object.DelayedRetryType: object.RetryFailed, object.DelayedRetryMin: time.Minute.Milliseconds(), "x-delivery-limit": int64(1),
	}
	for name, v := range more {
		a[name] = v
	}
	return a
}

func (b *bench) sendAll(name string, bodies ...string) {
	b.Helper()
	p := b.publisher(message.AMQP091)
	for _, body := range bodies {
		p.send("", name, durable(body))
	}
	if refused := p.settle(); len(refused) > 0 {
		b.Fatal(refused[0].Err)
	}
}

// peekAll returns all messages of a queue.
func peekAll(q *hub.Queue) (all []queue.Peeked, err error) {
	for v := (queue.View{From: 1, Count: 100}); v.From != 0 && err == nil; {
		var found []queue.Peeked
		found, v.From, err = q.Work().Peek(v, nil)
		all = append(all, found...)
	}
	return all, err
}

// expectStates compares the messages of a queue with a list of NAME=STATE.
func (b *bench) expectStates(name, want string) {
	b.Helper()
	synctest.Wait()
	all, err := peekAll(b.host.Queues.LookupAny(name))
	check(b.T, err)
	var got []string
	for _, p := range all {
		got = append(got, fmt.Sprint(nameOf(p.Message), "=", p.State))
	}
	if text := strings.Join(got, " "); text != want {
		b.Errorf("queue %s has %q, want %q", name, text, want)
	}
}

// takeLocked takes some messages with a consumer that leaves at once, and returns their tokens.
func (b *bench) takeLocked(name string, n int) (tokens []queue.Token) {
	b.Helper()
	s := newSink()
	c := b.consume(name, s, hub.ConsumerOptions{Locks: true, Limit: n})
	defer c.Close()
	s.wait(b.T, "the deliveries", func() bool { return len(s.got) == n })
	for _, d := range s.deliveries() {
		tokens = append(tokens, queue.Token{ID: d.ID, Secret: d.Lock.Secret})
	}
	return tokens
}

func TestWorkQueueSurvivesRestarts(t *testing.T) {
	for _, from := range []string{"log", "checkpoint", "backup"} {
		t.Run(from, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var fs vfs.FS = vfs.NewMemory()
				b := open(t, fs, small())
				work := b.queue("q", object.QueueSpec{Durable: true, Arguments: workArguments(nil)}).Work()
				b.sendAll("q", "done", "dead", "deferred", "failed", "locked", "done", dueIn(time.Hour, "cancelled"), dueIn(2*time.Minute, "later"))
				tokens := b.takeLocked("q", 5)
				var changes []hub.LockChange
				for i, o := range []queue.Outcome{queue.Accept, queue.Reject, queue.Defer, queue.Fail} {
					changes = append(changes, hub.LockChange{Token: tokens[i], Outcome: o})
				}
				if lost, err := work.Settle(append(changes, changes[0])); err != nil || !slices.Equal(lost, tokens[:1]) {
					t.Errorf("Settle = %v, %v; want only the repeated token lost", lost, err)
				}
				if n, err := work.Cancel([]uint64{tokens[4].ID, tokens[4].ID + 1}); n != 1 || err != nil {
					t.Errorf("Cancel of a locked and a scheduled message = %d, %v", n, err)
				}
				b.expectStates("q", "deferred=deferred failed=retrying locked=delivered later=scheduled")
				switch from {
				case "checkpoint":
					b.hub.Storage().Checkpoint()
				case "backup":
					fs = b.restoredDisk()
				}
				b.close()

				b = open(t, fs, small())
				b.sendAll("q", "done", "new")
				b.expectStates("q", "deferred=deferred failed=retrying locked=ready later=scheduled new=ready")
				b.expectStates("q"+object.DeadLetterSuffix, "dead=ready")
				work = b.host.Queues.Lookup("q").Work()
				if until, err := work.Renew(tokens[4:]); err != nil || until[0] != 0 {
					t.Errorf("Renew of a lock from before the restart = %v, %v", until, err)
				}
				time.Sleep(2*time.Minute + time.Second)
				b.expectStates("q", "deferred=deferred failed=ready locked=ready new=ready later=ready")
				if found, err := work.TakeDeferred([]uint64{tokens[2].ID}, false, 0); err != nil || len(found) != 1 {
					t.Errorf("TakeDeferred = %v, %v", found, err)
				}
				b.takeLocked("q", 2)
				time.Sleep(testLock + time.Second)
				b.expectStates("q", "locked=retrying new=ready later=ready")
				b.expectStates("q"+object.DeadLetterSuffix, "dead=ready failed=ready")
				time.Sleep(time.Hour)
				b.sendAll("q", "done")
				b.expectStates("q", "locked=ready new=ready later=ready done=ready")
			})
		})
	}
}

func TestLockedGroupHasOneOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMemory()
		b := open(t, fs, small())
		work := b.queue("q", object.QueueSpec{Durable: true, Arguments: object.Arguments{object.ExclusiveGroups: true, object.LockDuration: testLock.Milliseconds()}}).Work()
		b.sendAll("q", "a:1", "b:1", "a:2")
		first, err := work.LockGroup("a")
		check(t, err)
		if _, err := work.LockGroup("a"); errcode.CodeOf(err) != errcode.Locked {
			t.Errorf("the second lock: %v", err)
		}
		owner, other := newSink(), newSink()
		leaving := b.consume("q", other, hub.ConsumerOptions{})
		b.consume("q", owner, hub.ConsumerOptions{Locks: true, Group: first.Secret})
		owner.expect(t, "a:1", "a:2")
		other.expect(t, "b:1")
		leaving.Close()
		check(t, work.SetGroupState("a", first.Secret, []byte("state")))
		time.Sleep(testLock)
		owner.wait(t, "the cancellation", func() bool { return owner.cancelled })
		if err := work.SetGroupState("a", first.Secret, nil); errcode.CodeOf(err) != errcode.Precondition {
			t.Errorf("a change of the state with an expired lock: %v", err)
		}
		b.hub.Storage().Checkpoint()
		between := time.Now().UnixMilli() - 1
		check(t, work.SetGroupState("c", 0, []byte{}))
		b.close()

		work = open(t, fs, small()).host.Queues.Lookup("q").Work()
		if state, err := work.GroupState("a", 0); string(state) != "state" || err != nil {
			t.Errorf("the state after a restart is %q, %v", state, err)
		}
		if groups, err := work.Groups(0, 9); !slices.Equal(slices.Sorted(slices.Values(groups)), []string{"a", "b", "c"}) || err != nil {
			t.Errorf("the groups after a restart are %q, %v", groups, err)
		}
		for after, want := range map[int64][]string{1: {"a", "c"}, between: {"c"}, between + 1: nil} {
			if groups, err := work.GroupsStoredAfter(after, 0, 9); !slices.Equal(groups, want) || err != nil {
				t.Errorf("the groups with states after %d are %q, %v; want %q", after, groups, err, want)
			}
		}
	})
}

func TestScheduledMessagesKeepAnUnusedQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, vfs.NewMemory(), small())
		b.queue("q", object.QueueSpec{Durable: true, Arguments: object.Arguments{object.Scheduling: true, "x-expires": time.Minute.Milliseconds()}})
		b.sendAll("q", dueIn(time.Hour, "later"))
		time.Sleep(time.Hour + 59*time.Second)
		if b.host.Queues.Lookup("q") == nil {
			t.Error("the queue has expired before its message was due for a minute")
		}
		time.Sleep(2 * time.Second)
		if b.host.Queues.Lookup("q") != nil {
			t.Error("the queue does not expire")
		}
	})
}
