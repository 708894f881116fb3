package tally

import "testing"

func TestBoardReturnsWhatWasSet(t *testing.T) {
	var b Board
	want := QueueMetrics{QueueStats: QueueStats{1, 2, 3}, UnackedBytes: 4 << 32, Bytes: 5 << 32, Published: 6 << 32, Delivered: 7 << 32, Settled: 8 << 32}
	if b.Set(want); b.Metrics() != want || b.Stats() != want.QueueStats {
		t.Errorf("got %v and %v, want %v", b.Metrics(), b.Stats(), want)
	}
}
