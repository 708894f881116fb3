package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/internal/crash"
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
	lines := newStream(w)
	lines.write(client.Event{Revision: since})
	for lines.flush() == nil && ctx.Err() == nil {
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
			lines.write(eventOf(c))
			since = c.Revision
		}
		if len(changes) == 0 && ctx.Err() == nil {
			lines.write(client.Event{Revision: since}) // a bookmark
		}
	}
	return nil
}

func eventOf(c catalog.Change) client.Event {
	o := cmp.Or(c.After, c.Before)
	if definitions.IsRecord(o.Key) {
		return client.Event{Revision: c.Revision} // a bookmark
	}
	return client.Event{Revision: c.Revision, Object: new(management.WithoutPasswords(*o)), Deleted: c.After == nil}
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
	if _, err = s.Hub.Catalog().Changes(done, since); errors.Is(err, hub.ErrCompacted) {
		return 0, failf(http.StatusGone, "changes after revision %d are not kept any more: list the objects and watch from there", since)
	}
	return since, err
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

func newStream(w http.ResponseWriter) *stream {
	w.Header().Set("Content-Type", ndjson)
	w.Header().Set("Cache-Control", "no-store")
	return &stream{w: w, out: json.NewEncoder(w)}
}

func (s *stream) write(event any) {
	if s.err == nil {
		deadline(s.w, lineTimeout)
		s.err = s.out.Encode(event)
	}
}

func (s *stream) flush() error {
	if s.err == nil {
		s.err = http.NewResponseController(s.w).Flush()
	}
	return s.err
}

func isUpgrade(r *http.Request) bool { return strings.EqualFold(r.Header.Get("Upgrade"), "websocket") }

// subscribe streams a live view: as messages of a WebSocket if the request asks for one, and otherwise as lines.
func (s *Server) subscribe(w http.ResponseWriter, r *http.Request) error {
	if err := checkOrigin(r, http.MethodPost); err != nil { // a browser lets any page read a WebSocket
		return err
	}
	in, err := requestOf(r)
	if err != nil {
		return err
	}
	view, err := s.Management.Subscribe(r.Context(), in.caller, in.VirtualHost, in.Filter, in.Truncate)
	if err != nil {
		return err
	}
	defer view.Close()
	if isUpgrade(r) {
		s.sendMessages(w, r, view)
	} else {
		s.sendLines(w, r, view)
	}
	return nil
}

func (s *Server) sendLines(w http.ResponseWriter, r *http.Request, view *management.LiveView) {
	if lines := newStream(w); r.Method != http.MethodHead {
		s.relay(r.Context(), view, func(e client.LiveEvent) error {
			lines.write(e)
			return lines.flush()
		})
	}
}

func (s *Server) sendMessages(w http.ResponseWriter, r *http.Request, view *management.LiveView) {
	ws, err := websocket.Accept(w, r, &websocket.AcceptOptions{InsecureSkipVerify: true}) // subscribe has checked the origin
	if err != nil {
		return // Accept has answered
	}
	defer ws.Close(websocket.StatusNormalClosure, "") //nolint:errcheck // the peer is gone
	ctx := ws.CloseRead(r.Context())
	s.relay(ctx, view, func(e client.LiveEvent) error {
		ctx, cancel := context.WithTimeout(ctx, lineTimeout)
		defer cancel()
		return wsjson.Write(ctx, ws, e)
	})
}

// relay sends the events of a view until the peer is gone. If the broker ends the view, the last event has the reason.
func (s *Server) relay(ctx context.Context, view *management.LiveView, send func(client.LiveEvent) error) {
	ctx, cancel := s.untilStop(ctx)
	defer cancel()
	for {
		e, err := view.Next(ctx)
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		if err != nil {
			e = client.LiveEvent{Time: time.Now().UTC(), Error: err.Error()}
		}
		if send(e) != nil || err != nil {
			return
		}
	}
}

// untilStop returns a context that also ends with Stop.
func (s *Server) untilStop(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	crash.Go(func() { // ends with the context
		select {
		case <-s.stopping:
			cancel(errcode.ErrClosed)
		case <-ctx.Done():
		}
	})
	return ctx, func() { cancel(nil) }
}
