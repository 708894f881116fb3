package session

import (
	"testing"
	"unsafe"
)

// TestSizes keeps the structures that every connection has within their size classes of the allocator.
func TestSizes(t *testing.T) {
	for name, s := range map[string]struct{ size, class uintptr }{"client": {unsafe.Sizeof(Client{}), 144}, "session": {unsafe.Sizeof(Session{}), 80}} {
		if s.size > s.class {
			t.Errorf("a %s has %d bytes, more than %d", name, s.size, s.class)
		}
	}
}
