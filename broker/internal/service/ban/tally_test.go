package ban

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestTally(t *testing.T) {
	var counts tally
	c, now := config.Flapping{MaxDisconnects: 2}, time.Now()
	var bans []int
	for _, second := range []int{0, 59, 60, 61, 62, 63} {
		if counts.add(object.BanTarget{ClientID: "a"}, c, now.Add(time.Duration(second)*time.Second)) {
			bans = append(bans, second)
		}
	}
	if !slices.Equal(bans, []int{62}) {
		t.Errorf("banned at the seconds %v", bans)
	}
	for i := range maxCounted + 100 {
		if counts.add(object.BanTarget{ClientID: "a", User: strconv.Itoa(i)}, c, now) || len(counts.counts) > maxCounted {
			t.Fatalf("user %d is banned, or %d clients are counted", i, len(counts.counts))
		}
	}
}

// TestTallyAgainstAList compares a tally with the list of the disconnects in the current window.
func TestTallyAgainstAList(t *testing.T) {
	const seed = 1
	random, c, now := rand.New(rand.NewPCG(seed, 0)), config.Flapping{MaxDisconnects: 3}, time.Now()
	var counts tally
	var list []object.BanTarget
	var began time.Time
	for step := range 5000 {
		client := object.BanTarget{ClientID: strconv.Itoa(random.IntN(3)), User: strconv.Itoa(random.IntN(2))}
		others := slices.DeleteFunc(slices.Clone(list), func(b object.BanTarget) bool { return b == client })
		if now = now.Add(time.Duration(random.IntN(3)) * time.Second); random.IntN(8) == 0 {
			counts.forget(client)
			list = others
			continue
		}
		if now.Sub(began) >= c.Window() {
			began, list, others = now, nil, nil
		}
		if earlier := len(list) - len(others); counts.add(client, c, now) != (earlier == c.MaxDisconnects) {
			t.Fatalf("seed %d, step %d: wrong answer for %v after %d disconnects", seed, step, client, earlier)
		}
		list = append(list, client)
	}
}
