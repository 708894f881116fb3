package compaction

import "testing"

func TestCheckpointsCostAFractionOfTheLog(t *testing.T) {
	for _, c := range []struct {
		size, segment int64
		want          uint64
	}{
		{1 << 10, 64 << 20, 1},
		{1 << 20, 64 << 20, 4},
		{640 << 20, 64 << 20, 20},
		{1 << 10, 1 << 20, 4},
	} {
		if got := checkpointSpan(c.size, c.segment); got != c.want {
			t.Errorf("a checkpoint of %d bytes follows %d segments of %d bytes, want %d", c.size, got, c.segment, c.want)
		}
	}
}
