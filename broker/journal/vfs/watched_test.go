package vfs

import "testing"

func TestOnlyAnOperationThatOutlastsAPeriodLags(t *testing.T) {
	w := NewWatched(nil)
	for op, i := w.begin(), 0; i < 3; i++ { // one is outstanding at every call, but never the same
		if w.Lags() {
			t.Fatal("short operations lag")
		}
		w.end(op)
		if i < 2 {
			op = w.begin()
		}
	}
	long := w.begin()
	w.Lags()
	for range 3 {
		if w.end(w.begin()); !w.Lags() {
			t.Fatal("a short operation hides a long one")
		}
	}
	if w.end(long); w.Lags() {
		t.Error("an operation lags after its end")
	}
}
