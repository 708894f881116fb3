package retain

import (
	"fmt"
	"runtime"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
)

// Cursor is a place between the pages of a Match. The zero Cursor is before the first page.
type Cursor struct {
	from string // the first topic that may follow, whether it exists or not
}

// looksPerMatch bounds the work of a page: it ends after limit messages or limit × looksPerMatch compared topics.
const looksPerMatch = 16

// usualLimit is the limit up to which Match collects the items of a page on the stack.
const usualLimit = 128

// PageBytes is the size of its messages at which a page ends.
const PageBytes = 1 << 20

// Match returns a page of the messages whose topics match a valid filter: at most limit, which is positive, in the order of
// topics, those that come after a cursor. With more, there may be others, from next on; a page can then be short or empty,
// when many topics were passed over to make it. The store may change between pages: a message that stays is returned once,
// one that comes or goes meanwhile may be returned or not. Messages may have expired, and may be stubs.
func (s *Store) Match(filter string, after Cursor, limit int) (page []*message.Message, next Cursor, more bool) {
	if limit < 1 {
		panic(fmt.Sprintf("BUG: a page of %d messages", limit))
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	from := first(filter)
	if compare(from, after.from) < 0 {
		from = after.from
	}
	w := walk{stored: &s.topics, staged: &s.staged, at: s.topics.seek(from), atStaged: s.staged.seek(from)}
	if w.item() == nil { // spares the allocations of parse
		return nil, Cursor{}, false
	}
	var space [usualLimit]*item
	found, rest := w.find(parse(filter), space[:0], limit)
	page, taken := decodePage(found)
	if taken < len(found) {
		rest = found[taken]
	}
	if rest == nil {
		return page, Cursor{}, false
	}
	return page, Cursor{from: rest.topic}, true
}

// decodePage returns the messages of the first items, up to PageBytes, and how many items those are.
func decodePage(items []*item) (page []*message.Message, taken int) {
	if len(items) == 0 {
		return nil, 0
	}
	// The records lie all over the heap. In a loop this short, the processor fetches many of them at a time.
	var touched byte
	for _, it := range items {
		touched |= it.record[0] | it.record[len(it.record)-1]
	}
	runtime.KeepAlive(touched)

	page = make([]*message.Message, 0, len(items))
	for size := 0; taken < len(items) && size < PageBytes; taken++ {
		it, m := items[taken], new(message.Message)
		if len(page) > 0 { // neighbouring topics often have the same publisher
			m.Publisher = page[len(page)-1].Publisher
		}
		if omitted := it.record.decode(m, it.topic); len(m.Payload)+omitted > 0 {
			page, size = append(page, m), size+m.Size()+omitted
		}
	}
	return page, taken
}

// walk goes through the topics of a store in their order. A staged message stands in the place of a stored one.
type walk struct {
	stored, staged *ordered
	at, atStaged   position
}

// find appends up to limit items that match. Rest is the item at which to go on; nil if no other can match.
func (w *walk) find(f *scan, found []*item, limit int) (_ []*item, rest *item) {
	for looks := limit * looksPerMatch; ; looks-- {
		it := w.item()
		if it == nil || len(found) == limit || looks == 0 {
			return found, it
		}
		switch f.compare(it.topic) {
		case matches:
			if removal := it == w.staged.at(w.atStaged) && len(it.record.message(it.topic).Payload) == 0; !removal {
				found = append(found, it)
			}
			w.pass(it.topic)
		case beyond:
			return found, nil
		case before:
			w.seek(string(f.seek))
		}
	}
}

// item is that of the next topic; nil at the end.
func (w *walk) item() *item {
	it, over := w.stored.at(w.at), w.staged.at(w.atStaged)
	if over != nil && (it == nil || compare(over.topic, it.topic) <= 0) {
		return over
	}
	return it
}

// pass continues behind the next topic.
func (w *walk) pass(topic string) {
	if it := w.stored.at(w.at); it != nil && it.topic == topic {
		w.at = w.stored.after(w.at)
	}
	if it := w.staged.at(w.atStaged); it != nil && it.topic == topic {
		w.atStaged = w.staged.after(w.atStaged)
	}
}

// seek continues at a place that is not before the next topic.
func (w *walk) seek(place string) {
	w.at, w.atStaged = w.stored.seekFrom(w.at, place), w.staged.seekFrom(w.atStaged, place)
}

// scan walks the order of topics for one filter.
type scan struct {
	levels []string
	seek   []byte // set by compare: the next place where a match can be
}

func parse(filter string) *scan { return &scan{levels: strings.Split(filter, "/")} }

// first returns the place of the first possible match: the levels before the first wildcard.
func first(filter string) string {
	at := 0
	for level := range strings.SplitSeq(filter, "/") {
		if level == "+" || level == "#" {
			return filter[:max(at-1, 0)]
		}
		at += len(level) + 1
	}
	return filter
}

type sight uint8

const (
	matches sight = iota
	before        // no match here; the next can be at seek
	beyond        // no match here or later
)

// behindDollar is the first place behind all topics that begin with '$'.
const behindDollar = "%"

// compare compares a topic with the filter.
func (s *scan) compare(topic string) sight {
	start := 0 // of the topic's level i
	plus := -1 // where the topic's level of the last '+' so far ends
	for i, want := range s.levels {
		if i == 0 && strings.HasPrefix(topic, "$") && (want == "+" || want == "#") { // [MQTT-4.7.2-1]
			return s.to("", behindDollar)
		}
		if want == "#" {
			return matches
		}
		if start > len(topic) { // the topic is a parent of those that the filter matches
			if want == "+" {
				want = ""
			}
			return s.to(topic, "/"+want)
		}
		end := start + strings.IndexByte(topic[start:], '/')
		if end < start {
			end = len(topic)
		}
		if want == "+" {
			plus = end
		} else if c := strings.Compare(topic[start:end], want); c < 0 {
			return s.to(topic[:start], want)
		} else if c > 0 {
			return s.advance(topic, plus)
		}
		start = end + 1
	}
	if start > len(topic) {
		return matches
	}
	return s.advance(topic, plus) // the topic is below a match
}

// advance seeks behind everything that has the topic's beginning up to plus.
func (s *scan) advance(topic string, plus int) sight {
	if plus < 0 {
		return beyond
	}
	return s.to(topic[:plus], "\x00")
}

func (s *scan) to(parts ...string) sight {
	s.seek = s.seek[:0]
	for _, p := range parts {
		s.seek = append(s.seek, p...)
	}
	return before
}
