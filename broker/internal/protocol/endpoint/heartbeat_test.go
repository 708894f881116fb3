package endpoint

import (
	"errors"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/objecttest"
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
		user := objecttest.New(t, object.KindUser, "", "new", object.UserSpec{})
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

// A watchedConn calls a function whenever it is asked for its peer.
type watchedConn struct {
	net.Conn
	onAsked func()
}

func (c watchedConn) RemoteAddr() net.Addr {
	c.onAsked()
	return c.Conn.RemoteAddr()
}

// TestBansAreCheckedOnceAndWithoutTheLock: clients connect and leave while the open connections are compared with new bans.
func TestBansAreCheckedOnceAndWithoutTheLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t)
		var asked, locked atomic.Int32
		client, server := net.Pipe()
		p := &peer{client: client}
		go e.Run(p, watchedConn{server, func() { // ends with Shutdown at the latest
			if asked.Add(1); e.mu.TryLock() {
				e.mu.Unlock()
			} else {
				locked.Add(1)
			}
		}}, "", func() {})
		p.send("open")
		ban := func(users ...string) {
			var changes []object.Change
			for _, user := range users {
				changes = append(changes, object.Change{Object: object.Object{Key: object.Key{Kind: object.KindBan}, Spec: []byte(`{"user": "` + user + `"}`)}})
			}
			if _, err := e.Hub.Apply(t.Context(), "", changes, hub.ApplyOptions{}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * time.Second)
			synctest.Wait()
		}
		asked.Store(0)
		locked.Store(0)
		if ban("a", "b", "c"); asked.Load() != 1 || locked.Load() != 0 || p.End.Begun() {
			t.Errorf("%d checks, %d of them under the lock", asked.Load(), locked.Load())
		}
		if ban("guest"); !errors.Is(p.cause, ErrBanned) {
			t.Errorf("the banned connection ends with %v", p.cause)
		}
	})
}
