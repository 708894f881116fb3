package history

import (
	"context"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

const (
	// maxStepBytes bounds the blocks that one transaction of a scan reads.
	maxStepBytes = 256 << 10
	// maxScanBytes bounds the points of a count or an aggregate. Beyond longScanBytes a scan is one of the maxLongScans of its virtual host.
	maxScanBytes  = DefaultMaxBytes
	longScanBytes = 1 << 20
	maxLongScans  = 2
	// MaxIntervals bounds the intervals with points that an aggregate returns.
	MaxIntervals = 2000
)

// A Range is the points from one time up to another, which is excluded. A zero time leaves its side open.
type Range struct{ From, To time.Time }

// An Order is a direction in a series.
type Order bool

// The orders.
const (
	NewestFirst Order = false
	OldestFirst Order = true
)

// A span is the ids from low up to high, which is excluded.
type span struct{ low, high ID }

func (r Range) span() span {
	at := func(t time.Time) ID { return ID{Millis: min(max(t.UnixMilli(), 0), endID.Millis)} }
	if r.To.IsZero() {
		return span{at(r.From), endID}
	}
	return span{at(r.From), at(r.To)}
}

// behind returns the part of the span that follows an id in an order.
func (in span) behind(id ID, o Order) span {
	if o == OldestFirst && !id.isBefore(in.low) {
		in.low = ID{id.Millis, id.Number + 1}
	} else if o == NewestFirst && id.isBefore(in.high) {
		in.high = id
	}
	return in
}

// read returns the first points of a span: at least one, and further ones until it has read some bytes of blocks.
func (s *series) read(in span, o Order, bytes int) (points []Point, hasMore bool) {
	if in.low.isBefore(s.first) {
		in.low = s.first
	}
	for b, limit := (*block)(nil), s.loaded+bytes; in.low.isBefore(in.high) && s.err == nil; {
		switch {
		case len(points) > 0 && s.loaded >= limit:
			return points, true
		case o == NewestFirst:
			b = s.blockFor(in.high.previous())
		case b == nil:
			b = s.blockFor(in.low)
		default:
			b = s.blockAt(b.next)
		}
		from, _ := b.search(in.low)
		to, _ := b.search(in.high)
		if points = append(points, b.points[from:to]...); o == OldestFirst {
			in.low = b.next
		} else {
			slices.Reverse(points[len(points)-(to-from):])
			in.high = b.start
		}
	}
	return points, false
}

// Points yields the points of a range that follow an id in an order; all of them for the zero id. An error ends it. It reads in steps, so
// it may see some of the changes that are made meanwhile.
func (h *History) Points(ctx context.Context, key string, r Range, o Order, after ID) iter.Seq2[Point, error] {
	return func(yield func(Point, error) bool) {
		in := r.span()
		if after != (ID{}) {
			in = in.behind(after, o)
		}
		for bytes, hasMore := blockBytes, true; hasMore; bytes = min(4*bytes+blockBytes, maxStepBytes) { // most callers want few
			points, err := h.view(ctx, key, func(s *series) (points []Point, _ error) {
				points, hasMore = s.read(in, o, bytes)
				bytes /= 2 // a shorter attempt is less likely to meet an append
				return points, nil
			})
			if err != nil {
				yield(Point{}, err)
				return
			}
			for _, p := range points {
				if !yield(p, nil) {
					return
				}
				in = in.behind(p.ID, o)
			}
		}
	}
}

// First returns the first point of a series in an order.
func (h *History) First(ctx context.Context, key string, o Order) (Point, error) {
	return h.view(ctx, key, func(s *series) (Point, error) {
		points, _ := s.read(Range{}.span(), o, 0)
		if len(points) == 0 {
			return Point{}, errcode.Errorf(errcode.NotFound, "series %q has no points", key)
		}
		return points[0], nil
	})
}

// Point returns the point with an id.
func (h *History) Point(ctx context.Context, key string, id ID) (Point, error) {
	return h.view(ctx, key, func(s *series) (Point, error) {
		b, i := s.find(id)
		if b == nil {
			return Point{}, errNoPoint(key, id)
		}
		return b.points[i], nil
	})
}

// scan calls a function for each point of a range, from the oldest on. It refuses a range of more than maxScanBytes with errcode.TooMany.
func (h *History) scan(ctx context.Context, key string, r Range, visit func(Point) error) error {
	bytes, isLong := 0, false
	defer func() {
		if isLong {
			h.longScans.Release(1)
		}
	}()
	for p, err := range h.Points(ctx, key, r, OldestFirst, ID{}) {
		if err != nil {
			return err
		}
		if bytes += p.Size(); bytes > maxScanBytes {
			return errcode.Errorf(errcode.TooMany, "the range has more than %d bytes of points: ask for a shorter one", maxScanBytes)
		}
		if bytes > longScanBytes && !isLong {
			if isLong = h.longScans.Acquire(ctx, 1) == nil; !isLong {
				return errcode.Errorf(errcode.Unavailable, "too many long ranges are being read: try again")
			}
		}
		if err := visit(p); err != nil {
			return err
		}
	}
	return nil
}

// Count returns the number of points in a range.
func (h *History) Count(ctx context.Context, key string, r Range) (n int64, err error) {
	if r.From.IsZero() && r.To.IsZero() {
		s, err := h.Get(ctx, key)
		return s.Points, err
	}
	err = h.scan(ctx, key, r, func(Point) error {
		n++
		return nil
	})
	return n, err
}

// An Interval sums up the points of a stretch of time.
type Interval struct {
	Start time.Time
	Count int64
	// Numbers counts the values that are numbers. The other fields are about those, and zero without any.
	Numbers             int64
	Sum, Min, Max, Last float64
}

// Average returns the mean of the numbers.
func (i *Interval) Average() float64 { return i.Sum / float64(max(i.Numbers, 1)) }

// maxNumber keeps sums finite.
const maxNumber = 1e300

func (i *Interval) add(value string) {
	i.Count++
	x, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
	if err != nil || math.IsNaN(x) || math.Abs(x) > maxNumber {
		return
	}
	if i.Numbers++; i.Numbers == 1 {
		i.Min, i.Max = x, x
	}
	i.Sum, i.Min, i.Max, i.Last = i.Sum+x, min(i.Min, x), max(i.Max, x), x
}

// Aggregate returns the intervals of a range that have points, from the oldest on. They begin at multiples of their length since 1970.
func (h *History) Aggregate(ctx context.Context, key string, r Range, length time.Duration) (all []Interval, err error) {
	if length < time.Second {
		return nil, errcode.Errorf(errcode.Invalid, "an interval must have at least one second")
	}
	step, end := length.Milliseconds(), int64(0)
	err = h.scan(ctx, key, r, func(p Point) error {
		if p.Millis >= end {
			if len(all) == MaxIntervals {
				return errcode.Errorf(errcode.TooMany, "more than %d intervals have points: ask for longer intervals, or a shorter range", MaxIntervals)
			}
			start := p.Millis - p.Millis%step
			all, end = append(all, Interval{Start: time.UnixMilli(start).UTC()}), start+step
		}
		all[len(all)-1].add(p.Value)
		return nil
	})
	return all, err
}
