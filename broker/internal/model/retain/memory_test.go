package retain

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
)

// counted returns a store that has a small budget to itself.
func counted() (*Store, *budget.Budget) {
	s, b := New(), budget.New(func() int64 { return 1 << 20 })
	s.CountIn(b.Open(budget.Retained, "/"), b.Limit)
	return s, b
}

// TestStagedTopicNeedsNoMoreMemory: its next value must not be refused, or the older value would stay.
func TestStagedTopicNeedsNoMoreMemory(t *testing.T) {
	for _, replica := range []bool{false, true} {
		s, b := counted()
		s.hidesStaged = replica
		version := s.Stage("staged", retained("staged"))
		b.Open(budget.Objects, "/").Add(b.Limit())
		if err := s.CheckMemory(retained("staged")); err != nil {
			t.Errorf("replica %t: the second value of a staged topic: %v", replica, err)
		}
		s.Unstage("staged", version)
		if err := s.CheckMemory(retained("staged")); !errors.Is(err, budget.ErrExhausted) {
			t.Errorf("replica %t: a topic that the log did not take: %v", replica, err)
		}
	}
}

func TestClearAllLocksOnceAndReleasesMemory(t *testing.T) {
	s, b := counted()
	var topics []string
	var want []Position
	for i := range uint64(100) {
		name, at := fmt.Sprint(i), Position{Index: i + 1}
		s.Set(name, retained(name), at)
		topics, want = append(topics, name), append(want, at)
	}
	cleared := make(chan []Position, 1)
	s.mu.RLock()
	go func() { cleared <- s.ClearAll(topics) }() // ends when it has had the lock

	for s.mu.TryRLock() { // until ClearAll waits for the lock
		s.mu.RUnlock()
		runtime.Gosched()
	}
	s.mu.RUnlock()
	if n := s.Len(); n != 0 { // a reader's turn comes as soon as the writer unlocks
		t.Errorf("the lock is handed over with %d topics left", n)
	}
	if got := <-cleared; !slices.Equal(got, want) {
		t.Errorf("the messages were at %v", got)
	}
	if s.Bytes() != 0 || b.Used() != 0 {
		t.Errorf("the store counts %d bytes, and the budget %d", s.Bytes(), b.Used())
	}
}
