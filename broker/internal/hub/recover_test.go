package hub_test

import (
	"runtime"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/heap"
)

// TestRecoveryKeepsNoSegment: no recovered state aliases the buffer into which a start reads a segment.
func TestRecoveryKeepsNoSegment(t *testing.T) {
	const backlog, size = 8 << 20, 64 << 10
	fs, c := vfs.NewMemory(), small()
	c.Storage.SegmentBytes = 2 * backlog
	first := open(t, fs, c)
	first.queue("q", object.QueueSpec{Durable: true})
	s, _ := first.session("s", false, newSink())
	first.subscribes(s, "t", 1)
	p := first.publisher(message.MQTT)
	p.send("amq.topic", "t", retained(1, "kept"))
	for range backlog / size {
		p.send("", "q", durable(strings.Repeat("x", size)))
		p.settle()
	}
	first.close()
	before := heap.Live()
	open(t, fs, c)
	if grown := heap.Live() - before; grown > backlog/2 {
		t.Errorf("a start with a backlog of %d bytes keeps %d", backlog, grown)
	}
	runtime.KeepAlive(p)
}
