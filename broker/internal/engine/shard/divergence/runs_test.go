package divergence

import (
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

// Merged runs have the IDs that were in any of them, in as few runs as possible.
func TestRunsAgainstSlice(t *testing.T) {
	random := seed.Rand(t)
	for size := 1; size <= 100; size++ {
		var runs Runs
		model := make([]bool, 10*size+20)
		for range size {
			first := random.IntN(10 * size)
			last := first + random.IntN(10)
			runs = append(runs, record.Run{First: uint64(first), Last: uint64(last)})
			for id := first; id <= last; id++ {
				model[id] = true
			}
		}
		runs = runs.merged()
		for i := 1; i < len(runs); i++ {
			if runs[i].First <= runs[i-1].Last+1 {
				t.Fatalf("%v and %v touch", runs[i-1], runs[i])
			}
		}
		for first := range len(model) - 5 {
			last := first + random.IntN(5)
			if got := runs.Overlap(uint64(first), uint64(last)); got != slices.Contains(model[first:last+1], true) {
				t.Fatalf("%v overlap %d to %d: %t", runs, first, last, got)
			}
		}
	}
}
