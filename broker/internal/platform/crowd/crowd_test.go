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

// The test counts steps, of which a slower machine takes fewer in a slice.
func TestReaderRunsBetweenTheStepsOfACrowd(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	const steps = 1000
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
	if n := reads.Load(); n < steps/10 {
		t.Errorf("the reader has run %d times during %d steps", n, steps)
	}
	w.Close() //nolint:errcheck // the reader's end shows it
	reader.Wait()
	r.Close() //nolint:errcheck // a pipe
}
