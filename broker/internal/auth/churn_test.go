package auth

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

// Sources fail at a steady rate, so that a steady number of them is recent. The throttle has those, stays within its bound,
// and reads all its entries seldom.
func TestThrottleChurn(t *testing.T) {
	run := func(recent, failures int) {
		th, now, interval := newThrottle(), time.Unix(0, 0), time.Minute/time.Duration(recent)+1
		sweeps := 0
		for i := range failures {
			if now = now.Add(interval); len(th.failures) == maxSources {
				sweeps++
			}
			th.entryLocked(Source{User: uint64(i)}, now).count++
			if len(th.failures) > maxSources || sweeps > 1+max(i-maxSources, 0)/(maxSources/16) {
				t.Fatalf("%d recent sources: %d entries and %d sweeps after %d failures", recent, len(th.failures), sweeps, i)
			}
			if i < recent || recent > maxSources/2 { // the throttle may forget all of so many
				continue
			}
			oldest, outdated := th.recentLocked(Source{User: uint64(i - recent + 1)}, now), th.recentLocked(Source{User: uint64(i - recent)}, now)
			if oldest.count != 1 || outdated.count != 0 {
				t.Fatalf("%d recent sources: after %d failures the oldest counts %d, and the one before %d", recent, i, oldest.count, outdated.count)
			}
		}
	}
	for recent := 1; recent <= 100; recent++ {
		run(recent, 300)
	}
	run(1000, maxSources+2000)
	run(maxSources-1000, maxSources+5000)
}

// Clients come and go. Each gets the answer for its own id, and the expressions that are kept stay within their bound.
func TestClientExpressionsChurn(t *testing.T) {
	random := seed.Rand(t)
	e := newKeyExpression("^"+clientPlaceholder+"$", "user", "/")
	for i := range 4 * maxClientExpressions {
		window := 1 + i%100
		id, key := strconv.Itoa(i/2+random.IntN(window)), strconv.Itoa(i/2+random.IntN(window))
		if !e.allows(id, id) || e.allows(key, id) != (key == id) || len(e.byClient) > maxClientExpressions {
			t.Fatalf("client %s gets a wrong answer for %s, or %d expressions are kept", id, key, len(e.byClient))
		}
	}
}

func TestExpressionsWithClientIDsAreBounded(t *testing.T) {
	long := strings.Repeat("c", maxPlacedClientID-1)
	if huge := newKeyExpression("^(?:{client_id}){1,1000}$", "u", "/"); huge.allows(long, long) || !huge.allows("c", "c") {
		t.Error("only the id that makes the program too large must match nothing")
	}
	e := newKeyExpression("^(?:{client_id}){1,10}$", "u", "/")
	for c := 'a'; c < 'i'; c++ {
		if id := long + string(c); !e.allows(id, id) || e.size > maxClientBytes {
			t.Fatalf("a client is refused, or %d expressions with %d bytes are kept", len(e.byClient), e.size)
		}
	}
}
