package mqtt

import (
	"testing"
	"unsafe"
)

// TestConnectionSize keeps a connection within the allocator's class of 768 bytes, 8 of which are its header. The next
// class costs every parked client 128 bytes more.
func TestConnectionSize(t *testing.T) {
	if size := unsafe.Sizeof(connection{}); size > 760 {
		t.Errorf("a connection has %d bytes", size)
	}
}
