package repeats

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

type output struct {
	mu   sync.Mutex
	text strings.Builder
}

func (o *output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(b)
}

func (o *output) count(text string) int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return strings.Count(o.text.String(), text)
}

func withLog(t *testing.T, test func(*slog.Logger, *Handler, *output)) {
	synctest.Test(t, func(*testing.T) {
		out := new(output)
		h := New(slog.NewTextHandler(out, nil))
		defer h.Flush()
		test(slog.New(h), h, out)
	})
}

func TestRepeatedRefusalIsOneLineWithACount(t *testing.T) {
	withLog(t, func(log *slog.Logger, _ *Handler, out *output) {
		for minute := 1; minute <= 2; minute++ {
			for port := range 1000 {
				log.Warn("login refused", "peer", fmt.Sprint("192.0.2.1:", port), "user", "ann", "error", "wrong password")
			}
			time.Sleep(interval)
			synctest.Wait()
		}
		if out.count("\n") != 3 || out.count("repeated=999\n") != 1 || out.count("repeated=1000\n") != 1 {
			t.Error(out.text.String())
		}
		for range 2 {
			log.Warn("disk is full", "error", "no space")
			log.With("vhost", "/", "link", "a").Warn("link fails", "error", "refused")
			log.With("vhost", "/", "link", "b").Warn("link fails", "error", "refused")
		}
		if out.count("disk is full") != 2 || out.count("link fails") != 2 {
			t.Error(out.text.String())
		}
	})
}

func TestOneClientHidesNoOther(t *testing.T) {
	const peer = "192.0.2.1:1"
	for name, flood := range map[string]func(n int) []any{
		"topics":     func(n int) []any { return []any{"user", "ann", "client", "c", "error", n} },
		"client ids": func(n int) []any { return []any{"user", "ann", "client", n, "error", "no"} },
		"both":       func(n int) []any { return []any{"user", "bob", "client", n, "error", n} },
		"names":      func(n int) []any { return []any{"user", n, "error", n, "peer", "192.0.2.2:1"} },
	} {
		withLog(t, func(log *slog.Logger, _ *Handler, out *output) {
			for n := range 2 * maxLines {
				log.With("peer", peer).Info("refused", flood(n)...)
			}
			log.Info("refused", "peer", peer, "user", "ann", "client", "other", "error", "first")
			if out.count("first") != 1 || out.count("\n") > 201 {
				t.Errorf("varying %s: %d lines, and %d for the other client", name, out.count("\n"), out.count("first"))
			}
		})
	}
}

func TestMemoryIsBounded(t *testing.T) {
	withLog(t, func(log *slog.Logger, h *Handler, out *output) {
		for n := range 3 * maxLines {
			log.Info("refused", "peer", n, "error", "no")
		}
		if len(h.written) > 5*maxLines || len(h.counts) != 1 || out.count("\n") != maxLines {
			t.Errorf("%d scopes, %d counts and %d lines", len(h.written), len(h.counts), out.count("\n"))
		}
	})
}

func TestCountPrecedesTheNextLineOfItsObject(t *testing.T) {
	withLog(t, func(log *slog.Logger, h *Handler, out *output) {
		recovers, fails := log.With("vhost", "/", "link", "a"), log.With("vhost", "/", "link", "b")
		for range 3 {
			recovers.Warn("link fails", "error", "refused")
			fails.Warn("link fails", "error", "refused")
		}
		recovers.Info("link works again")
		if out.count("link=a error=refused repeated=2\n") != 1 || out.count("repeated") != 1 || !strings.HasSuffix(out.text.String(), "again\" vhost=/ link=a\n") {
			t.Error(out.text.String())
		}
		h.Flush()
		if out.count("link=b error=refused repeated=2\n") != 1 || out.count("repeated") != 2 {
			t.Error(out.text.String())
		}
	})
}
