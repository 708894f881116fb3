package crowd

import (
	"os"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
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

func TestLineAwaitsAPollAfterEachSlice(t *testing.T) {
	for name, c := range map[string]struct {
		step, poll time.Duration
		want       int // polls in 1,000 steps
	}{
		"three steps fill a slice":       {step: slice / 2, want: 333},
		"a slow poll lengthens a slice":  {step: slice / 2, poll: 11 * slice, want: 48},
		"the runtime polls during rests": {step: slice + 2*rest, want: 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			line, polls := NewLine(), 0
			line.await = func() {
				polls++
				time.Sleep(c.poll) // of the bubble's clock
			}
			for range 1000 {
				line.Wait()
				time.Sleep(c.step)
			}
			if polls != c.want {
				t.Errorf("%s: %d polls, want %d", name, polls, c.want)
			}
		})
	}
}

// With one processor, a reader runs only while the test waits. The first poll makes it runnable, and it runs before the second poll ends.
func TestReaderRunsBetweenTheStepsOfACrowd(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	read := make(chan struct{}, 1)
	var reader sync.WaitGroup
	reader.Go(func() { // ends with the pipe
		buffer := make([]byte, 1)
		for n, _ := r.Read(buffer); n > 0; n, _ = r.Read(buffer) {
			read <- struct{}{}
		}
	})
	defer r.Close() //nolint:errcheck // a pipe
	defer reader.Wait()
	defer w.Close() //nolint:errcheck // the reader's end shows it
	const steps = 1000
	line, served := NewLine(), 0
	for range steps {
		if _, err := w.Write([]byte{0}); err != nil {
			t.Fatal(err)
		}
		line.await()
		line.await()
		served += len(read)
		<-read // a reader whose thread the kernel has paused misses only this step
	}
	// The runtime may take the processor from the reader within its system call, so a step can come too early. No clock decides the count.
	if served < steps/2 {
		t.Errorf("the reader has run during %d of %d steps", served, steps)
	}
}
