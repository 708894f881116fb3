package end

import (
	"errors"
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

func TestOutcomesAgreeWithAMap(t *testing.T) {
	random := seed.Rand(t)
	o, known := NewOutcomes(NewSignal()), make(map[uint64]error)
	var sent, taken uint64
	for range 10_000 {
		switch random.IntN(4) {
		case 0:
			n := random.IntN(4)
			o.Expect(n)
			sent += uint64(n)
		case 1:
			var want []error
			for answer, ok := known[taken+1]; ok; answer, ok = known[taken+1] {
				want = append(want, answer)
				taken++
			}
			if got, err := o.Take(nil); err != nil || !slices.Equal(got, want) {
				t.Fatalf("up to message %d: got %v and %v, want %v", taken, got, err, want)
			}
		default: // also for messages that are taken, answered or not yet sent
			from, answer := max(taken, 2)-2+random.Uint64N(10), []error{nil, errors.New("refused")}[random.IntN(2)]
			to := from + random.Uint64N(4)
			o.AnswerRange(from, to, answer)
			for n := from; n <= min(to, sent); n++ {
				if _, ok := known[n]; !ok {
					known[n] = answer
				}
			}
		}
	}
	if taken < 1000 {
		t.Errorf("only %d answers were taken", taken)
	}
}
