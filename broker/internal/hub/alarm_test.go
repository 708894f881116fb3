package hub_test

import (
	"syscall"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// TestFullDiskHoldsPublishersBack: with a full disk publishers of stored messages wait, others and consumers continue, and
// when there is room again everything that was not refused is there.
func TestFullDiskHoldsPublishersBack(t *testing.T) {
	disk := vfstest.NewFaulty(vfs.NewMemory())
	b := open(t, disk, small())
	b.queue("stored", object.QueueSpec{Durable: true})
	b.queue("transient", object.QueueSpec{})
	disk.Inject(vfstest.Fault{Op: vfstest.OpPreallocate, Err: syscall.ENOSPC})
	p := b.publisher(message.AMQP091)
	const maxMessages = 1000
	body := string(make([]byte, 64<<10))
	var waited time.Duration
	published := make(chan struct{})
	go func() { // ends when the disk has room and everything is published
		defer close(published)
		for range maxMessages { // more than the segments that were made ahead and the inbox of a shard hold
			p.send("", "stored", durable(body))
			began := time.Now()
			p.Flush()
			waited = max(waited, time.Since(began))
		}
	}()
	deadline := time.Now().Add(settleInterval)
	for b.hub.Storage().Alarm() != "low on disk" {
		if time.Now().After(deadline) {
			t.Fatalf("the alarm is %q", b.hub.Storage().Alarm())
		}
	}
	other := b.publisher(message.AMQP091)
	m := durable("goes on")
	m.Durable = false
	for range 100 {
		other.send("", "transient", m)
	}
	if refused := other.settle(); len(refused) > 0 {
		t.Errorf("transient messages were refused: %v", refused)
	}
	select {
	case <-published:
		t.Fatal("nobody waited for the disk")
	default:
	}
	disk.Clear()
	select {
	case <-published:
	case <-time.After(settleInterval):
		t.Fatal("publishers still wait though the disk has room")
	}
	refused := p.settle()
	if b.hub.Storage().Alarm() != "" || waited < 100*time.Millisecond {
		t.Errorf("alarm %q, the longest wait was %v", b.hub.Storage().Alarm(), waited)
	}
	for _, r := range refused {
		if errcode.CodeOf(r.Err) != errcode.Unavailable {
			t.Errorf("message %d: %v", r.Token, r.Err)
		}
	}
	s := b.collect("stored")
	s.wait(t, "the confirmed messages", func() bool { return len(s.bodies) >= maxMessages-len(refused) })
	t.Logf("%d of %d were refused before the alarm was raised", len(refused), maxMessages)
}

// TestSmallMessagesCountWithTheirPlace: a transient message takes more memory than its body has bytes.
func TestSmallMessagesCountWithTheirPlace(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	b.queue("q", object.QueueSpec{})
	p := b.publisher(message.AMQP091)
	const many = 100
	p.fill("q", many, transientDelay("x"))
	if n := b.hub.Storage().MemoryBytes(); n < many*message.Overhead {
		t.Errorf("%d messages of a byte count as %d bytes", many, n)
	}
}
