package soak

import (
	"context"
	"math/rand/v2"

	"github.com/turnstone-mq/turnstone/test/kit/series"
)

// A recorder is the client of package series.
type recorder struct {
	history
	rng *rand.Rand
}

func newRecorder(s *soak) *recorder {
	s.series = series.NewLedger(func(text string) { s.faults.add(nil, "series: %s", text) })
	return &recorder{history: history{name: "series", soak: s}, rng: s.random()}
}

func (r *recorder) live(l *life, stop <-chan struct{}) {
	ctx, ledger := context.Background(), r.soak.series // the calls end with the process
	r.life = l.number
	err := ledger.Inspect(ctx, l.admin)
	if err == nil {
		err = ledger.Run(ctx, l.admin, r.rng, stop)
	}
	r.left(l, err)
}

// count adds nothing, since points are no messages.
func (*recorder) count(*account) {}
