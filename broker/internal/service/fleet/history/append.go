package history

import (
	"context"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// The limits of an append. Appends that share a commit stay within them together.
const (
	MaxAppendPoints = 1000
	MaxAppendBytes  = 256 << 10

	// maxSentBytes bounds the messages in a commit. One point may be the subject of several.
	maxSentBytes = 2 << 20
	// maxLead is how far in the future a point may be. It would hide all later values until its time.
	maxLead = 24 * time.Hour
)

// An Append adds points to a series, all of them or none.
type Append struct {
	Key string
	// Points have no numbers yet. One without a time gets the present time, and follows all points that got their times in that way.
	Points []Point
	// Settings are for a series that does not exist yet. They may be nil.
	Settings *Settings
	// Retention, unless it is nil, replaces that of the series.
	Retention *Retention
	// Notify may publish messages in the transaction, with the points as they are stored. It may be nil, and may run several times.
	Notify func(send Sender, settings Settings, stored []Point)
}

// A Sender is document.Tx.NotifyWith.
type Sender func(topic string, properties []byte, payload func() []byte)

// A waiter is an append on its way. The caller that commits it owns the result until it wakes the waiter.
type waiter struct {
	*Append
	bytes int
	wake  chan struct{} // closed when the append has ended, or its caller has to commit

	hasEnded bool
	stored   []Point
	err      error
}

// Append returns the points with their ids when they are durable. It creates the series if necessary.
//
// While a transaction on a series is on its way, further appends gather. The first of their callers then commits them all.
func (h *History) Append(ctx context.Context, a Append) ([]Point, error) {
	w := &waiter{Append: &a, bytes: sizeOf(a.Points), wake: make(chan struct{}), err: errInterrupted}
	if len(a.Points) == 0 || len(a.Points) > MaxAppendPoints || w.bytes > MaxAppendBytes {
		return nil, errcode.Errorf(errcode.Invalid, "an append must have 1 to %d points, with at most %d bytes", MaxAppendPoints, MaxAppendBytes)
	}
	for i := range a.Points {
		if err := a.Points[i].Check(); err != nil {
			return nil, err
		}
	}
	if isFirst := h.join(w); !isFirst {
		<-w.wake
	}
	if !w.hasEnded {
		h.lead(ctx, w)
	}
	return w.stored, w.err
}

func (h *History) join(w *waiter) (isFirst bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.waiting[w.Key] = append(h.waiting[w.Key], w)
	return len(h.waiting[w.Key]) == 1
}

// lead commits the first waiter of a series together with those behind it.
func (h *History) lead(ctx context.Context, first *waiter) {
	group := h.gather(first.Key)
	defer h.release(group)
	if len(group) > 1 {
		ctx = context.WithoutCancel(ctx) // the others have not given up, and the transaction has a timeout
	}
	err := h.commit(ctx, group)
	isRefused := errcode.CodeOf(err) == errcode.Invalid || errcode.CodeOf(err) == errcode.TooMany
	for i, w := range group {
		if w.err = err; isRefused && len(group) > 1 { // it may be the fault of another
			w.err = h.commit(ctx, group[i:i+1])
		}
		if w.err != nil {
			w.stored = nil
		}
	}
}

func (h *History) gather(key string) []*waiter {
	h.mu.Lock()
	defer h.mu.Unlock()
	all, points, bytes := h.waiting[key], 0, 0
	for i, w := range all {
		if points, bytes = points+len(w.Points), bytes+w.bytes; points > MaxAppendPoints || bytes > MaxAppendBytes {
			return slices.Clone(all[:i])
		}
	}
	return slices.Clone(all)
}

// errInterrupted is the result of the appends whose leader has panicked.
var errInterrupted = errcode.Errorf(errcode.Unavailable, "the append was interrupted: try again")

// release wakes the waiters of a group, and the caller that commits the next group.
func (h *History) release(group []*waiter) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, w := range group[1:] {
		w.hasEnded = true
		close(w.wake)
	}
	key := group[0].Key
	if h.waiting[key] = slices.Delete(h.waiting[key], 0, len(group)); len(h.waiting[key]) > 0 {
		close(h.waiting[key][0].wake)
	} else {
		delete(h.waiting, key)
	}
}

func (h *History) commit(ctx context.Context, group []*waiter) error {
	err := h.run(ctx, h.store.Update, group[0].Key, func(s *series) error {
		for i, w := range group {
			if (s.mustTrimBefore(w.Points) || w.changesRetention(s)) && !s.trim() && i == 0 { // later ones may meet an excess that only this attempt has
				return errUntrimmed
			}
			if err := s.append(w); err != nil {
				return err
			}
		}
		if s.hasFullTail() || len(s.blocks) > 0 { // most appends read and write only the head
			s.trim()
		}
		h.saveUntrimmed(s)
		return nil
	})
	if err == nil {
		h.totals.Commits.Add(1)
		for _, w := range group {
			h.totals.Appended.Add(uint64(len(w.stored)))
		}
	}
	return err
}

func (a *Append) changesRetention(s *series) bool {
	return a.Retention != nil && *a.Retention != s.settings.Retention
}

func (s *series) append(w *waiter) error {
	if !s.exists() && w.Settings != nil {
		if err := s.configure(*w.Settings); err != nil {
			return err
		}
	}
	if w.changesRetention(s) {
		changed := s.settings
		changed.Retention = *w.Retention
		if err := s.configure(changed); err != nil {
			return err
		}
	}
	w.stored = slices.Clone(w.Points)
	for i := range w.stored {
		p := &w.stored[i]
		if p.Millis == 0 {
			s.stamped = max(s.stamped, s.now) // the clocks of nodes differ
			p.Millis = s.stamped
		} else if p.Millis < max(s.horizon(), 0) || p.Millis > s.now+maxLead.Milliseconds() {
			return errcode.Errorf(errcode.Invalid, "the time %s is older than the retention of series %q, or more than a day ahead", p.Time().Format(time.RFC3339), s.key)
		}
		s.numbers++
		p.Number = s.numbers
		if s.insert(*p); s.loaded > 2*maxLoadedBytes {
			return errcode.Errorf(errcode.Invalid, "the points are spread over too much of series %q: send fewer at a time", s.key)
		}
	}
	if w.Notify != nil {
		w.Notify(s.send, s.settings, w.stored)
	}
	if s.sent > maxSentBytes {
		return errcode.Errorf(errcode.Invalid, "the messages about the points would have more than %d bytes: send fewer or smaller values", maxSentBytes)
	}
	return nil
}

// send is the Sender of a transaction.
func (s *series) send(topic string, properties []byte, payload func() []byte) {
	if s.sent <= maxSentBytes {
		s.tx.NotifyWith(topic, properties, func() []byte {
			made := payload()
			s.sent += len(topic) + len(made)
			return made
		})
	}
}

// mustTrimBefore reports whether the points that wait for their removal would change what becomes of new ones.
func (s *series) mustTrimBefore(points []Point) bool {
	if s.count == 0 {
		return false
	}
	newest := s.tail.points[len(s.tail.points)-1].Millis
	isLate := func(p Point) bool { return p.Millis < newest && (p.Millis != 0 || max(s.stamped, s.now) < newest) }
	return s.isDeleted || newest < s.horizon() || slices.ContainsFunc(points, isLate)
}
