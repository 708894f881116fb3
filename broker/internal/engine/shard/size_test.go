package shard

import (
	"testing"
	"unsafe"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// TestSizes keeps the structures that every connection has within their size classes of the allocator.
func TestSizes(t *testing.T) {
	for name, s := range map[string]struct{ size, class uintptr }{
		"queue": {unsafe.Sizeof(Queue{}), 416}, "session": {unsafe.Sizeof(state.Session{}), 192}, "consumer": {unsafe.Sizeof(Consumer{}), 32},
		"queue's state": {unsafe.Sizeof(queue.Queue{}), 416}, "consumer's state": {unsafe.Sizeof(queue.Consumer{}), 240},
	} {
		if s.size > s.class {
			t.Errorf("a %s has %d bytes, more than %d", name, s.size, s.class)
		}
	}
}
