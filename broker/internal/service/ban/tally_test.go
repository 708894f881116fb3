package ban

import (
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
