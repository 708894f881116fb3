package httpapi

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
)

// lineTimeout is how long a watcher may take to read a line.
const lineTimeout = 30 * time.Second

// watch streams changes, a line of JSON each, and a line without an object at first and whenever nothing happens.
func (s *Server) watch(w http.ResponseWriter, r *http.Request) error {
	since, err := s.since(r)
	if err != nil {
		return err
	}
	select {
	case s.watches <- struct{}{}:
		defer func() { <-s.watches }()
	default:
		return failf(http.StatusServiceUnavailable, "%d watches are open, which is the maximum", maxWatches)
	}
	ctx, cancel := s.untilStop(r.Context())
	defer cancel()
	w.Header().Set("Content-Type", "application/x-ndjson")
	w.Header().Set("Cache-Control", "no-store")
	stream := &stream{w: w, out: json.NewEncoder(w)}
	stream.bookmark(since)
	for stream.err == nil && ctx.Err() == nil {
		changes, err := s.changes(ctx, since)
		if err != nil {
			return nil // too far behind, or the broker stops: the next request of the peer gets the error
		}
		if s.Hub.Node().AwaitLease(ctx) != nil {
			return nil // a bookmark would say that nothing has changed
		}
		if _, err := s.require(r, monitoring); err != nil {
			return nil // one of the changes took the user's tag, or password, away
		}
		for _, c := range changes {
			stream.change(c)
			since = c.Revision
		}
		if len(changes) == 0 && ctx.Err() == nil {
			stream.bookmark(since)
		}
		stream.flush()
	}
	return nil
}

// since reads the revision after which the watch begins, the present revision if the request has none. It refuses a revision at which
// the broker cannot begin.
func (s *Server) since(r *http.Request) (uint64, error) {
	if r.URL.Query().Get("since") == "" {
		return s.Hub.Catalog().Revision(), nil
	}
	since, err := s.awaitRevision(r, "since")
	if err != nil {
		return 0, err
	}
	done, cancel := context.WithCancel(r.Context())
	cancel() // Changes returns at once
	if _, err := s.Hub.Catalog().Changes(done, since); err != nil {
		if errors.Is(err, hub.ErrCompacted) {
			return 0, failf(http.StatusGone, "changes after revision %d are not kept any more: list the objects and watch from there", since)
		}
		return 0, err
	}
	return since, nil
}

// awaitRevision returns the revision in a parameter, zero if that is missing. It refuses a revision that the broker does not have. A
// member of a cluster may just be behind, and waits a moment.
func (s *Server) awaitRevision(r *http.Request, parameter string) (uint64, error) {
	raw := r.URL.Query().Get(parameter)
	if raw == "" {
		return 0, nil
	}
	revision, err := strconv.ParseUint(raw, 10, 64)
	if err != nil {
		return 0, failf(http.StatusBadRequest, "%s: %q is not a revision", parameter, raw)
	}
	has, err := s.Hub.Node().AwaitRevision(r.Context(), revision)
	if err == nil && !has {
		err = failf(http.StatusGone, "revision %d is newer than this broker's %d: its data was replaced; list the objects and watch from there", revision, s.Hub.Catalog().Revision())
	}
	return revision, err
}

// changes waits for changes until a bookmark is due.
func (s *Server) changes(ctx context.Context, since uint64) ([]catalog.Change, error) {
	ctx, cancel := context.WithTimeout(ctx, s.BookmarkEvery)
	defer cancel()
	return s.Hub.Catalog().Changes(ctx, since)
}

// stream writes lines; after an error it writes no more.
type stream struct {
	w   http.ResponseWriter
	out *json.Encoder
	err error
}

func (s *stream) write(e client.Event) {
	if s.err != nil {
		return
	}
	deadline(s.w, lineTimeout)
	s.err = s.out.Encode(e)
}

func (s *stream) change(c catalog.Change) {
	e := client.Event{Revision: c.Revision}
	o := c.After
	if o == nil {
		o, e.Deleted = c.Before, true
	}
	v := management.WithoutPasswords(*o)
	e.Object = &v
	s.write(e)
}

func (s *stream) bookmark(revision uint64) {
	s.write(client.Event{Revision: revision})
	s.flush()
}

func (s *stream) flush() {
	if s.err == nil {
		s.err = http.NewResponseController(s.w).Flush()
	}
}
