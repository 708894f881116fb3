package endpoint

import (
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// TestHeartbeat: silence counts from the last byte that came, and heartbeats are due when nothing was written for so long.
func TestHeartbeat(t *testing.T) {
	var p heartbeat
	for i, heard := range []bool{false, false, true, false, false, false} {
		if got, want := p.silence(heard), []int32{1, 2, 0, 1, 2, 3}[i]; got != want {
			t.Errorf("look %d: silent for %d, want %d", i, got, want)
		}
	}
	var due []int
	for i, written := range []uint64{0, 0, 5, 5, 5, 6, 6, 6, 6} {
		if p.due(written, 2) {
			due = append(due, i)
		}
	}
	if want := []int{1, 4, 7}; !slices.Equal(due, want) {
		t.Errorf("due at %v, want %v", due, want)
	}
}

// TestTick: each tick learns whether the users have changed since the tick before, and the last tick is before Shutdown.
func TestTick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t)
		p := connect(e, "open")
		time.Sleep(3*time.Second + time.Millisecond)
		user, err := object.New(object.KindUser, "", "new", object.UserSpec{})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := e.Hub.Apply(t.Context(), "", []object.Change{{Object: user}}, hub.ApplyOptions{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		if err := e.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		if e.Seconds() != 5 || !slices.Equal(p.revised, []uint32{4}) {
			t.Errorf("%d ticks, changes in %v", e.Seconds(), p.revised)
		}
	})
}

// TestSilence: a peer gets heartbeats, and is gone when it has been silent for its whole timeout.
func TestSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := connect(start(t), "beat")
		began := time.Now()
		got, err := io.ReadAll(p.client)
		if took := time.Since(began); string(got) != "♥♥" || err != nil || p.cause != errSilent || took != 6*time.Second {
			t.Errorf("got %q, %v; ended by %v after %v", got, err, p.cause, took)
		}
	})
}
