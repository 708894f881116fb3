package link

import (
	"context"
	"fmt"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/webhook"
	"github.com/turnstone-mq/turnstone/broker/object"
)

const (
	// standbyInterval is how long another broker has for a message before a standby discards its copy.
	standbyInterval = time.Second
	// standbyTimeout bounds one trim.
	standbyTimeout = 30 * time.Second
)

// A standby keeps the queue of a paused flow short while another broker moves the same messages; see object.LinkSpec.StandbyFor. It discards
// only messages that were counted before the other broker was last seen at work, so none is lost when that broker stops.
type standby struct {
	isServed func(context.Context) (bool, error)
	counted  int // messages at the head of the queue
	due      time.Time
}

// trim discards the messages of the last count if the other broker still works, and counts again.
func (s *standby) trim(ctx context.Context, f *flow) error {
	if time.Now().Before(s.due) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, standbyTimeout)
	defer cancel()
	counted := s.counted
	s.counted = 0
	if counted > 0 {
		isServed, err := s.isServed(ctx)
		if isServed {
			err = discard(ctx, f, counted)
		}
		if err != nil {
			return err
		}
	}
	counts, err := f.from.(end.Queue).Count(ctx)
	s.counted, s.due = counts.Ready, time.Now().Add(standbyInterval)
	return err
}

// discard removes the first messages of a flow's source.
func discard(ctx context.Context, f *flow, messages int) error {
	err := f.consume(ctx, f.from, min(messages, f.spec.InFlight()), func(source end.Source, inbox *end.Inbox, deliveries []end.Delivery) (bool, error) {
		for _, d := range deliveries[:min(len(deliveries), messages)] {
			if err := source.Settle(ctx, []uint64{d.Tag}, end.Accept); err != nil {
				return false, err
			}
			inbox.Release(1, d.Size())
			messages--
		}
		return messages == 0, nil
	})
	if err == nil && messages > 0 {
		return fmt.Errorf("cannot discard %d messages that the other broker has moved: %w", messages, ctx.Err())
	}
	return err
}

// isServedElsewhere reports whether the broker for which the link stands by does its work.
func (r *run) isServedElsewhere(ctx context.Context) (bool, error) {
	o, err := r.endOptions(&r.spec.StandbyFor, object.LinkForward)
	if err != nil {
		return false, err
	}
	return webhook.Exists(ctx, o)
}
