package mqtt

import (
	"testing"
	"unsafe"
)

// TestConnectionSize keeps a connection within the allocator's class of 640 bytes, 8 of which are its header. The next
// class costs every parked client 64 bytes more.
func TestConnectionSize(t *testing.T) {
	if size := unsafe.Sizeof(connection{}); size > 632 {
		t.Errorf("a connection has %d bytes", size)
	}
}
