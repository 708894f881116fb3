// Package outage has what the tests of links need to check that no confirmed message is lost: a line between two brokers that can be
// cut, and a record of what was confirmed.
package outage

import (
	"flag"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

var cutFor = flag.Duration("outage.cut", 30*time.Second, "how long the line between two brokers is cut")

// A Line carries TCP connections to a broker. While it is cut, no byte passes and no connection is closed, as when packets are lost.
type Line struct {
	listener net.Listener
	cuts     atomic.Int64 // odd while the line is cut
}

// NewLine returns a line to the address that a function returns for each connection. It ends with the test.
func NewLine(t *testing.T, to func() string) *Line {
	l := &Line{listener: process.Must(net.Listen("tcp", "127.0.0.1:0"))}
	var running sync.WaitGroup
	t.Cleanup(func() {
		process.Check(t, l.listener.Close())
		running.Wait()
	})
	running.Go(func() {
		for {
			near, err := l.listener.Accept()
			if err != nil {
				return
			}
			running.Go(func() { l.carry(t, near, to()) })
		}
	})
	return l
}

// Address returns the near end of the line.
func (l *Line) Address() string { return l.listener.Addr().String() }

// Cut cuts the line for the time of the flag outage.cut. The connections from before, and from meanwhile, stay dead.
func (l *Line) Cut(t *testing.T) {
	t.Logf("the line is cut for %v", *cutFor)
	l.cuts.Add(1)
	<-time.After(*cutFor)
	l.cuts.Add(1)
}

func (l *Line) carry(t *testing.T, near net.Conn, to string) {
	defer near.Close() //nolint:errcheck // the connection ends
	began := l.cuts.Load()
	far, err := net.Dial("tcp", to)
	if err != nil {
		return
	}
	defer far.Close() //nolint:errcheck // the same
	isDead := func() bool { return began%2 == 1 || l.cuts.Load() != began }
	ended := make(chan struct{}, 2)
	for _, way := range [][2]net.Conn{{near, far}, {far, near}} {
		go func() { // ends when its connection is closed
			io.Copy(lossy{way[1], isDead}, way[0]) //nolint:errcheck // either end may fail
			// One end of a dead connection does not learn that the other has given up.
			if !isDead() {
				way[1].(*net.TCPConn).CloseWrite() //nolint:errcheck // the same
			}
			ended <- struct{}{}
		}()
	}
	for range 2 { // what a broker has sent before its end still arrives
		select {
		case <-ended:
		case <-t.Context().Done():
		}
	}
}

type lossy struct {
	io.Writer
	isDead func() bool
}

func (w lossy) Write(b []byte) (int, error) {
	if w.isDead() {
		return len(b), nil
	}
	return w.Writer.Write(b)
}

// A Ledger has the numbered messages of one publisher. Its methods are safe for concurrent use.
type Ledger struct {
	Name string

	mu                   sync.Mutex
	missing              map[int]bool // confirmed, and not received
	received             map[int]bool
	next                 int
	confirmed, repeated  int
	highest, overtakings int
}

// NewLedger returns an empty ledger.
func NewLedger(name string) *Ledger {
	return &Ledger{Name: name, missing: make(map[int]bool), received: make(map[int]bool)}
}

// Next returns the number of a new message.
func (l *Ledger) Next() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.next++
	return l.next
}

// Confirmed records that the publisher's broker has confirmed a message.
func (l *Ledger) Confirmed(n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.confirmed++; !l.received[n] {
		l.missing[n] = true
	}
}

// Received records that a message has arrived at the other broker's consumer.
func (l *Ledger) Received(n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.received[n]:
		l.repeated++
	case n < l.highest:
		l.overtakings++
	}
	l.received[n], l.highest = true, max(l.highest, n)
	delete(l.missing, n)
}

// arrived reports whether a message after a number has arrived.
func (l *Ledger) arrived(after int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.highest > after
}

func (l *Ledger) isComplete() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.missing) == 0
}

// recoveryTimeout bounds the wait for links that come back, and move what has gathered.
const recoveryTimeout = 5 * time.Minute

// AwaitFlow waits until each ledger has received a message that is published from now on.
func AwaitFlow(t *testing.T, when string, ledgers []*Ledger) {
	t.Helper()
	began, waiting, last := time.Now(), make(map[*Ledger]int), ""
	for _, l := range ledgers {
		waiting[l] = l.Next()
	}
	caughtUp := poll.Within(recoveryTimeout).Every(50 * time.Millisecond).Holds(func() bool {
		for l, from := range waiting {
			if last = l.Name; !l.arrived(from) {
				return false
			}
			delete(waiting, l)
		}
		return true
	})
	if !caughtUp {
		t.Fatalf("%s: no new message has arrived %s", last, when)
	}
	t.Logf("all links have caught up %v %s; %s was the last", time.Since(began).Round(time.Millisecond), when, last)
}

// Verify waits for the confirmed messages, after the publishers have stopped.
func Verify(t *testing.T, ledgers []*Ledger) {
	t.Helper()
	deadline := time.Now().Add(recoveryTimeout)
	for _, l := range ledgers {
		poll.Within(time.Until(deadline)).Every(50 * time.Millisecond).Holds(l.isComplete)
		l.mu.Lock()
		report := t.Logf
		if len(l.missing) > 0 || l.confirmed == 0 {
			report = t.Errorf
		}
		report("%s: %d confirmed, %d lost, %d duplicates, %d overtaken", l.Name, l.confirmed, len(l.missing), l.repeated, l.overtakings)
		l.mu.Unlock()
	}
}

// Repeat runs a client again whenever it ends, as one that reconnects does, until stop is called or the test ends.
func Repeat(t *testing.T, client func(stopped <-chan struct{})) (stop func()) {
	stopped := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		for {
			client(stopped)
			select {
			case <-stopped:
				return
			case <-time.After(100 * time.Millisecond):
			}
		}
	})
	stop = sync.OnceFunc(func() {
		close(stopped)
		running.Wait()
	})
	t.Cleanup(stop)
	return stop
}
