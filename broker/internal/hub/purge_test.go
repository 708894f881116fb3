package hub_test

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// TestPurgedMessagesDoNotReturn: a purge is durable once it has returned.
func TestPurgedMessagesDoNotReturn(t *testing.T) {
	disk := vfstest.NewCrash()
	b := open(t, disk, small())
	q := b.queue("q", object.QueueSpec{Durable: true})
	p := b.publisher(message.AMQP091)
	p.fill("q", 3, durable("x"))
	if n, err := q.Purge(); err != nil || n != 3 {
		t.Errorf("%d messages were purged", n)
	}
	for seed := range uint64(4) {
		left := open(t, disk.PowerLoss(seed), small())
		if n := left.ready("q"); n != 0 {
			t.Errorf("%d purged messages are back after a power loss", n)
		}
	}
}
