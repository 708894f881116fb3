// Package history keeps series of points by key and time, with a retention. Rules, dialects and management write and read them.
//
// A series is the owner of some documents of hub/document: a head, and blocks of points. It therefore replicates, is in backups, and counts
// in limits.documentBytes. The journal has one live record for each block, and compaction moves it like any other document.
//
//	history.go   transactions on a series, and the changes other than appends
//	append.go    appends, which share their commits
//	read.go      ranges and aggregates
//	series.go    the head, and the retention
//	block.go     the chain of blocks
//	sweep.go     the retention of series that get no points
package history

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"
	"unicode/utf8"

	"golang.org/x/sync/semaphore"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The collections of documents.
const (
	heads  = "series"
	blocks = "points"
)

// The defaults and the limits of a series.
const (
	DefaultMaxAge   = 30 * 24 * time.Hour
	DefaultMaxBytes = 64 << 20
	MaxValueBytes   = 100 << 10

	longestAge        = object.MaxRetentionSeconds * time.Second
	largestSeries     = object.MaxRetentionBytes
	maxKeyBytes       = 512
	maxAttributeBytes = 256
	maxSettingsBytes  = 2 << 10

	// maxLoadedBytes bounds the blocks that a transaction reads for one purpose.
	maxLoadedBytes = 1 << 20
)

// A History has the series of one virtual host. It is safe for concurrent use, and works on any node. After an error with
// errcode.Unavailable a change may still take effect.
type History struct {
	store     *document.Store
	totals    *Totals
	longScans *semaphore.Weighted

	mu      sync.Mutex
	waiting map[string][]*waiter // guarded by mu; a key is present while an append to its series is being committed
}

// Totals count what a node has done since its start.
type Totals struct {
	Appended atomic.Uint64 // points
	Commits  atomic.Uint64 // of appends
	Removed  atomic.Uint64 // points, by retention or with their series
}

// New returns the history in the documents of a virtual host.
func New(store *document.Store, totals *Totals) *History {
	return &History{store: store, totals: totals, longScans: semaphore.NewWeighted(maxLongScans), waiting: make(map[string][]*waiter)}
}

func checkKey(key string) error {
	if key == "" || len(key) > maxKeyBytes || !utf8.ValidString(key) || strings.ContainsFunc(key, unicode.IsControl) {
		return errcode.Errorf(errcode.Invalid, "the key of a series must be 1 to %d bytes of text without control characters, and is %.100q", maxKeyBytes, key)
	}
	return nil
}

func errNoSeries(key string) error {
	return errcode.Errorf(errcode.NotFound, "there is no series %q", key)
}

func errNoPoint(key string, id ID) error {
	return errcode.Errorf(errcode.NotFound, "series %q has no point %s", key, id)
}

// errUntrimmed ends an attempt that has found more points beyond the retention than it can remove.
var errUntrimmed = errors.New("the series must be trimmed first")

// A transactor is document.Store.View or Update.
type transactor func(ctx context.Context, owner string, fn func(*document.Tx) error) error

// run runs a function on a series, which may not exist, in a transaction. The function may run several times.
func (h *History) run(ctx context.Context, in transactor, key string, fn func(*series) error) error {
	if err := checkKey(key); err != nil {
		return err
	}
	for {
		err := in(ctx, key, func(tx *document.Tx) error {
			d, _ := tx.Get(heads, "")
			s := seriesOf(d, tx.Now())
			if s.tx = tx; s.err != nil {
				return s.failure()
			}
			err := fn(s)
			return cmp.Or(s.failure(), err)
		})
		if !errors.Is(err, errUntrimmed) {
			return err
		}
		if err := h.trim(ctx, key); err != nil {
			return err
		}
	}
}

// view runs a function that reads a series which exists.
func (h *History) view[T any](ctx context.Context, key string, fn func(*series) (T, error)) (out T, err error) {
	err = h.run(ctx, h.store.View, key, func(s *series) (err error) {
		switch {
		case !s.trim():
			return errUntrimmed
		case !s.exists():
			return errNoSeries(key)
		}
		out, err = fn(s)
		return err
	})
	return out, err
}

// change runs a function that changes a series, which may not exist.
func (h *History) change(ctx context.Context, key string, fn func(*series) error) error {
	return h.run(ctx, h.store.Update, key, func(s *series) error {
		if !s.trim() {
			return errUntrimmed
		}
		err := fn(s)
		if err == nil {
			h.save(s)
		}
		return err
	})
}

// save trims a series as far as one transaction can, and writes it.
func (h *History) save(s *series) {
	s.trim()
	h.saveUntrimmed(s)
}

func (h *History) saveUntrimmed(s *series) {
	s.save()
	s.tx.OnSuccess(func() { h.totals.Removed.Add(s.trimmed) })
}

// trim removes all points of a series that are beyond its retention.
func (h *History) trim(ctx context.Context, key string) (err error) {
	for hasMore := true; hasMore && err == nil; {
		err = h.run(ctx, h.store.Update, key, func(s *series) error {
			if s.hasExcess() {
				s.tx.SetEssential()
				h.save(s)
			}
			hasMore = s.hasExcess()
			return nil
		})
	}
	return err
}

// Get returns the state of a series.
func (h *History) Get(ctx context.Context, key string) (Series, error) {
	return h.view(ctx, key, func(s *series) (Series, error) { return s.describe(), nil })
}

// All yields the series whose keys have a prefix and are above a key, in their order. Both may be empty. An error ends it. It reads only
// heads, so Points, Bytes and Oldest may include points that the next sweep removes.
func (h *History) All(ctx context.Context, prefix, after string) iter.Seq2[Series, error] {
	return func(yield func(Series, error) bool) {
		for s, err := range h.heads(ctx, prefix, after) {
			if err != nil {
				yield(Series{}, err)
				return
			}
			if out := s.describe(); !s.isDeleted && (out.Points > 0 || len(s.notes) > 0) && !yield(out, nil) {
				return
			}
		}
	}
}

// heads is All for series outside a transaction, which cannot read their blocks.
func (h *History) heads(ctx context.Context, prefix, after string) iter.Seq2[*series, error] {
	if last := len(prefix) - 1; last >= 0 {
		after = max(after, prefix[:last]+string([]byte{prefix[last] - 1, 0xff})) // no key has that byte
	}
	return func(yield func(*series, error) bool) {
		for key, err := range h.store.Keys(ctx, heads, after) {
			if err != nil {
				yield(nil, err)
				return
			}
			if !strings.HasPrefix(key.Owner, prefix) {
				return
			}
			d, found, err := h.store.Peek(key)
			s := seriesOf(d, time.Now())
			if err = cmp.Or(err, s.failure()); (found || err != nil) && !yield(s, err) {
				return
			}
		}
	}
}

// Configure has a function change the settings of a series, and creates the series if necessary. The function may run several times. A
// shorter retention removes points for good.
func (h *History) Configure(ctx context.Context, key string, edit func(s *Settings, exists bool) error) (out Series, err error) {
	err = h.change(ctx, key, func(s *series) error {
		if err := edit(&s.settings, s.exists()); err != nil {
			return err
		}
		return s.configure(s.settings)
	})
	if err != nil {
		return out, err
	}
	return h.Get(ctx, key)
}

// Delete removes a series with its points. Readers see all of it or nothing.
func (h *History) Delete(ctx context.Context, key string) error {
	var hasMore bool
	err := h.change(ctx, key, func(s *series) error {
		if !s.exists() {
			return errNoSeries(key)
		}
		s.tx.SetEssential()
		s.isDeleted, s.settings, s.notes = true, Settings{}, nil
		hasMore = !s.trim()
		return nil
	})
	if err != nil || !hasMore {
		return err
	}
	return h.trim(ctx, key)
}

// Replace gives the point with an id another value and other attributes.
func (h *History) Replace(ctx context.Context, key string, p Point) error {
	if err := p.Check(); err != nil {
		return err
	}
	return h.change(ctx, key, func(s *series) error {
		b, i := s.find(p.ID)
		if b == nil {
			return errNoPoint(key, p.ID)
		}
		s.bytes += int64(p.Size() - b.points[i].Size())
		b.points[i], b.changed = p, true
		return nil
	})
}

// Remove removes a point, and returns it.
func (h *History) Remove(ctx context.Context, key string, id ID) (removed Point, err error) {
	err = h.change(ctx, key, func(s *series) error {
		b, i := s.find(id)
		if b == nil {
			return errNoPoint(key, id)
		}
		s.tx.SetEssential()
		removed = b.points[i]
		s.remove(b, i, i+1)
		return nil
	})
	return removed, err
}

// Next returns the oldest point behind the cursor of a series, and moves the cursor to it. All callers share that cursor.
func (h *History) Next(ctx context.Context, key string) (next Point, err error) {
	err = h.change(ctx, key, func(s *series) error {
		points, _ := s.read(span{ID{s.cursor.Millis, s.cursor.Number + 1}, endID}, OldestFirst, 0)
		if len(points) == 0 {
			return errcode.Errorf(errcode.NotFound, "series %q has no unread point", key)
		}
		next, s.cursor = points[0], points[0].ID
		return nil
	})
	return next, err
}
