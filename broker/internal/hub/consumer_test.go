package hub_test

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/objecttest"
)

func TestGetBesideASingleActiveConsumer(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	for kind, locked := range map[string]bool{"classic": false, "quorum": true} {
		b.queue(kind, object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-queue-type": kind, "x-single-active-consumer": true}})
		_, err := b.host.Queues.Consume(b.access, kind, hub.ConsumerOptions{Passive: true, Sink: newSink()})
		if locked && errcode.CodeOf(err) != errcode.Locked || !locked && err != nil {
			t.Errorf("%s: %v", kind, err)
		}
	}
}

// TestCountsNeedAPermission: a publisher to the default exchange learns that a queue exists, but not its counts.
func TestCountsNeedAPermission(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	q, p := b.queue("q", object.QueueSpec{}), b.publisher(message.AMQP091)
	p.send("", "q", durable("one"))
	p.settle()
	b.user("ann", object.UserLimits{})
	for read, want := range map[string]int{"^$": 0, "^q$": 1} {
		o := objecttest.New(t, object.KindPermission, "/", "ann", object.PermissionSpec{Write: `^amq\.default$`, Read: read})
		b.apply(object.Change{Object: o}, false)
		if got := hub.CountQueue(b.login("ann", "", "/"), q).Ready; got != want {
			t.Errorf("with read permission %s: %d messages, want %d", read, got, want)
		}
	}
}
