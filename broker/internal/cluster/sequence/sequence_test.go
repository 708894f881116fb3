package sequence

import (
	"bytes"
	"fmt"
	"reflect"
	"testing"
	"time"
)

var origin = Origin{Member: 2, Process: 77}

func newSender(requests ...string) *Sender[string] {
	s := NewSender[string](origin)
	s.Follow(1)
	s.SetLease(5)
	for _, r := range requests {
		s.Add(r, 1)
	}
	return s
}

func expectSent(t *testing.T, s *Sender[string], now time.Duration, want string) {
	t.Helper()
	got := ""
	for h, r, ok := s.Next(now); ok; h, r, ok = s.Next(now) {
		got += fmt.Sprint(r, h.Number)
	}
	if got != want {
		t.Fatalf("sent %q, want %q", got, want)
	}
}

func expectDone(t *testing.T, s *Sender[string], r Response, want string) {
	t.Helper()
	got := ""
	s.Receive(r, 0, func(r string, refusals []Refusal) { got += fmt.Sprint(r, refusals) })
	if got != want {
		t.Fatalf("done %q, want %q", got, want)
	}
}

func TestSenderRepeatsRequestsWithoutOutcome(t *testing.T) {
	s := newSender("a", "b")
	expectSent(t, s, 0, "a1b2")
	expectDone(t, s, Response{1, Watermark{Origin: origin, Last: 1}}, "a[]")
	s.Add("c", 1)
	s.Add("d", 1)
	expectSent(t, s, resendTimeout-1, "c3d4")
	expectSent(t, s, resendTimeout, "b2c3d4")
	s.Follow(2)
	expectSent(t, s, resendTimeout, "b2c3d4")
	s.SetLease(0)
	expectSent(t, s, time.Hour, "")
	s.SetLease(6)
	expectSent(t, s, time.Hour, "b2c3d4")
}

func TestSenderTakesEachOutcomeOnce(t *testing.T) {
	s := newSender("a", "b", "c", "d")
	w := Watermark{Origin: origin, Last: 1, Refusals: []Refusal{{1, 7, 1}}}
	expectDone(t, s, Response{2, w}, "a[{1 7 1}]")
	w.Last, w.Refusals = 3, append(w.Refusals, Refusal{3, 8, 1}, Refusal{3, 9, 1})
	expectDone(t, s, Response{1, w}, "") // a deposed leader
	expectDone(t, s, Response{2, Watermark{Origin: Origin{2, 76}, Last: 3}}, "")
	expectDone(t, s, Response{2, Watermark{Origin: origin, Last: 5}}, "")
	expectDone(t, s, Response{2, w}, "b[]c[{3 8 1} {3 9 1}]")
	expectDone(t, s, Response{2, w}, "")
	expectSent(t, s, 0, "d4")
}

func TestWindow(t *testing.T) {
	s := newSender()
	s.Add("a", 2*maxWindow)
	s.Add("b", 1)
	if expectSent(t, s, 0, "a1"); !s.Full() {
		t.Error("the window is not full")
	}
	expectDone(t, s, Response{1, Watermark{Origin: origin, Last: 1}}, "a[]")
	if expectSent(t, s, 0, "b2"); s.Full() {
		t.Error("the window is still full")
	}
}

func TestAdmission(t *testing.T) {
	var applied Watermarks
	applied.Advance(Watermark{Origin: origin, Last: 3})
	applied.Fence(Fence{2, 4})
	a, successor := NewAdmission(9, &applied), Origin{2, 78}
	expect := func(what string, h Header, want Verdict) {
		t.Helper()
		if got := a.Admit(h); got != want {
			t.Errorf("%s: verdict %d, want %d", what, got, want)
		}
	}
	expect("in the log", Header{origin, 3, 0, 9, 5}, Duplicate)
	expect("after a gap", Header{origin, 5, 0, 9, 5}, Dropped)
	expect("another term", Header{origin, 4, 0, 8, 5}, Dropped)
	expect("fenced in the log", Header{origin, 4, 0, 9, 4}, Dropped)
	expect("the next", Header{origin, 4, 0, 9, 5}, Admitted)
	expect("proposed", Header{origin, 4, 0, 9, 5}, Duplicate)
	if !a.Fence(Fence{2, 5}) || a.Fence(Fence{2, 5}) {
		t.Error("a fence is not proposed once")
	}
	expect("fenced by a proposal", Header{origin, 5, 0, 9, 5}, Dropped)
	expect("the first of another process", Header{successor, 1, 0, 9, 6}, Admitted)
	if applied.Of(origin).Last != 3 {
		t.Error("the admission has changed the applied state")
	}
}

func TestRefusalsStayUntilReceived(t *testing.T) {
	var ws Watermarks
	ws.Advance(Watermark{origin, 1, 0, []Refusal{{1, 7, 1}}})
	ws.Advance(Watermark{origin, 2, 0, []Refusal{{2, 8, 1}}})
	ws.Advance(Watermark{origin, 3, 1, nil})
	var restored Watermarks
	if _, err := restored.Decode(ws.Append(nil)); err != nil {
		t.Fatal(err)
	}
	if got, want := restored.Of(origin), (Watermark{origin, 3, 1, []Refusal{{2, 8, 1}}}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestRequestAllocatesNothing(t *testing.T) {
	var (
		ws     Watermarks
		record Watermark
		entry  []byte
	)
	s, a := newSender(), NewAdmission(1, &ws)
	allocations := testing.AllocsPerRun(100, func() {
		s.Add("a", 1)
		h, _, _ := s.Next(0)
		a.Admit(h)
		w := h.Watermark([]Refusal{{h.Number, 1, 1}})
		entry = w.Append(entry[:0])
		if _, err := record.Decode(entry); err != nil {
			t.Fatal(err)
		}
		ws.Advance(record)
		s.Receive(Response{1, ws.Of(origin)}, 0, func(string, []Refusal) {})
	})
	if allocations > 0 || s.Len() > 0 {
		t.Errorf("%v allocations, %d requests left", allocations, s.Len())
	}
}

type encoded interface {
	Append([]byte) []byte
	Decode([]byte) ([]byte, error)
}

// fuzzCodec checks that whatever is decoded survives another encoding.
func fuzzCodec(f *testing.F, seed, one, other encoded) {
	f.Add(seed.Append(nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		if _, err := one.Decode(data); err != nil {
			return
		}
		encoded := one.Append(nil)
		if rest, err := other.Decode(encoded); err != nil || len(rest) > 0 || !bytes.Equal(other.Append(nil), encoded) {
			t.Errorf("%v becomes %v and %x: %v", one, other, rest, err)
		}
	})
}

func FuzzWatermark(f *testing.F) {
	fuzzCodec(f, &Watermark{origin, 3, 1, []Refusal{{2, 8, 1}}}, new(Watermark), new(Watermark))
}

func FuzzFence(f *testing.F) { fuzzCodec(f, &Fence{2, 300}, new(Fence), new(Fence)) }

func FuzzWatermarks(f *testing.F) {
	var ws Watermarks
	ws.Advance(Watermark{origin, 3, 1, []Refusal{{2, 8, 1}}})
	ws.Fence(Fence{3, 9})
	fuzzCodec(f, &ws, new(Watermarks), new(Watermarks))
}
