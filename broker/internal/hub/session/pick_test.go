package session

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/config"
)

func TestTurnsContinueAcrossBatchesAndPublishers(t *testing.T) {
	host := &Registry{o: Options{Config: func() *config.Config { return new(config.Config) }}}
	groups, pickers := []*Group{{host: host}, {host: host}}, make([]Picker, 2)
	last := make(map[*Group]uint32)
	for i, batch := range [][]int{{0}, {0, 0, 0}, {0, 1, 0, 1}, {1, 1, 0, 0}, {1}, {0}} {
		p := &pickers[i%len(pickers)]
		for _, number := range batch {
			g := groups[number]
			p.read(g)
			if last[g]++; p.nextTurn() != last[g] {
				t.Fatalf("batch %d has turn %d of group %d instead of %d", i, p.turn, number, last[g])
			}
		}
		p.Done()
	}
}
