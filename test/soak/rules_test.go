package soak

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"

	ruleledger "github.com/turnstone-mq/turnstone/test/kit/rules"
)

// ruled is the client of package rules.
type ruled struct {
	history
	rng      *rand.Rand
	declared bool
}

func newRuled(s *soak) *ruled {
	s.rules = ruleledger.NewLedger("guest", func(text string) { s.faults.add(nil, "rules: %s", text) })
	return &ruled{history: history{name: "rules", soak: s}, rng: s.random()}
}

func (r *ruled) live(l *life, stop <-chan struct{}) {
	r.life = l.number
	r.left(l, r.work(l, stop))
}

func (r *ruled) work(l *life, stop <-chan struct{}) (err error) {
	ctx, ledger := context.Background(), r.soak.rules // the calls end with the process
	if !r.declared {
		if err := ledger.Declare(ctx, l.admin); err != nil {
			return err
		}
		r.declared = true
	}
	conn, err := l.amqp091(r.rng)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, conn.Close()) }()
	ch, err := conn.Channel()
	if err == nil {
		err = ledger.Run(ctx, ch, l.admin, r.rng, stop)
	}
	if err != nil {
		return err
	}
	return ledger.Drain(ctx, ch)
}

// count gives no bounds, since the rules may repeat messages.
func (r *ruled) count(a *account) {
	for _, name := range ruleledger.Queues {
		a.queues[name] = tally{0, math.MaxInt32}
	}
}
