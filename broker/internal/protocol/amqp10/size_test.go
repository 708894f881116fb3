package amqp10

import (
	"testing"
	"unsafe"
)

// TestSizes keeps the structures that every connection has within their size classes of the allocator. One of more than 512 bytes
// also has a header.
func TestSizes(t *testing.T) {
	const header = 8
	for name, s := range map[string]struct{ size, class uintptr }{
		"connection": {unsafe.Sizeof(connection{}) + header, 896}, "session": {unsafe.Sizeof(session{}) + header, 576},
		"sending link": {unsafe.Sizeof(outgoing{}), 416}, "receiving link": {unsafe.Sizeof(incoming{}), 480}, "terminus": {unsafe.Sizeof(linkEnd{}), 288},
	} {
		if s.size > s.class {
			t.Errorf("a %s has %d bytes, more than %d", name, s.size, s.class)
		}
	}
}
