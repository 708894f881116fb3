package top

import (
	"context"
	"iter"
	"time"

	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
)

const sampleTimeout = 10 * time.Second

// Take returns a sample of a broker, with the queues of one virtual host or, if vhost is empty, of all.
func Take(ctx context.Context, c *admin.Client, vhost string) (s Sample, err error) {
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	if s.Queues, err = c.Queues(ctx, vhost); err != nil {
		return s, err
	}
	s.At = time.Now()
	if s.Connections, err = c.Connections(ctx); err != nil {
		return s, err
	}
	if m, err := c.Members(ctx); err == nil { // a single node has none
		s.Members, s.Node, s.Listed = m.Members, m.Node, []string{m.Node}
	}
	s.State, err = c.SafeToStop(ctx)
	return s, err
}

// Pictures yields a picture for each sample but the first, which has no rates. It ends after an error, or without one
// when ctx ends.
func (v View) Pictures(ctx context.Context, interval time.Duration, look func(context.Context) (Sample, error)) iter.Seq2[Picture, error] {
	return func(yield func(Picture, error) bool) {
		var before Sample
		for first := true; ; first = false {
			now, err := look(ctx)
			switch {
			case ctx.Err() != nil:
				return
			case err != nil:
				yield(Picture{}, err)
				return
			case !first && !yield(v.Between(before, now), nil):
				return
			}
			before = now
			select {
			case <-ctx.Done():
				return
			case <-time.After(interval):
			}
		}
	}
}
