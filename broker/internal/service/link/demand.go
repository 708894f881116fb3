package link

import (
	"context"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
)

// A wish is what a target's consumers want of a flow.
type wish uint8

const (
	// move: send messages.
	move wish = iota
	// hold: send none for a moment, and stay a consumer of the source.
	hold
	// release: leave the messages to the source's other consumers.
	release
)

// A demand decides when a flow moves messages. The flow's goroutine calls it.
type demand interface {
	// ask returns the wish in force. The flow opens its source only after a move.
	ask(context.Context) (wish, error)
	// released reports that the flow has no open source.
	released()
}

// federatedDemand moves messages to a queue while it has consumers, and no faster than they take them.
type federatedDemand struct {
	queue      end.Queue
	limit      int
	isConsumed func(context.Context) bool

	consumed  bool
	consumers int // when isConsumed was asked
	askedAt   time.Time
}

func (d *federatedDemand) ask(ctx context.Context) (wish, error) {
	const maxAge = 2 * time.Second // of an answer of the other nodes
	counts, err := d.queue.Count(ctx)
	if err != nil {
		return release, err
	}
	if counts.Consumers != d.consumers || time.Since(d.askedAt) >= maxAge {
		d.consumed, d.consumers, d.askedAt = counts.Consumers > 0 && d.isConsumed(ctx), counts.Consumers, time.Now()
	}
	switch {
	case !d.consumed:
		return release, nil
	case counts.Ready >= d.limit:
		return hold, nil
	}
	return move, nil
}

func (d *federatedDemand) released() {}

// A seesaw lets the two flows between two queues take turns. Only one of them is a consumer at a time, and the other does not count
// consumers meanwhile, so no flow takes the link itself for a consumer.
type seesaw struct {
	mu      sync.Mutex // guards the rest
	turn    *side      // may have an open source; nil for neither
	forward side
	reverse side
}

// A side is the demand of one flow of a seesaw.
type side struct {
	*seesaw
	to end.Queue
}

// followConsumers gives the flows of a link of mode object.LinkFollowConsumers their demands.
func followConsumers(forward, reverse *flow) {
	s := new(seesaw)
	s.forward, s.reverse = side{s, forward.to.(end.Queue)}, side{s, reverse.to.(end.Queue)}
	forward.demand, reverse.demand = &s.forward, &s.reverse
}

// ask lets messages move forward while the target has consumers, and else in reverse while the source has some.
func (s *side) ask(ctx context.Context) (wish, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.turn != nil && s.turn != s {
		return release, nil
	}
	counts, err := s.to.Count(ctx)
	if err != nil || counts.Consumers == 0 {
		return release, err
	}
	if s == &s.reverse {
		own := 0
		if s.turn == s {
			own = 1
		}
		if counts, err = s.forward.to.Count(ctx); err != nil || counts.Consumers > own {
			return release, err
		}
	}
	s.turn = s
	return move, nil
}

func (s *side) released() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.turn == s {
		s.turn = nil
	}
}
