// Package poll waits in tests for a state that no event announces, such as a state of another process. In a bubble of package synctest
// it uses the bubble's clock.
package poll

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"
)

// A Limit says how long and how often a wait checks its condition. Every wait checks at least once.
type Limit struct{ timeout, interval time.Duration }

// Within returns a Limit that checks every 20 ms until a timeout.
func Within(timeout time.Duration) Limit { return Limit{timeout, 20 * time.Millisecond} }

// Every returns the Limit with another pause between two checks.
func (l Limit) Every(interval time.Duration) Limit { return Limit{l.timeout, interval} }

// Holds reports whether a condition comes true in time.
func (l Limit) Holds(condition func() bool) bool {
	for deadline := time.Now().Add(l.timeout); !condition(); time.Sleep(l.interval) {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}

// Until waits for a condition, and ends the test if it does not come true in time.
func (l Limit) Until(t testing.TB, what string, condition func() bool) {
	t.Helper()
	if !l.Holds(condition) {
		t.Fatalf("timed out after %v: %s", l.timeout, what)
	}
}

// Succeeds repeats an attempt until it succeeds, and ends the test with the last error if it does not succeed in time.
func (l Limit) Succeeds(t testing.TB, attempt func() error) {
	t.Helper()
	if err := l.Retry(context.Background(), attempt); err != nil {
		t.Fatal(err)
	}
}

// Retry repeats an attempt until it succeeds, returns a Final error, the time is over or ctx ends. The result wraps the error of the
// latest attempt that ctx did not interrupt.
func (l Limit) Retry(ctx context.Context, attempt func() error) error {
	var last error
	for deadline := time.Now().Add(l.timeout); ; {
		err := attempt()
		if f, ok := errors.AsType[final](err); ok {
			return f.error
		}
		if err == nil {
			return nil
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("timed out after %v: %w", l.timeout, last)
		}
		if err := Sleep(ctx, l.interval); err != nil {
			return fmt.Errorf("%w: %w", err, last)
		}
	}
}

type final struct{ error }

// Final marks the result of an attempt, which may be nil, as a reason to make no further attempt.
func Final(err error) error { return final{err} }

// Sleep waits for a duration or until ctx ends, and returns the error of ctx.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}
