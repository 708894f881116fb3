package metarpc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A call beyond these limits of one caller is dropped, and comes again.
const (
	maxWorking = 2 * maxCalls // it may have given up some
	maxKept    = 1 << 16
)

// server makes the calls that this node gets while it leads, each in a goroutine of its own: the store puts those that wait into
// one entry.
type server struct {
	metadata *metadata.Store
	send     func(member uint64, data []byte)
	working  crash.Group

	mu      sync.Mutex
	term    uint64             // guarded by mu
	callers map[uint64]*caller // guarded by mu; those of term, by member
	closed  bool               // guarded by mu
}

// caller is the newest process of a member. The mutex of the server guards it.
type caller struct {
	process   replication.Process
	oldest    uint64            // calls before this one are forgotten, and never made
	responses map[uint64][]byte // by call; nil while it is being made, and if its outcome is unknown
	working   int
}

func (s *server) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.working.Wait()
}

func (s *server) receive(from replication.Process, h header, body []byte) {
	if kept := s.admit(from, h, body); kept != nil {
		s.send(from.Member, kept)
	}
}

// admit begins a new call, and returns the response to one that was made already.
func (s *server) admit(from replication.Process, h header, body []byte) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || h.term == 0 || h.term != s.metadata.Term() {
		return nil
	}
	c := s.callerLocked(from, h)
	kept, known := c.responses[h.number]
	if known || h.number < c.oldest || c.working >= maxWorking || len(c.responses) >= maxKept {
		return kept
	}
	c.responses[h.number] = nil
	c.working++
	s.working.Go(func() { s.serve(c, h, body) }) // ends with the change, or when the store stops
	return nil
}

func (s *server) callerLocked(from replication.Process, h header) *caller {
	if s.term != h.term {
		s.term = h.term
		clear(s.callers)
	}
	c := s.callers[from.Member]
	if c == nil || c.process != from {
		c = &caller{process: from, responses: make(map[uint64][]byte)}
		s.callers[from.Member] = c
	}
	if h.oldest > c.oldest {
		c.oldest = h.oldest
		maps.DeleteFunc(c.responses, func(number uint64, _ []byte) bool { return number < c.oldest })
	}
	return c
}

func (s *server) serve(c *caller, h header, body []byte) {
	var data []byte
	if r, known := s.respond(c.process, h, body); known {
		encoded, err := json.Marshal(r)
		if err != nil {
			panic(fmt.Sprintf("response %+v is not plain data: %v", r, err))
		}
		data = header{kind: kindResponse, number: h.number, process: c.process.ID}.encode(encoded)
	}
	s.mu.Lock()
	if c.working--; h.number >= c.oldest {
		c.responses[h.number] = data
	}
	s.mu.Unlock()
	if data != nil {
		s.send(c.process.Member, data)
	}
}

// respond makes a call. A leader that is deposed or stops has no response: the caller learns the outcome from the log.
func (s *server) respond(from replication.Process, h header, body []byte) (r response, known bool) {
	ctx, cancel := context.WithTimeout(context.Background(), h.within)
	defer cancel()
	var q request
	err := json.Unmarshal(body, &q)
	switch {
	case err != nil:
		err = errMalformed
	case q.Apply != nil:
		c := metadata.Caller{Process: visibility.Process(from), Call: h.number, Term: h.term, Lease: h.lease, Dropped: h.dropped}
		r.Results, err = s.metadata.ApplyFor(ctx, c, *q.Apply)
	default:
		err = s.metadata.WantMembers(ctx, h.term, q.Members)
	}
	r.Revision = s.metadata.Revision()
	switch {
	case err == nil:
	case metadata.IsDeposed(err) || errors.Is(err, errcode.ErrClosed) || errors.Is(err, context.DeadlineExceeded):
		return r, false
	case errors.Is(err, metadata.ErrOutdated):
		r.Outdated = true
	default:
		r.Code, r.Error = errcode.CodeOf(err), err.Error()
	}
	return r, true
}
