package churn

import "testing"

func TestBytes(t *testing.T) {
	type link struct {
		next *link
		text string
	}
	circle := &link{text: "abc"}
	circle.next = circle
	behind := []*[100]byte{new([100]byte), new([100]byte)}[:1]
	for name, c := range map[string]struct {
		value any
		want  int
	}{
		"capacity":                  {make([]uint32, 1, 10), 40},
		"circle":                    {circle, 24 + 3},
		"pointer behind the length": {behind, 2*8 + 2*100},
		"map":                       {map[uint64]string{1: "ab"}, 8 + 16 + 2},
	} {
		if got := Bytes(c.value); got != c.want {
			t.Errorf("%s: %d bytes, want %d", name, got, c.want)
		}
	}
}
