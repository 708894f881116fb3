package amqp091_test

import (
	"syscall"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
)

func TestDeclarationsSucceedAtAFullDisk(t *testing.T) {
	disk := vfstest.NewFaulty(vfs.NewMemory())
	b := startOn(t, defaults(), disk)
	_, ch := b.client()
	must(ch.QueueDeclare("old", true, false, false, false, nil))
	disk.Inject(vfstest.Fault{Op: vfstest.OpPreallocate, Err: syscall.ENOSPC})
	defer disk.Clear()
	conn, filler := b.client()
	check(t, filler.Confirm(false))
	blocked, confirmed := conn.NotifyBlocked(make(chan amqp.Blocking, 2)), filler.NotifyPublish(make(chan amqp.Confirmation, 1))
	for full := false; !full; {
		check(t, filler.Publish("", "old", false, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: make([]byte, 64<<10)}))
		select {
		case <-confirmed:
		case <-blocked:
			full = true
		}
	}
	check(t, ch.ExchangeDeclare("new", "fanout", true, false, false, false, nil))
	for _, name := range []string{"old", "new"} {
		must(ch.QueueDeclare(name, true, false, false, false, nil))
		check(t, ch.QueueBind(name, "", "new", false, nil))
	}
	must(ch.QueueDeclare("quorum", true, false, false, false, amqp.Table{"x-queue-type": "quorum", "x-expires": int64(60_000)}))
	must(ch.QueueDeclare("", true, true, true, false, nil))
}
