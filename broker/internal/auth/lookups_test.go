package auth

import (
	"math/rand/v2"
	"testing"
	"time"
)

// TestAnswerCacheAgainstModel checks that the cache has only the last answer of a key, never an outdated one, and all recent ones.
func TestAnswerCacheAgainstModel(t *testing.T) {
	const room, keys = 20, 40
	type entry struct {
		outdated time.Time
		step     int
	}
	var c answerCache
	random, now, model := rand.New(rand.NewPCG(1, 2)), time.Now(), make(map[Proof]entry)
	for step := range 5000 {
		now = now.Add(time.Duration(random.IntN(100)) * time.Millisecond)
		key, outdated := Proof{byte(random.IntN(keys))}, now.Add(time.Duration(1+random.IntN(3000))*time.Millisecond)
		c.put(key, answer{outdated: outdated}, now, room*answerBytes)
		model[key] = entry{outdated, step}
		for key, want := range model {
			got, ok := c.get(key, now)
			valid := now.Before(want.outdated)
			if ok && (!valid || !got.outdated.Equal(want.outdated)) || !ok && valid && step-want.step < room/2 {
				t.Fatalf("step %d: the answer of step %d is found: %t, and valid: %t", step, want.step, ok, valid)
			}
		}
	}
}
