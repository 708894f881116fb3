package crash

import (
	"bytes"
	"errors"
	"runtime"
	"sync"
	"testing"
	"time"
)

// owner takes note of the causes for which it was stopped.
type owner struct{ causes []error }

func (o *owner) Stop(cause error) { o.causes = append(o.causes, cause) }

// hub stands for the shared state: functions whose names begin with that of hubCalls.
func hubCalls(f func()) { f() }

func fails() int { panic("in the owner") }

func hubCallsFails() { panic("in the shared state") }

// exits makes hubCalls the shared state, and returns a channel of the panics that would end the process.
func exits(t *testing.T) <-chan *Panic {
	const here = "github.com/turnstone-mq/turnstone/internal/crash."
	t.Setenv(FileVariable, "")
	before, list := shared, callback
	shared, callback = []string{here + "hubCalls"}, []string{here + "Test"}
	ended := make(chan *Panic, 10)
	OnExit(func(p *Panic) {
		ended <- p
		runtime.Goexit() // the code after it never runs in a process that ends
	})
	t.Cleanup(func() {
		shared, callback = before, list
		exit.Store(nil)
	})
	return ended
}

// wait returns when a function has ended in a goroutine of its own.
func wait(f func()) {
	var g sync.WaitGroup
	g.Go(f)
	g.Wait()
}

func TestOwnerEndsAlone(t *testing.T) {
	ended, o, before := exits(t), new(owner), Contained()
	returned := func() (n int) {
		defer Contain(o)
		n = 7
		return fails()
	}()
	if returned != 7 || len(o.causes) != 1 || Contained() != before+1 || len(ended) > 0 {
		t.Fatalf("returned %d, stopped for %v, %d contained, %d exits", returned, o.causes, Contained()-before, len(ended))
	}
	var p *Panic
	if !errors.As(o.causes[0], &p) || !bytes.Contains(p.Stack, []byte("TestOwnerEndsAlone")) {
		t.Errorf("stopped for %v with stack %s", o.causes[0], p.Stack)
	}
}

func TestEachGoesOn(t *testing.T) {
	o, ran := new(owner), 0
	Each(o, func() { ran++ }, func() { panic("one") }, func() { ran++ }, func() { panic("two") }, func() { ran++ })
	if ran != 3 || len(o.causes) != 2 {
		t.Errorf("%d steps ran, stopped for %v", ran, o.causes)
	}
}

// TestSharedStateEndsTheProcess: for every caller and operation, but not for a panic in one of its callbacks.
func TestSharedStateEndsTheProcess(t *testing.T) {
	for name, c := range map[string]struct {
		f     func(o *owner)
		exits bool
	}{
		"called by the owner":        {func(o *owner) { defer Contain(o); hubCallsFails() }, true},
		"calls a failing function":   {func(o *owner) { defer Contain(o); hubCalls(func() { panic("below") }) }, true},
		"calls the owner back":       {func(o *owner) { hubCalls(func() { defer ContainCallback(o); panic("in a callback") }) }, false},
		"called by its own callback": {func(o *owner) { hubCalls(func() { defer ContainCallback(o); hubCallsFails() }) }, true},
		"in a goroutine": {func(*owner) {
			var g Group
			g.Go(func() { panic("goroutine") })
			g.Wait()
		}, true},
		"in a timer": {func(*owner) {
			done := make(chan struct{})
			AfterFunc(time.Nanosecond, func() {
				defer close(done)
				panic("timer")
			})
			<-done
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			ended, o := exits(t), new(owner)
			wait(func() { c.f(o) })
			if c.exits {
				<-ended //nolint:errcheck // it has ended
			} else if len(ended) > 0 {
				t.Errorf("the process ends for %v", (<-ended).Value)
			}
			if stopped := len(o.causes) == 1; stopped == c.exits {
				t.Errorf("the owner was stopped for %v", o.causes)
			}
		})
	}
}
