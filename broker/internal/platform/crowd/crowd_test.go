package crowd

import (
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func TestLoginsBecomeACrowdAtItsSize(t *testing.T) {
	for n := 1; n <= minSize+1; n++ {
		Join()
		defer Leave()
		if signals := len(Gathered()); Present() != (n >= minSize) || (signals == 1) != (n == minSize) {
			t.Fatalf("with %d logins, Present is %v, and %d signals wait", n, Present(), signals)
		}
		if n == minSize {
			<-Gathered()
		}
	}
}

// The test counts steps, of which a slower machine takes fewer in a slice. If the system pauses the process during a poll, the next slice
// is as long as the pause and may have all remaining steps. So one crowd of several must show the pace.
func TestReaderRunsBetweenTheStepsOfACrowd(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const steps, crowds = 1000, 20
	var most int64
	for range crowds {
		if most = max(most, readsDuring(t, steps)); most >= steps/10 {
			return
		}
	}
	t.Errorf("the reader has run at most %d times during %d steps", most, steps)
}

// readsDuring returns how often a reader of the network runs while a crowd takes its steps.
func readsDuring(t *testing.T, steps int) int64 {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	var reads atomic.Int64
	var reader, crowd sync.WaitGroup
	reader.Go(func() { // ends with the pipe
		for buffer := make([]byte, steps); ; reads.Add(1) {
			if _, err := r.Read(buffer); err != nil {
				return
			}
		}
	})
	line := NewLine()
	for range steps {
		crowd.Go(func() { // ends with its step
			line.Wait()
			if _, err := w.Write([]byte{0}); err != nil {
				t.Error(err)
			}
			for began := time.Now(); time.Since(began) < slice/2; { // works
			}
		})
	}
	crowd.Wait()
	n := reads.Load()
	w.Close() //nolint:errcheck // the reader's end shows it
	reader.Wait()
	r.Close() //nolint:errcheck // a pipe
	return n
}
