package endpoint

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
)

var errSilent = errors.New("silent")

// A peer is the handler of a protocol in which each read is a command.
type peer struct {
	Conn
	client net.Conn
	done   chan struct{} // closed when the connection has ended

	backpressure Backpressure
	cause        error    // of Close
	stops        int      // calls of HandleStop
	notes        int      // calls of HandleNotify
	reads        int      // calls of HandleInput
	revised      []uint32 // seconds in which Tick was told so
}

func (p *peer) HandleInput() error {
	command := string(p.In.Unread())
	p.In.Take(len(command))
	p.reads++
	switch command {
	case "open":
		return p.logIn(0, 0)
	case "beat":
		return p.logIn(5, 2)
	case "fill":
		p.Out.Write(make([]byte, 2*p.Config.Limits.OutboxBytes))
	case "stall": // until the socket is closed
		for _, err := p.In.conn.Write([]byte("unread")); err == nil; {
			_, err = p.In.conn.Write([]byte("unread"))
		}
	}
	return nil
}

func (p *peer) logIn(silenceTimeout, beatInterval int32) error {
	access, err := p.endpoint.Hub.Authority().Authenticate(context.Background(), auth.Credentials{
		User: "guest", Password: "guest", VirtualHost: "/", Peer: netip.IPv6Loopback(),
	})
	if err == nil {
		err = p.Enter(access, ParkedBytes)
	}
	if err == nil {
		p.Open(silenceTimeout, beatInterval)
	}
	return err
}

func (p *peer) HandleStop(error)           { p.stops++ }
func (p *peer) HandleNotify()              { p.notes++ }
func (p *peer) HandleWritable()            { p.backpressure.Freed() }
func (p *peer) Shrink()                    {}
func (p *peer) Close(cause error)          { p.cause = cause }
func (p *peer) Identity() (string, string) { return "test", "" }

func (p *peer) Tick(revised bool) {
	if revised {
		p.revised = append(p.revised, p.endpoint.Seconds())
	}
}

// send has the handler handle a command.
func (p *peer) send(command string) {
	io.WriteString(p.client, command) //nolint:errcheck // the tests look at the handler
	synctest.Wait()
}

// start returns an endpoint in a bubble of package synctest.
func start(t *testing.T) *Endpoint { return startWith(t, nil) }

// startWith is start with a shedder, which may be nil.
func startWith(t *testing.T, shedder *Shedder) *Endpoint {
	logger := slog.New(slog.DiscardHandler)
	h := hubtest.Open(t, hub.Options{Config: config.Default(), Logger: logger})
	e := New(Options{Hub: h, Logger: logger, Shedder: shedder}, Wire{Name: "test", Heartbeat: []byte("♥"), ErrSilent: errSilent})
	e.Start()
	t.Cleanup(func() {
		if err := errors.Join(e.Shutdown(context.Background()), h.Close(context.Background())); err != nil {
			t.Error(err)
		}
	})
	return e
}

// connect returns a connection that has handled some commands.
func connect(e *Endpoint, commands ...string) *peer {
	client, server := net.Pipe()
	p := &peer{client: client, done: make(chan struct{})}
	go e.Run(p, server, "", func() { close(p.done) }) // ends with Shutdown at the latest
	synctest.Wait()
	for _, command := range commands {
		p.send(command)
	}
	return p
}

func TestShutdown(t *testing.T) {
	for name, unresponsive := range map[string]bool{"in order": false, "cut": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := start(t)
				peers := []*peer{connect(e), connect(e, "open"), connect(e)}
				peers[0].send("open")
				if list := e.Connections(); len(list) != 2 || list[0].ID != peers[0].Origin || list[1].ID != peers[1].Origin || e.Count() != 2 {
					t.Errorf("connections %+v, count %d", list, e.Count())
				}
				if unresponsive {
					peers[1].send("stall")
				}
				ctx, cancel := context.WithTimeout(context.Background(), time.Second)
				defer cancel()
				if err := e.Shutdown(ctx); unresponsive != errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("shutdown says %v", err)
				}
				<-e.Stopping()
				if late := connect(e, "open"); late.reads > 0 {
					t.Error("a late connection is served")
				}
				for _, p := range peers {
					if <-p.done; p.cause != ErrShutdown || p.stops != 1 {
						t.Errorf("stopped %d times because of %v", p.stops, p.cause)
					}
				}
			})
		})
	}
}

func TestPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t)
		early := connect(e, "open")
		e.Pause()
		if <-early.done; early.cause != ErrShutdown || e.Count() != 0 {
			t.Errorf("stopped because of %v, %d are left", early.cause, e.Count())
		}
		if connect(e, "open").reads > 0 {
			t.Error("a connection is served meanwhile")
		}
		e.Resume()
		if !connect(e, "open").Live() {
			t.Error("no connection is let in afterwards")
		}
	})
}

// TestNotify: the reader hears of it while it waits for its peer or for room, and reads on afterwards.
func TestNotify(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := connect(start(t), "open")
		for i, command := range []string{"nothing", "fill"} {
			p.send(command)
			p.Notify()
			if synctest.Wait(); p.notes != i+1 || p.reads != i+2 {
				t.Errorf("after %q: %d notes, %d reads", command, p.notes, p.reads)
			}
		}
	})
}

// resumer counts how often it was resumed.
type resumer struct{ times int }

func (r *resumer) Resume() { r.times++ }

// TestBackpressure: consumers and the reader wait while the outbox is full, and continue when it is not, or when the connection ends.
func TestBackpressure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := connect(start(t), "open")
		var consumer resumer
		if !p.backpressure.Writable(&consumer, p.Out) {
			t.Error("no room in an empty outbox")
		}
		if p.send("fill"); p.backpressure.Writable(&consumer, p.Out) {
			t.Error("room in a full outbox")
		}
		go io.WriteString(p.client, "fill") //nolint:errcheck // ends when it is read
		if synctest.Wait(); p.reads != 2 {
			t.Error("the reader goes on while the outbox is full")
		}
		if _, err := io.CopyN(io.Discard, p.client, int64(2*p.Config.Limits.OutboxBytes)); err != nil {
			t.Fatal(err)
		}
		if synctest.Wait(); consumer.times != 1 || p.reads != 3 {
			t.Errorf("resumed %d times, %d reads", consumer.times, p.reads)
		}
		p.Stop(io.EOF)
		<-p.done
	})
}

func TestFullSocketsAreShedWhileSocketsExceedTheirMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var excess atomic.Int64
		e := startWith(t, &Shedder{Excess: func() int64 { return excess.Swap(0) }})
		idle, deaf := connect(e, "open"), []*peer{connect(e, "open", "fill"), connect(e, "open", "fill"), connect(e, "open", "fill")}
		ended := func() (n int) {
			time.Sleep(5 * time.Second) // of the bubble's clock
			synctest.Wait()
			for _, p := range deaf {
				if errors.Is(p.cause, errSocketMemory) {
					n++
				}
			}
			return n
		}
		if n := ended(); n != 0 {
			t.Errorf("%d connections have ended without an excess", n)
		}
		excess.Store(2 * fullSocketBytes)
		if n := ended(); n != 2 {
			t.Errorf("%d connections have ended for the excess of two", n)
		}
		excess.Store(1 << 30)
		if n := ended(); n != 3 || idle.cause != nil {
			t.Errorf("%d connections have ended for a large excess, and the idle one with %v", n, idle.cause)
		}
	})
}
