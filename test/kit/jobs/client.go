package jobs

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"
)

// A Client sends jobs, and works on the jobs of all clients of its ledger. One goroutine has it at a time.
type Client struct {
	Name   string // also begins the IDs of its messages
	ledger *Ledger
	random *rand.Rand
	outbox outbox
}

// NewClient returns a client that reports to the ledger.
func (l *Ledger) NewClient(name string, random *rand.Rand) *Client {
	return &Client{Name: name, ledger: l, random: random}
}

// A worker is one goroutine of a client, for one call of Run.
type worker struct {
	*connection
	client string
	ledger *Ledger
	random *rand.Rand
	stop   <-chan struct{}
}

// Run connects, and works until stop is closed. It returns the first error that is no refusal, and may then be called again, also for
// another node. Only settlements have a deadline: other requests end with the socket or with ctx.
func (c *Client) Run(ctx context.Context, b Broker, stop <-chan struct{}) (err error) {
	conn, err := connect(ctx, b)
	if err != nil {
		return err
	}
	defer func() { conn.close(err) }()
	var running sync.WaitGroup
	var failed sync.Once
	// The parts run side by side. In turns they would do next to nothing on a busy machine, where each answer takes long.
	for _, part := range []func(*worker) error{c.outbox.produce, (*worker).consume, (*worker).competeForSessions} {
		w := &worker{conn, c.Name, c.ledger, rand.New(rand.NewPCG(c.random.Uint64(), 0)), stop}
		running.Go(func() { // ends with stop or the socket
			if failure := part(w); failure != nil {
				failed.Do(func() { err = failure })
				conn.socket.Close() //nolint:errcheck // the broker may have closed it
			}
		})
	}
	running.Wait()
	return err
}

// loop takes random steps, with pauses, until the client is stopped.
func (w *worker) loop(maxPause time.Duration, steps ...func() error) error {
	for d := time.Duration(0); w.pause(d); d = w.upTo(maxPause) {
		if err := w.tolerate(pick(w, steps...)()); err != nil {
			return err
		}
	}
	return nil
}

// tolerate counts a refusal, and returns any other error.
func (w *worker) tolerate(err error) error {
	if name := refusal(err); name != "" {
		w.ledger.count(name)
		return nil
	}
	return err
}

// pause waits, and reports whether the client should go on. The end of the socket ends the pause, and fails the next request.
func (w *worker) pause(d time.Duration) bool {
	select {
	case <-w.stop:
		return false
	case <-w.ctx.Done():
	case <-time.After(d):
	}
	return true
}

func (w *worker) upTo(limit time.Duration) time.Duration {
	return time.Duration(w.random.Int64N(int64(limit)))
}

func pick[T any](w *worker, from ...T) T { return from[w.random.IntN(len(from))] }
