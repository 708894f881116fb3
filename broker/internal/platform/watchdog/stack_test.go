package watchdog

import (
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// waitAt waits for a lock with a stack that differs for each path.
func waitAt(mu *sync.Mutex, path int) {
	switch {
	case path <= 1:
		mu.Lock()
		defer mu.Unlock()
	case path%2 == 0:
		waitAt(mu, path/2)
	default:
		waitAt(mu, path/2)
	}
}

func holdAndSpin(mu *sync.Mutex, held chan<- struct{}, end *atomic.Bool) {
	mu.Lock()
	defer mu.Unlock()
	close(held)
	for !end.Load() {
		continue
	}
}

func TestStacksBeginWithTheHolderAndAreBounded(t *testing.T) {
	var (
		mu      sync.Mutex
		end     atomic.Bool
		running sync.WaitGroup
	)
	defer running.Wait()
	defer end.Store(true)
	held := make(chan struct{})
	running.Go(func() {
		Label("shard 1")
		holdAndSpin(&mu, held, &end)
	})
	<-held
	for i := range 10_000 {
		running.Go(func() { waitAt(&mu, i%500) })
	}
	runtime.Gosched()
	text := stacks(LabelMark("shard 1"))
	first, _, _ := strings.Cut(text, "sync.(*WaitGroup).Go")
	if !strings.HasPrefix(first, "1 running:") || !strings.Contains(first, "watchdog.holdAndSpin stack_test.go:") ||
		!strings.Contains(text, "more stacks") || len(text) > maxStackBytes+100 {
		t.Errorf("%d bytes:\n%s", len(text), text)
	}
}
