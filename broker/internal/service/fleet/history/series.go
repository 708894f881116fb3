package history

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// Settings are what a series has beside its points. A series without settings ends with its last point.
type Settings struct {
	Retention
	// Annotations are kept for dialects and tools, and have no effect.
	Annotations map[string]string `json:"annotations,omitempty"`
}

// Retention limits the points of a series. The oldest points are removed first.
type Retention struct {
	MaxAgeSeconds int64 `json:"maxAgeSeconds,omitempty"` // zero is DefaultMaxAge
	MaxPoints     int64 `json:"maxPoints,omitempty"`     // zero is no limit
	MaxBytes      int64 `json:"maxBytes,omitempty"`      // zero is DefaultMaxBytes; it never removes the only point
}

// WithDefaults returns the retention that applies.
func (r Retention) WithDefaults() Retention {
	return Retention{cmp.Or(r.MaxAgeSeconds, int64(DefaultMaxAge.Seconds())), r.MaxPoints, cmp.Or(r.MaxBytes, DefaultMaxBytes)}
}

// A Series is the state of a series.
type Series struct {
	Key string
	Settings
	Created       time.Time
	Points, Bytes int64
	// Oldest and Last are zero without points.
	Oldest time.Time
	Last   Point
	// Cursor is the id of the point that Next has returned last; zero for none.
	Cursor ID
}

// A head is the document that each series has. Its body has the fields in this order, and its notes have the settings in JSON.
type head struct {
	created      int64  // in milliseconds, as the two below
	stamped      int64  // the latest time that a point got from a node's clock
	oldest       int64  // the time of the oldest point
	numbers      uint64 // the highest ID.Number
	count, bytes int64
	isDeleted    bool // the points are being removed, which may take several transactions
	cursor       ID
	first        ID // the start of the oldest block
	tail         block
}

func (h *head) encode() []byte {
	var deleted uint64
	if h.isDeleted {
		deleted = 1
	}
	out := codec.AppendNumbers(nil, uint64(h.created), uint64(h.stamped), uint64(h.oldest), h.numbers, uint64(h.count), uint64(h.bytes), deleted)
	return appendPoints(h.tail.start.append(h.first.append(h.cursor.append(out))), h.tail.points)
}

func (h *head) decode(body []byte) error {
	in := codec.NewReader(body, errMalformed)
	h.created, h.stamped, h.oldest, h.numbers = int64(in.Uvarint()), int64(in.Uvarint()), int64(in.Uvarint()), in.Uvarint()
	h.count, h.bytes, h.isDeleted = int64(in.Uvarint()), int64(in.Uvarint()), in.AtMost(1) == 1
	h.cursor, h.first, h.tail.start, h.tail.points = readID(&in), readID(&in), readID(&in), readPoints(&in)
	in.Require(h.count > 0 == (len(h.tail.points) > 0))
	return in.Err()
}

// A series is a series as one attempt of a transaction has it. Its changes are in memory until save. So a reader applies the retention in
// the same way as a writer, and never sees a point that only waits for its removal.
type series struct {
	head
	key      string
	settings Settings
	notes    []byte // the settings as they are stored; empty for none
	now      int64

	tx      *document.Tx
	blocks  map[ID]*block // those that are read or new, by their starts
	loaded  int           // the bytes of the blocks that were read
	sent    int           // the bytes of the messages in the transaction
	trimmed uint64        // the points that trim has removed
	err     error
}

// seriesOf returns the series of a head, which may be absent.
func seriesOf(d document.Document, now time.Time) *series {
	s := &series{head: head{created: now.UnixMilli(), tail: block{next: endID}}, key: d.Owner, notes: d.Notes, now: now.UnixMilli()}
	if len(d.Body) > 0 {
		s.err = s.decode(d.Body)
	}
	if len(d.Notes) > 0 && json.Unmarshal(d.Notes, &s.settings) != nil {
		s.err = errMalformed
	}
	return s
}

func (s *series) failure() error {
	if s.err == nil {
		return nil
	}
	return fmt.Errorf("read series %q: %w", s.key, s.err)
}

func (s *series) exists() bool { return s.count > 0 || len(s.notes) > 0 }

func (s *series) describe() Series {
	out := Series{Key: s.key, Settings: s.settings, Created: time.UnixMilli(s.created).UTC(), Cursor: s.cursor}
	if n := len(s.tail.points); n > 0 && s.tail.points[n-1].Millis >= s.horizon() {
		out.Points, out.Bytes, out.Oldest, out.Last = s.count, s.bytes, time.UnixMilli(s.oldest).UTC(), s.tail.points[n-1]
	}
	return out
}

func (s *series) configure(settings Settings) error {
	notes, _ := json.Marshal(settings) // it is plain data
	switch r := settings.Retention; {
	case r.MaxAgeSeconds < 0 || r.MaxAgeSeconds > int64(longestAge.Seconds()):
		return errcode.Errorf(errcode.Invalid, "maxAgeSeconds must be 0 to %d", int64(longestAge.Seconds()))
	case r.MaxPoints < 0:
		return errcode.Errorf(errcode.Invalid, "maxPoints must be 0 or more")
	case r.MaxBytes < 0 || r.MaxBytes > largestSeries:
		return errcode.Errorf(errcode.Invalid, "maxBytes must be 0 to %d", largestSeries)
	case len(notes) > maxSettingsBytes:
		return errcode.Errorf(errcode.Invalid, "the settings of a series can have at most %d bytes", maxSettingsBytes)
	}
	s.settings, s.notes = settings, notes
	return nil
}

// horizon returns the time of the oldest point that the series would keep.
func (s *series) horizon() int64 { return s.now - 1000*s.settings.WithDefaults().MaxAgeSeconds }

// drops reports whether the oldest of some points has to go.
func (s *series) drops(oldest, count, bytes int64) bool {
	r := s.settings.WithDefaults()
	return count > 0 && (s.isDeleted || oldest < s.horizon() || r.MaxPoints > 0 && count > r.MaxPoints || count > 1 && bytes > r.MaxBytes)
}

func (s *series) hasExcess() bool { return s.drops(s.oldest, s.count, s.bytes) }

// trim removes the points that are beyond the retention, and reports whether one transaction has sufficed for that.
func (s *series) trim() (isDone bool) {
	for limit := s.loaded + maxLoadedBytes; s.hasExcess() && s.err == nil; {
		if s.loaded >= limit {
			return false
		}
		b, n := s.blockAt(s.first), 0
		for bytes := s.bytes; n < len(b.points) && s.drops(b.points[n].Millis, s.count-int64(n), bytes); n++ {
			bytes -= int64(b.points[n].Size())
		}
		if n == 0 {
			s.noBlock()
			break
		}
		s.remove(b, 0, n)
		s.trimmed += uint64(n)
	}
	if !s.exists() {
		s.created, s.cursor, s.isDeleted = s.now, ID{}, false
	}
	return true
}

func (s *series) save() {
	if s.hasFullTail() {
		s.moveTail()
	}
	if s.err != nil {
		return
	}
	if s.saveBlocks(); s.exists() {
		s.tx.Put(document.Document{Key: document.Key{Collection: heads}, Body: s.encode(), Notes: s.notes})
	} else {
		s.tx.Remove(heads, "")
	}
}
