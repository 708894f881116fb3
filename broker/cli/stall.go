package cli

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/turnstone-mq/turnstone/internal/crash"
)

// stallTimeout is how long one step of a backup or a restore may take, such as a read. The whole transfer has no limit.
const stallTimeout = time.Minute

// unlessStalled returns the result of a step, or an error when ctx ends or the step stalls. Pipes and files cannot be interrupted,
// so the step may then still run: the command must end.
func unlessStalled[T any](ctx context.Context, what string, step func() (T, error)) (none T, _ error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	crash.Go(func() { // ends with the step, or with the process
		value, err := step()
		done <- result{value, err}
	})
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		return none, ctx.Err()
	case <-time.After(stallTimeout):
		return none, fmt.Errorf("%s has made no progress for %v", what, stallTimeout)
	}
}

// A watchedReader fails when a read stalls or its context ends.
type watchedReader struct {
	ctx    context.Context
	what   string
	from   io.Reader
	buffer [256 << 10]byte // a read that was given up may still write to it
	unread []byte
	err    error // follows unread
}

func watchReader(ctx context.Context, what string, from io.Reader) io.Reader {
	return &watchedReader{ctx: ctx, what: what, from: from}
}

func (r *watchedReader) Read(b []byte) (int, error) {
	if len(r.unread) == 0 && r.err == nil {
		var n int
		n, r.err = unlessStalled(r.ctx, r.what, func() (int, error) { return r.from.Read(r.buffer[:]) })
		r.unread = r.buffer[:n]
	}
	if len(r.unread) == 0 {
		return 0, r.err
	}
	n := copy(b, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

// A watchedWriter fails when a write stalls or its context ends.
type watchedWriter struct {
	ctx context.Context
	to  io.Writer
}

func (w watchedWriter) Write(b []byte) (int, error) {
	return unlessStalled(w.ctx, "the destination", func() (int, error) { return w.to.Write(b) })
}
