package digests

import (
	"path"
	"sync"
	"sync/atomic"
	"testing"
)

// An exception changes the checks for one test and its subtests.
type exception struct {
	noReplicas bool
	found      *atomic.Bool // takes differences in place of the test
}

// exceptions has an exception by the name of its test.
var exceptions sync.Map

func except(t testing.TB, e exception) {
	exceptions.Store(t.Name(), e)
	t.Cleanup(func() { exceptions.Delete(t.Name()) })
}

func exceptionOf(t testing.TB) exception {
	for name := t.Name(); name != "." && name != "/"; name = path.Dir(name) {
		if e, ok := exceptions.Load(name); ok {
			return e.(exception)
		}
	}
	_, measures := t.(*testing.B)
	return exception{noReplicas: measures}
}

// WithoutReplicas switches the detached replicas off for the brokers that a test opens afterwards. It is for tests that
// measure memory or allocations, to which the replicas would add. Benchmarks never have them.
func WithoutReplicas(t testing.TB) { except(t, exception{noReplicas: true}) }

// ExpectDifference keeps differences from failing a test that has broken the broker on purpose. Found reports whether there was one.
func ExpectDifference(t testing.TB) (found func() bool) {
	e := exception{found: new(atomic.Bool)}
	except(t, e)
	return e.found.Load
}
