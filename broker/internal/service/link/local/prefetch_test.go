package local

import (
	"testing"
	"time"
)

func TestAPrefetchFollowsTheRate(t *testing.T) {
	p, now := newPrefetch(4000), time.Now()
	settle := func(rounds int, each time.Duration, most int) int {
		for range rounds {
			now = now.Add(each)
			p.settled(min(p.limit, most), now)
		}
		return p.limit
	}
	if fast := settle(10, time.Millisecond, 4000); fast != 4000 {
		t.Errorf("a fast target gets %d", fast)
	}
	if slow := settle(10, time.Second, 100); slow != 200 {
		t.Errorf("a target that takes 100 a second gets %d", slow)
	}
	if idle := settle(1, time.Minute, 1); idle != minPrefetch {
		t.Errorf("a target with a message a minute gets %d", idle)
	}
}
