package endpoint

import (
	"errors"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/internal/testkit/sockets"
)

// TestPacer runs a pacer for five minutes against models of clients.
func TestPacer(t *testing.T) {
	const length, unlimited = 5 * time.Minute, 1 << 30
	for name, x := range map[string]struct {
		every        time.Duration // between two frames, while the window has room
		size, window int           // bytes of a frame; frames for which the client needs no response
		pauses       bool
	}{
		"stream of small frames":   {20 * time.Microsecond, 100, unlimited, true},
		"wide window":              {20 * time.Microsecond, 100, 100, true},
		"window of 0.8 pauses":     {20 * time.Microsecond, 100, 40, false},
		"narrow window":            {20 * time.Microsecond, 100, 20, false},
		"request and response":     {50 * time.Microsecond, 100, 1, false},
		"two thousand each second": {500 * time.Microsecond, 100, unlimited, false},
		"batches":                  {200 * time.Microsecond, 8000, unlimited, false},
	} {
		var p Pacer
		var now, paused time.Duration
		for now < length {
			frames, took := 1, x.every
			if p.pausing() {
				frames, took = min(int(pause/x.every), x.window), pause
				paused += pause
			}
			now += took
			p.add(frames*x.size, now)
		}
		if share := float64(paused) / float64(length); x.pauses && share < 0.9 || !x.pauses && share > 0.03 {
			t.Errorf("%s: the reader pauses for %.1f %% of the time", name, 100*share)
		}
	}
}

func TestPacerStopsWhenThePeerIsSilent(t *testing.T) {
	p := Pacer{baseline: 0.01, bytes: 1 << 20, reads: 100}
	if p.add(100, time.Second/2); p.pausing() {
		t.Error("the reader goes on pausing")
	}
}

func TestPacerLeavesSeveralBusyLinksAlone(t *testing.T) {
	var p Pacer
	for i := range 10_000 {
		p.Count(uint64(i % 50 / 49))
		if p.add(100, time.Duration(i)*20*time.Microsecond); p.pausing() {
			t.Fatalf("the reader pauses after %d reads", i)
		}
	}
}

// A parked connection is woken by its poller alone, so no way out of a pause may leave the socket muted.
func TestInterruptedPauseRestoresTheLowWaterMark(t *testing.T) {
	l := sockets.Listen(t)
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close() //nolint:errcheck // likewise
	in, p := Buffer{conn: conn}, Pacer{baseline: 1}
	in.canWait()
	interrupt(conn)
	if err := p.receive(&in); !interrupted(err) {
		t.Fatalf("receive returned %v", err)
	}
	mark := 0
	closed := in.raw.Control(func(fd uintptr) { mark, err = syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVLOWAT) })
	if err := errors.Join(closed, err); err != nil || mark != 1 {
		t.Errorf("the mark is %d: %v", mark, err)
	}
}
