package mqtt

import (
	"testing"
	"time"
)

func TestRunLoad(t *testing.T) {
	const packets = 320
	for name, c := range map[string]struct {
		size   int
		replay time.Duration
		turns  int
	}{
		"small packets share a turn":        {size: 45, turns: 10},
		"larger packets fill it sooner":     {size: 500, turns: 80},
		"a large packet fills it":           {size: 2 << 10, turns: packets},
		"the largest packet does not wrap":  {size: 256 << 20, turns: packets},
		"a search for nothing is not added": {size: 45, replay: time.Microsecond, turns: 10},
		"a long replay fills it":            {size: 45, replay: time.Millisecond, turns: packets},
	} {
		var load runLoad
		turns := 0
		for range packets {
			load.add(c.replay)
			load.addPacket(c.size)
			if load.takeTurn() {
				turns++
			}
		}
		if turns != c.turns {
			t.Errorf("%s: %d packets take %d turns, want %d", name, packets, turns, c.turns)
		}
	}
}
