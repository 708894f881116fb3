package httpapi

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

func isUpgrade(r *http.Request) bool { return strings.EqualFold(r.Header.Get("Upgrade"), "websocket") }

// subscribe streams a live view: as messages of a WebSocket if the request asks for one, and otherwise as lines.
func (s *Server) subscribe(w http.ResponseWriter, r *http.Request) error {
	if err := checkOrigin(r, http.MethodPost); err != nil { // a browser lets any page read a WebSocket
		return err
	}
	p := parametersOf(r)
	truncate := p.number("truncate")
	if p.err != nil {
		return p.err
	}
	view, err := s.Management.Subscribe(r.Context(), callerOf(r), p.Get("vhost"), p.Get("filter"), truncate)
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
	w.Header().Set("Content-Type", "application/x-ndjson")
	w.Header().Set("Cache-Control", "no-store")
	if r.Method == http.MethodHead {
		return
	}
	out := json.NewEncoder(w)
	s.relay(r.Context(), view, func(e client.LiveEvent) error {
		deadline(w, lineTimeout)
		if err := out.Encode(e); err != nil {
			return err
		}
		return http.NewResponseController(w).Flush()
	})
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
