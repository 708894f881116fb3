// Package seed gives random tests their seed. It is 1 unless the variable TEST_SEED has another number, so that a commit
// passes or fails the same way every time. "make test-long" sets a new one for each run.
package seed

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"
)

// Variable is the name of the environment variable that has the seed.
const Variable = "TEST_SEED"

// First returns the seed of this run. A test that needs several seeds counts up from it.
func First() uint64 {
	text := os.Getenv(Variable)
	if text == "" {
		return 1
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		panic(fmt.Sprintf("%s is %q: set it to a whole number, or leave it empty", Variable, text))
	}
	return n
}

// Logged returns the seed of this run, and logs how to repeat it.
func Logged(t testing.TB) uint64 {
	t.Helper()
	n := First()
	t.Logf("%s=%d", Variable, n)
	return n
}

// Rounds returns how many rounds a random test does: all of them, or with -short a fifth.
func Rounds[N ~int | ~uint64](all N) N {
	if testing.Short() {
		return (all + 4) / 5
	}
	return all
}

// Rand returns a generator with the seed of this run, and logs how to repeat it.
func Rand(t testing.TB) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(Logged(t), 0))
}

// Shared returns a generator with the seed of this run that is safe for concurrent use.
func Shared() *rand.Rand { return rand.New(&lockedSource{source: rand.NewPCG(First(), 0)}) }

type lockedSource struct {
	mu     sync.Mutex
	source rand.Source
}

func (s *lockedSource) Uint64() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.source.Uint64()
}
