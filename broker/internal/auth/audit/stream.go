package audit

import (
	"bytes"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

const (
	// maxWaitingBytes is how much of a category waits for its output. Further records are lost.
	maxWaitingBytes = 8 << 20
	// chunkBytes is the size up to which a pipe keeps the writes of several goroutines apart.
	chunkBytes = 4096
	// retryInterval is how often a failed output is tried again, and losses are stated.
	retryInterval = time.Second
)

// An output takes the lines of a stream. After a short write it gets the rest.
type output interface {
	io.Writer
	// Flush follows a series of writes.
	Flush() error
	Close() error
}

// borrowed is the output of a writer that belongs to the caller.
type borrowed struct{ io.Writer }

func (borrowed) Flush() error { return nil }
func (borrowed) Close() error { return nil }

// A stream carries the records of one category to their output.
type stream struct {
	category, node string
	isOverflow     bool // it is the second stream of its category, and records neither its start nor its end
	logger         *slog.Logger
	wake           chan struct{} // has room for one: there are records
	ended          chan struct{} // closed when run returns

	// Owned by run.
	out     output
	stated  uint64 // losses that a record has stated
	failing bool

	mu      sync.Mutex // guards the fields below
	waiting []byte     // only run removes bytes, from the front
	total   Counts
}

func newStream(category string, o Options) *stream {
	return &stream{
		category: category, node: o.Node, logger: o.Logger.With("category", category), out: borrowed{o.Stdout},
		wake: make(chan struct{}, 1), ended: make(chan struct{}),
	}
}

// add appends a record, or counts it as lost, and returns its size. A nil stream does nothing.
func (s *stream) add(by Actor, event string, details ...any) (bytes int) {
	if s == nil {
		return 0
	}
	line := s.encode(by, event, details...)
	if !s.offer(line) {
		s.lose()
	}
	return len(line)
}

func (s *stream) offer(line []byte) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.waiting)+len(line) > maxWaitingBytes {
		return false
	}
	s.waiting = append(s.waiting, line...)
	syncs.Offer(s.wake, struct{}{})
	return true
}

func (s *stream) lose() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total.Lost++
}

func (s *stream) counts() Counts {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.total
	c.Category, c.WaitingBytes = s.category, len(s.waiting)
	return c
}

// run writes until stop is closed.
func (s *stream) run(stop <-chan struct{}) {
	defer close(s.ended)
	tick := time.NewTicker(retryInterval)
	defer tick.Stop()
	for !syncs.Closed(stop) {
		select {
		case <-s.wake:
			if !s.failing {
				s.flush()
			}
		case <-tick.C:
			s.flush()
			s.stateLosses()
		case <-stop:
		}
	}
	s.flush()
	s.stateLosses()
	if !s.isOverflow {
		s.add(Actor{}, "log closed")
	}
	s.flush()
	if err := s.out.Close(); err != nil {
		s.logger.Error("cannot close the audit log", "error", err)
	}
}

// stateLosses adds a record about the losses since the last such record. It needs no room: it follows a flush that has succeeded.
func (s *stream) stateLosses() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if lost := s.total.Lost - s.stated; lost > 0 && !s.failing {
		s.waiting, s.stated = append(s.waiting, s.encode(Actor{}, "records lost", "count", lost)...), s.total.Lost
		syncs.Offer(s.wake, struct{}{})
	}
}

// flush writes the records that wait now. After an error the rest goes on waiting.
func (s *stream) flush() {
	s.mu.Lock()
	batch := s.waiting
	s.mu.Unlock()
	if len(batch) == 0 {
		return
	}
	err := s.write(batch)
	switch {
	case err != nil && !s.failing:
		s.logger.Error("cannot write the audit log; records wait in memory, and are lost when that is full", "error", err)
	case err == nil && s.failing:
		s.logger.Info("the audit log is written again")
	}
	if s.failing = err != nil; s.failing {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.total.Failures++
	}
}

func (s *stream) write(batch []byte) error {
	for len(batch) > 0 {
		end := bytes.LastIndexByte(batch[:min(len(batch), chunkBytes)], '\n')
		if end < 0 {
			end = bytes.IndexByte(batch, '\n')
		}
		n, err := s.out.Write(batch[:end+1])
		if s.remove(n); err != nil {
			return err
		}
		batch = batch[n:]
	}
	return s.out.Flush()
}

// remove drops the first bytes, which are written.
func (s *stream) remove(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total.Written += uint64(bytes.Count(s.waiting[:n], []byte{'\n'}))
	if s.waiting = s.waiting[n:]; len(s.waiting) == 0 {
		s.waiting = nil
	}
}
