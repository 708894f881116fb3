package tally

import "testing"

func TestBoardReturnsWhatWasSet(t *testing.T) {
	var b Board
	want := QueueMetrics{QueueStats{1, 2, 3}, 4, 5 << 32, 6 << 32, 7 << 32, 8 << 32}
	if b.Set(want); b.Metrics() != want || b.Stats() != want.QueueStats {
		t.Errorf("got %v and %v, want %v", b.Metrics(), b.Stats(), want)
	}
}
