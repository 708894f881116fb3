// Package repeats keeps the log small: it turns repeated refusals into one line with a count. Package server puts its Handler in front of
// the log's output.
//
// A refusal is a line with the attribute error or reason, and with peer or vhost. The first refusal is written at once. Equal ones are counted, and
// the count is written once in each interval. A peer's port makes no difference.
//
// An object, such as a link, has a logger with the attribute vhost. Its counts are also written before each of its lines that is no refusal,
// so that they never follow the line about its recovery.
//
// A peer can vary its topics, its client id or its name, so its different refusals have quotas too. The quotas are nested, and only a
// written line uses them. So a client uses up its own quota long before the quota that it shares with the other clients at its address.
package repeats

import (
	"context"
	"hash/maphash"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/internal/crash"
)

const (
	interval = time.Minute
	// maxLines bounds the refusals that are remembered. Beyond it, further refusals of peers are counted by their message.
	maxLines = 4096
	// maxValueBytes bounds an attribute in a line with a count.
	maxValueBytes = 256
)

// A scope is a set of refusals with one message. It is a hash, so it keeps no text of a client.
type scope uint64

// A quota is how many lines a scope gets in an interval.
type quota struct {
	scope scope
	lines int
}

// A Handler is a slog.Handler that counts repeated refusals. At the level debug it writes every line.
type Handler struct {
	next  slog.Handler
	bound fields // of WithAttrs
	*table
}

// A table is shared by a Handler and all that are derived from it.
type table struct {
	seed maphash.Seed

	mu      sync.Mutex // guards the rest
	began   time.Time  // of the interval
	lines   int
	written map[scope]int
	counts  map[scope]*count
	order   []scope     // of counts
	timer   *time.Timer // nil until the interval has a count
}

// A count stands for the refusals of a scope that were not written.
type count struct {
	handler *Handler
	example slog.Record
	n       int
}

// fields are what tells refusals apart.
type fields struct {
	address, user, client, cause string
	others                       string // all further attributes
	hasError, hasHost            bool
}

func (f *fields) add(a slog.Attr) bool {
	switch text := a.Value.Resolve().String(); a.Key {
	case "peer":
		f.address = text
		if host, _, err := net.SplitHostPort(text); err == nil {
			f.address = host
		}
	case "user":
		f.user = text
	case "client":
		f.client = text
	case "error", "why", "reason":
		f.cause, f.hasError = f.cause+text, true
	default:
		f.others += a.Key + "=" + text + "\x00"
		f.hasHost = f.hasHost || a.Key == "vhost"
	}
	return true
}

// New returns a handler that writes to another.
func New(next slog.Handler) *Handler {
	return &Handler{next: next, table: &table{seed: maphash.MakeSeed()}}
}

// Enabled implements slog.Handler.
func (h *Handler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.next.Enabled(ctx, level)
}

// WithAttrs implements slog.Handler.
func (h *Handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	derived := &Handler{next: h.next.WithAttrs(attrs), bound: h.bound, table: h.table}
	for _, a := range attrs {
		derived.bound.add(a)
	}
	return derived
}

// WithGroup implements slog.Handler.
func (h *Handler) WithGroup(name string) slog.Handler {
	return &Handler{next: h.next.WithGroup(name), bound: h.bound, table: h.table}
}

// Handle implements slog.Handler.
func (h *Handler) Handle(ctx context.Context, r slog.Record) error {
	f := h.bound
	r.Attrs(f.add)
	isRefusal := f.hasError && (f.address != "" || f.hasHost)
	if isRefusal && !h.next.Enabled(ctx, slog.LevelDebug) && !h.admit(&r, &f) {
		return nil
	}
	if !isRefusal && h.bound.hasHost && h.bound.address == "" {
		write(h.takeOwnCounts())
	}
	return h.next.Handle(ctx, r)
}

// quotasOf returns the quotas of a refusal, the narrowest first.
func (t *table) quotasOf(message string, f *fields) []quota {
	of := func(lines int, parts ...string) quota {
		key := [7]string{message}
		copy(key[1:], parts)
		return quota{scope(maphash.Comparable(t.seed, key)), lines}
	}
	same := of(1, "line", f.address, f.user, f.client, f.cause, f.others)
	if f.address == "" {
		return []quota{same}
	}
	quotas := []quota{same}
	if f.client+f.user != "" {
		quotas = append(quotas, of(10, "client", f.address, f.user, f.client))
	}
	return append(quotas, of(20, "cause", f.address, f.user, f.cause), of(50, "user", f.address, f.user), of(200, "address", f.address))
}

// admit reports whether a refusal is written, and otherwise counts it.
func (h *Handler) admit(r *slog.Record, f *fields) bool {
	quotas := h.quotasOf(r.Message, f)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.timer == nil && time.Since(h.began) >= interval {
		h.beginLocked()
	}
	if at := slices.IndexFunc(quotas, func(q quota) bool { return h.written[q.scope] >= q.lines }); at >= 0 {
		h.countLocked(quotas[at].scope, r)
		return false
	}
	switch {
	case h.lines < maxLines:
		h.lines++
		for _, q := range quotas {
			h.written[q.scope]++
		}
	case f.address != "":
		h.countLocked(scope(maphash.String(h.seed, r.Message)), r)
		return false
	}
	return true
}

func (t *table) beginLocked() {
	t.began, t.lines, t.order = time.Now(), 0, nil
	t.written, t.counts = make(map[scope]int), make(map[scope]*count)
}

func (h *Handler) countLocked(s scope, r *slog.Record) {
	c := h.counts[s]
	if c == nil {
		c = &count{handler: h, example: exampleOf(r)}
		h.counts[s], h.order = c, append(h.order, s)
	}
	c.n++
	if h.timer == nil {
		h.timer = crash.AfterFunc(interval-time.Since(h.began), h.Flush)
	}
}

// exampleOf returns a copy of a record that keeps little memory.
func exampleOf(r *slog.Record) slog.Record {
	example := slog.NewRecord(time.Time{}, r.Level, r.Message, r.PC)
	r.Attrs(func(a slog.Attr) bool {
		a.Value = a.Value.Resolve()
		if kind := a.Value.Kind(); kind == slog.KindString || kind == slog.KindAny {
			a.Value = slog.StringValue(shorten(a.Value.String()))
		}
		example.AddAttrs(a)
		return true
	})
	return example
}

// shorten cuts a text between words, since the output hides only whole tokens.
func shorten(text string) string {
	if len(text) <= maxValueBytes {
		return strings.Clone(text)
	}
	return text[:strings.LastIndexByte(text[:maxValueBytes], ' ')+1] + "..."
}

// Flush writes the counts, and begins a new interval. The handler's owner calls it after the last line.
func (t *table) Flush() { write(t.takeCounts()) }

func write(counts []*count) {
	for _, c := range counts {
		c.example.Time = time.Now()
		c.example.AddAttrs(slog.Int("repeated", c.n))
		c.handler.next.Handle(context.Background(), c.example) //nolint:errcheck // as for any line of a slog.Logger
	}
}

// takeOwnCounts removes the counts of the loggers with the handler's attributes.
func (h *Handler) takeOwnCounts() (own []*count) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.order = slices.DeleteFunc(h.order, func(s scope) bool {
		c := h.counts[s]
		if c.handler.bound != h.bound {
			return false
		}
		own = append(own, c)
		delete(h.counts, s)
		return true
	})
	return own
}

// takeCounts ends the interval. A refusal that was repeated in it is only counted in the next interval too.
func (t *table) takeCounts() (all []*count) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.timer != nil {
		t.timer.Stop()
		t.timer = nil
	}
	order, counts := t.order, t.counts
	t.beginLocked()
	for _, s := range order {
		all = append(all, counts[s])
		if t.lines < maxLines/2 {
			t.written[s] = 1
			t.lines++
		}
	}
	return all
}
