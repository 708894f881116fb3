package auth

import (
	"math/rand/v2"
	"testing"
	"time"
)

// TestAnswerCacheAgainstModel checks that the cache has only the last answer of a key, never an outdated or a dropped one, and all
// recent ones, within its memory.
func TestAnswerCacheAgainstModel(t *testing.T) {
	const room, keys = 20, 40
	type entry struct {
		outdated time.Time
		step     int
	}
	var l lookups
	c, random, now, model := &l.admitted, rand.New(rand.NewPCG(1, 2)), time.Now(), make(map[Proof]entry)
	for step := range 5000 {
		switch now = now.Add(time.Duration(random.IntN(100)) * time.Millisecond); random.IntN(200) {
		case 0:
			l.forget()
			for key := range model {
				model[key] = entry{}
			}
		case 1:
			now = now.Add(time.Duration(random.IntN(5)) * time.Second)
		}
		key, outdated := Proof{byte(random.IntN(keys))}, now.Add(time.Duration(1+random.IntN(3000))*time.Millisecond)
		c.put(key, answer{outdated: outdated}, now, room*answerBytes)
		model[key] = entry{outdated, step}
		if n := len(c.newer.answers) + len(c.older.answers); n > room {
			t.Fatalf("step %d: the cache has %d answers", step, n)
		}
		for key, want := range model {
			got, ok := c.get(key, now)
			valid := now.Before(want.outdated)
			if ok && (!valid || !got.outdated.Equal(want.outdated)) || !ok && valid && step-want.step < room/2 {
				t.Fatalf("step %d: the answer of step %d is found: %t, and valid: %t", step, want.step, ok, valid)
			}
		}
	}
}
