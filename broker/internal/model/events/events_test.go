package events

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestVersionsOfEventsGrow(t *testing.T) {
	e := NewQueue[int]()
	var last int64
	for _, now := range []int64{1000, 1000, 1001, 999, 5, 2000, 2000} { // a clock may stand still and go back
		v, ok := e.Put(now, Queued[int]{})
		if !ok || v != e.list[len(e.list)-1].Event.Version {
			t.Fatalf("Put returns version %d and %t", v, ok)
		}
		if v <= last || now == 2000 && v < 2_000_000 {
			t.Errorf("version %d at %d after %d", v, now, last)
		}
		last = v
	}
}

func TestEventsAreBounded(t *testing.T) {
	e := NewQueue[int]()
	for i := range MaxWaiting {
		if _, ok := e.Put(int64(i), Queued[int]{}); !ok {
			t.Fatalf("no room for event %d", i)
		}
	}
	if _, ok := e.Put(0, Queued[int]{}); ok {
		t.Error("there is room for one more")
	}
	if n := len(e.Take(nil)); n != MaxWaiting {
		t.Errorf("took %d events, want %d", n, MaxWaiting)
	}
	if _, ok := e.Put(0, Queued[int]{}); !ok {
		t.Error("no room after they were taken")
	}
	e.closed = true
	if _, ok := e.Put(0, Queued[int]{}); ok {
		t.Error("takes events after it was closed")
	}
	if n := len(e.Take(nil)); n != 1 || e.Take(nil) != nil {
		t.Errorf("took %d events after it was closed, want the one that came before", n)
	}
}

func FuzzTopicLevel(f *testing.F) {
	for _, s := range []string{"sensor-1", "a/b+c#d%e*", "\x00\x1f\x7f", "é漢", strings.Repeat("/", 500), strings.Repeat("é", 600)} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, id string) {
		if id == "" || !utf8.ValidString(id) {
			return // no client id
		}
		e := Event{Kind: object.EventConnected, ClientID: id}
		name := e.Topic()
		if err := topic.CheckName(name, 4); err != nil {
			t.Fatalf("topic %q of client %q: %v", name, id, err)
		}
		if parts := strings.Split(name, "/"); len(parts) != 4 || parts[2] == "" || len(parts[2]) > maxLevelBytes+2 {
			t.Fatalf("topic %q of client %q", name, id)
		}
	})
}

func TestTopicLevelDistinguishesClients(t *testing.T) {
	for id, want := range map[string]string{
		"sensor-1.a:b": "sensor-1.a:b", "a/b": "a%2Fb", "a%2Fb": "a%252Fb", "+": "%2B", "#": "%23", "*": "%2A", "a\tb": "a%09b", "$a é": "$a é",
	} {
		if got := topicLevel(id); got != want {
			t.Errorf("level of %q: %q, want %q", id, got, want)
		}
	}
}
