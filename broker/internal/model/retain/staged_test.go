package retain

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

// payloads are the messages that a filter matches, as topic=payload.
func payloads(s *Store, filter string, limit int) (out []string) {
	var at Cursor
	for more := true; more; {
		var page []*message.Message
		page, at, more = s.Match(filter, at, limit)
		for _, m := range page {
			out = append(out, m.Key+"="+string(m.Payload))
		}
	}
	return out
}

func withPayload(name, payload string) *message.Message {
	m := retained(name)
	m.Payload = []byte(payload)
	return m
}

func TestStagedMessageStandsForItsTopic(t *testing.T) {
	s := New()
	s.Set("a", withPayload("a", "1"), Position{Index: 1})
	s.Set("b", withPayload("b", "1"), Position{Index: 2})
	expect := func(when, want string) {
		t.Helper()
		if got := strings.Join(payloads(s, "#", 1), " "); got != want {
			t.Errorf("%s: %s; want %s", when, got, want)
		}
	}
	a := s.Stage("a", withPayload("a", "2"))
	b := s.Stage("b", withPayload("b", ""))
	c := s.Stage("c", withPayload("c", "1"))
	expect("staged", "a=2 c=1")
	if s.Len() != 2 {
		t.Errorf("%d messages are stored, want 2", s.Len())
	}
	s.Unstage("a", a)
	s.Unstage("b", b)
	s.Unstage("c", c)
	expect("the log took none", "a=1 b=1")
	if s.versions != nil || s.staged.size != 0 {
		t.Errorf("%d versions and %d messages are left", len(s.versions), s.staged.size)
	}
}

// TestNewestVersionCounts: versions reach the log in any order, and the store ends with the one that was staged last.
func TestNewestVersionCounts(t *testing.T) {
	r := seed.Rand(t)
	for range 500 {
		s := New()
		var open []uint64
		written := ""
		n := 1 + r.IntN(5)
		for staged := 0; staged < n || len(open) > 0; {
			if staged < n && r.IntN(2) == 0 {
				staged++
				open = append(open, s.Stage("t", withPayload("t", fmt.Sprint(staged))))
				if got := payloads(s, "t", 1); !slices.Equal(got, []string{fmt.Sprint("t=", staged)}) {
					t.Fatalf("version %d is staged, and %q is visible", staged, got)
				}
				continue
			}
			if len(open) == 0 {
				continue
			}
			i := r.IntN(len(open))
			v := open[i]
			open = slices.Delete(open, i, i+1)
			if s.Admit("t", v, true, 1) == Written { // versions are numbered from 1
				written = fmt.Sprint(v)
				s.Set("t", withPayload("t", written), Position{Index: v})
			}
			s.Unstage("t", v)
		}
		if got := payloads(s, "t", 1); written != fmt.Sprint(n) || !slices.Equal(got, []string{fmt.Sprint("t=", n)}) {
			t.Fatalf("the log ends with version %s, %q is visible, and %d was staged last", written, got, n)
		}
	}
}

// TestMatchWithStagedMessages compares pages with a map in which staged messages are set.
func TestMatchWithStagedMessages(t *testing.T) {
	r := seed.Rand(t)
	s, model, staged := New(), make(map[string]string), make(map[string]uint64)
	for step := range 5000 {
		name := randomTopic(r)
		switch k := r.IntN(6); {
		case staged[name] != 0: // the log takes it
			if s.Admit(name, staged[name], model[name] != "", math.MaxInt); model[name] == "" {
				s.Clear(name)
			} else {
				s.Set(name, withPayload(name, model[name]), Position{Index: 1})
			}
			s.Unstage(name, staged[name])
			delete(staged, name)
		case k < 4:
			model[name] = fmt.Sprint(step)
			staged[name] = s.Stage(name, withPayload(name, model[name]))
		default:
			delete(model, name)
			staged[name] = s.Stage(name, withPayload(name, ""))
		}
		if step%10 == 0 {
			compareStaged(t, r, s, model)
		}
	}
}

func compareStaged(t *testing.T, r *rand.Rand, s *Store, model map[string]string) {
	t.Helper()
	filter := randomFilter(r)
	var names, want []string
	for name := range model {
		if topic.Match(filter, name) {
			names = append(names, name)
		}
	}
	slices.SortFunc(names, func(a, b string) int { return slices.Compare(strings.Split(a, "/"), strings.Split(b, "/")) })
	for _, name := range names {
		want = append(want, name+"="+model[name])
	}
	if got := payloads(s, filter, 1+r.IntN(10)); !slices.Equal(got, want) {
		t.Fatalf("filter %q matches\n%q\nwant\n%q", filter, got, want)
	}
}

// TestAdmitRefusesExcess: there are never more messages than there may be when the log has all that entered, and none is
// refused while there is room, whatever the log takes in the end.
func TestAdmitRefusesExcess(t *testing.T) {
	const topics, maxMessages = 12, 8
	r := seed.Rand(t)
	s := New()
	type version struct {
		topic  string
		number uint64
		stays  bool
	}
	var open []version               // entered, oldest first
	comes := make(map[string]bool)   // topics that have a message when the log has all that entered
	underway := make(map[string]int) // versions of a topic that are not decided
	stored := func(topic string) bool { return s.Get(topic) != nil }
	for range 50_000 {
		if name := fmt.Sprint("t", r.IntN(topics)); len(open) < 6 && r.IntN(2) == 0 {
			v := version{topic: name, stays: r.IntN(4) > 0}
			m := withPayload(name, "")
			if v.stays {
				m = withPayload(name, "x")
			}
			if underway[name] == 0 {
				comes[name] = stored(name)
			}
			n := 0
			for i := range topics {
				if other := fmt.Sprint("t", i); underway[other] > 0 && comes[other] || underway[other] == 0 && stored(other) {
					n++
				}
			}
			want := Written
			if v.stays && !comes[name] && n >= maxMessages {
				want = Refused
			}
			v.number = s.Stage(name, m)
			if got := s.Admit(name, v.number, v.stays, maxMessages); got != want {
				t.Fatalf("of %d messages, %d are there or on their way: entry %d, want %d", maxMessages, n, got, want)
			}
			if want == Refused {
				s.Unstage(name, v.number)
				continue
			}
			comes[name] = v.stays
			underway[name]++
			open = append(open, v)
			continue
		}
		if len(open) == 0 {
			continue
		}
		v := open[0]
		open = open[1:]
		switch refused := r.IntN(10) == 0; {
		case refused:
		case v.stays:
			s.Set(v.topic, withPayload(v.topic, "x"), Position{Index: 1})
		default:
			s.Clear(v.topic)
		}
		s.Unstage(v.topic, v.number)
		underway[v.topic]--
	}
}

// Only the first page of a replay is in order with later messages, so removals must not use it up.
func TestStagedRemovalsTakeNoRoomInAPage(t *testing.T) {
	s := New()
	s.Stage("a", withPayload("a", ""))
	s.Stage("b", withPayload("b", ""))
	s.Set("c", withPayload("c", "1"), Position{Index: 1})
	if page, _, more := s.Match("#", Cursor{}, 2); len(page) != 1 || more {
		t.Errorf("the first page has %d messages; more: %t", len(page), more)
	}
}
