package endpoint

import (
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/crowd"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/turn"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint/outbox"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

const (
	// writeTimeout is how long a peer may take to receive 256 KiB before it counts as gone.
	writeTimeout = 30 * time.Second
	// closeTimeout is how long a peer may take to answer the frame that closes its connection.
	closeTimeout = 3 * time.Second
	// linger is how long the last frames may take to reach a peer whose connection ends.
	linger = time.Second
)

// A Handler is the protocol's side of one connection. It embeds a Conn. No method is called for each message.
//
// The reader is the one goroutine that serves the connection at a time. It calls HandleInput, HandleStop, HandleNotify, Shrink and
// Close, so the state that only these methods use needs no lock. A panic in any method ends the connection.
type Handler interface {
	// HandleInput is called after each read. It handles every whole frame in Conn.In, submits their work to the hub, and waits
	// while the client is over a limit. Nothing may point into Conn.In afterwards. An error ends the connection; io.EOF does so
	// without a complaint.
	HandleInput() error
	// HandleStop is called once after Stop. The connection then ends, unless the handler has called AwaitClose.
	HandleStop(cause error)
	// HandleNotify is called after Notify, and sometimes without a reason.
	HandleNotify()
	// Shrink frees memory that the handler does not need while the connection is parked.
	Shrink()
	// Close releases what the connection holds in the hub. Frames that it sends still reach the peer. The cause is never nil.
	Close(cause error)

	// HandleWritable resumes deliveries when a full outbox has room again. The outbox's writer calls it; it must not block.
	HandleWritable()
	// Tick is called once a second while the connection is live; it must not block. Revised reports whether users or permissions
	// have changed since the last tick.
	Tick(revised bool)

	// Identity returns the protocol's name with its version, and the client's id if the protocol has one. Any goroutine may call
	// it once the connection has been live.
	Identity() (protocol, clientID string)
	// HasConsumers reports whether the connection may hold deliveries that other clients could get. Any goroutine may call it.
	HasConsumers() bool
	Inspectable

	base() *Conn
}

// A Conn is one client's connection, from its first byte to its last. A handler takes it through these steps:
//
//  1. Until the login, reads have the deadline of the connect timeout, and memory counts as unauthenticated.
//  2. Admit waits for the end of an outage, and Enter connects the user to a virtual host.
//  3. Open makes the connection live: it is listed, checked every second, and parked while it is idle.
//  4. AwaitClose, in a protocol with a closing handshake, waits for the peer's answer.
//
// Idle clients are counted in millions, so the fields are ordered to leave no gaps. The front ends have tests of their sizes.
type Conn struct {
	// Immutable.
	endpoint *Endpoint
	handler  Handler
	ended    func()
	accepted time.Duration  // after Endpoint.began; a third of the size of a time.Time
	Origin   uint64         // identifies the connection in the hub
	Config   *config.Config // at the start: limits do not change under a connection
	Out      *outbox.Outbox
	Pacer    *Pacer // nil for a protocol whose reads are not paced; set before Endpoint.Run

	// Set before Open; immutable afterwards.
	Host           *hub.VirtualHost
	Access         *auth.Access
	silenceTimeout int32 // seconds; zero is never
	beatInterval   int32 // seconds; zero is no heartbeats

	// Owned by the reader.
	In       Buffer
	waits    waits
	teardown hub.Teardown
	opened   bool // Open was called: the peer is trusted with memory
	closing  bool // AwaitClose was called
	polled   bool // the connection has been parked

	// Owned by the endpoint's tick.
	wasReading bool   // at the last tick
	listener   uint16 // immutable, and here to fill a gap; its number in Config.Listeners, from 1
	traffic    heartbeat

	// Shared with other goroutines.
	Channels   atomic.Int32 // that are open
	Publishers atomic.Int32 // open channels that have published; 1 for a connection without channels that has
	Blockage   hub.Blockage
	live       atomic.Bool
	reading    atomic.Bool // the reader waits for the peer, or the connection is parked
	heard      atomic.Bool // Heard was called since the last tick
	notified   atomic.Bool
	parked     atomic.Bool // see park.go
	room       Signal      // the outbox has room again, or Notify was called
	spawned    sync.WaitGroup
	End        Ending // begun by Stop
}

func (c *Conn) base() *Conn { return c }

func (c *Conn) init(e *Endpoint, h Handler, conn net.Conn, ended func()) {
	c.endpoint, c.handler, c.ended = e, h, ended
	c.accepted, c.Origin, c.Config = time.Since(e.began), e.Hub.NewOrigin(), e.Hub.Configuration()
	c.In = Buffer{conn: conn, turn: turn.Begin()}
	c.Out = outbox.New(conn, outbox.Options{
		Limit: c.Config.Limits.OutboxBytes, WriteTimeout: writeTimeout, OnWritable: c.onWritable, OnError: c.onWriteError, OnWrite: e.wire.OnWrite,
	})
}

// Since returns when the connection was accepted.
func (c *Conn) Since() time.Time { return c.endpoint.began.Add(c.accepted) }

// Credentials returns the credentials that the connection itself has, apart from a certificate: the peer's address and the listener.
func (c *Conn) Credentials() auth.Credentials {
	return auth.Credentials{Peer: c.Peer(), Relayed: isRelayed(c.In.conn), Listener: c.Listener()}
}

// Listener returns the entry of Config.Listeners that has accepted the connection; empty if none has.
func (c *Conn) Listener() string {
	if c.listener == 0 {
		return ""
	}
	return c.Config.Listeners[c.listener-1]
}

// GiveWay lets the open connections go first. A login calls it before a step that a whole crowd of logins may take at the same moment.
func (c *Conn) GiveWay() { c.endpoint.logins.Wait() }

// Enter connects an authenticated user to the virtual host of an access, and ends the deadline of the login. Size is ParkedBytes or
// ReaderBytes, plus what the connection keeps of its handshake.
func (c *Conn) Enter(access *auth.Access, size int) error {
	if err := c.openAccount(access.Account(), size+access.MemoryBytes()); err != nil {
		return err
	}
	host, err := c.endpoint.Hub.Connect(access)
	if err != nil {
		c.auditRefusal("login refused", access, err)
		return err
	}
	if access.IsDelegated() {
		access.AskUntil(c.End.Done())
	}
	if c.endpoint.Audit != nil && access.ClientID() == "" { // MQTT clients declare nothing
		access.SetRecorder(c.actor(access).Topology(host.Name(), c.Origin))
	}
	c.Access, c.Host = access, host
	return c.resumeReads()
}

// Open makes the connection live. The peer counts as gone after silenceTimeout whole seconds without a call of Heard, and gets a
// heartbeat after beatInterval seconds without a byte. Zero turns either off.
func (c *Conn) Open(silenceTimeout, beatInterval int32) {
	c.opened, c.silenceTimeout, c.beatInterval = true, silenceTimeout, beatInterval
	c.Heard()
	crowd.Leave()
	c.endpoint.live.Add(1)
	c.live.Store(true)
	c.auditLogin("login")
	c.stopIfBanned(0) // since its login, while the tick skipped it
}

// Live reports whether the connection is open and listed. Other goroutines may then read the fields that the login has set.
func (c *Conn) Live() bool { return c.live.Load() }

// Unlist ends the time in which the connection is live. It is called after Handler.Close at the latest.
func (c *Conn) Unlist() {
	if c.live.Swap(false) {
		c.endpoint.live.Add(-1)
	}
}

// AwaitClose gives the peer closeTimeout to answer the frame that closes the connection. Reads continue also after Stop.
func (c *Conn) AwaitClose() {
	c.closing = true
	c.Unlist()
	timeout := closeTimeout
	if c.End.Begun() && errors.Is(c.End.Cause(), errStalled) { // others wait for the memory, and the peer would not answer
		timeout = 0
	}
	c.In.conn.SetReadDeadline(time.Now().Add(timeout)) //nolint:errcheck // a closed connection fails the next read
}

// RemoveExclusive removes the connection's exclusive queues. It is idempotent.
func (c *Conn) RemoveExclusive() { c.teardown.RemoveExclusive(c.Host, c.Origin) }

// Leave undoes Enter, so that the user may connect again. It is idempotent, and is called after Handler.Close at the latest.
func (c *Conn) Leave() { c.teardown.Disconnect(c.Host, c.Access) }

// Stop asks the connection to end in its protocol's own way; the first cause counts. It does not block.
func (c *Conn) Stop(cause error) {
	if _, ok := cause.(*crash.Panic); ok { // other causes are logged when the connection has ended
		crash.Log(c.endpoint.Logger, "connection closed after an internal error; please report it", cause, "connection", c)
	}
	if c.End.Begin(cause) {
		interrupt(c.In.conn)
		c.wake()
	}
}

// Cut closes the socket of a peer that has had its time.
func (c *Conn) Cut() { c.In.conn.Close() } //nolint:errcheck // nothing depends on it

// Notify has the reader of a live connection call HandleNotify. It does not block.
func (c *Conn) Notify() {
	c.notified.Store(true)
	c.room.Raise()
	interrupt(c.In.conn)
	c.wake()
}

// Spawn runs a function that ends soon, or after Stop, in a goroutine. The connection ends only after the function.
func (c *Conn) Spawn(f func()) {
	c.spawned.Go(func() { // ends as f does
		defer crash.Contain(c)
		f()
	})
}

// serve is the reader. It returns when the connection has ended or is parked.
func (c *Conn) serve() {
	defer crash.Contain(c)
	parked, err := c.run()
	if parked { // the connection is not this goroutine's any more
		return
	}
	if !c.opened {
		crowd.Leave()
	}
	if c.End.Begun() {
		err = c.End.Cause()
	}
	crash.Each(c,
		func() { c.handler.Close(err) },
		func() { c.End.Begin(err) }, // ends the waits of its publishers
		c.In.release,                // others may wait for the memory of a large message
		c.Leave,
		c.leavePoller,
		c.Unlist, // the peer may keep its side open for some time
		func() { c.Out.Close(linger) },
		c.spawned.Wait,
	)
	c.In.account.Close()
	c.endpoint.remove(c)
	c.ended()
}

// run reads and has the handler work until the connection is parked or must end.
func (c *Conn) run() (parked bool, err error) {
	defer crash.Contain(c)
	if !c.opened {
		err = c.beginLogin()
	}
	for err == nil {
		if c.End.Begun() && !c.closing {
			if c.handler.HandleStop(c.End.Cause()); !c.closing {
				break
			}
		}
		switch parked, err = c.read(); {
		case parked:
			return true, nil
		case err == nil:
			if err = c.handler.HandleInput(); err == nil {
				c.waitWritable(notifiable)
			}
		case c.closing: // the peer has not answered, which is no further fault
			err = io.EOF
		case interrupted(err) && c.End.Begun():
			err = nil
		case interrupted(err) && c.opened: // by Notify: an open connection has no deadline
			if err = c.resumeReads(); err == nil {
				c.handleNotify()
			}
		}
	}
	return false, err
}

func (c *Conn) beginLogin() error {
	crowd.Join()
	if err := c.openAccount(budget.Unauthenticated, ReaderBytes); err != nil {
		return err
	}
	return c.In.conn.SetReadDeadline(c.Since().Add(c.Config.Limits.ConnectTimeout()))
}

// read waits for bytes, or parks the connection until there are some.
func (c *Conn) read() (parked bool, err error) {
	c.reading.Store(true)
	ready := false
	if c.opened && !c.closing && c.waits.quiet() && len(c.In.Unread()) == 0 && c.In.canWait() {
		c.In.release()
		if ready, err = c.In.tryReceive(); !ready && err == nil && c.park() {
			return true, nil
		}
	}
	if !ready && err == nil {
		err = c.Fill()
	}
	c.reading.Store(false)
	c.waits.add(c.endpoint.Seconds())
	return false, err
}

// resumeReads takes off the read deadline, or undoes interrupt, unless the connection must end.
func (c *Conn) resumeReads() error {
	err := c.In.conn.SetReadDeadline(time.Time{})
	if err == nil && c.End.Begun() {
		interrupt(c.In.conn) // Stop may have come before the deadline was taken off
	}
	return err
}

func (c *Conn) handleNotify() {
	c.notified.Store(false)
	c.handler.HandleNotify()
}

func (c *Conn) onWritable() {
	c.room.Raise()
	c.handler.HandleWritable()
}

// WaitWritable blocks the reader while the outbox is full, or until Stop: a peer that does not read its answers is not read either.
// The Conn waits so after each HandleInput. A handler calls it before a request with a large answer.
func (c *Conn) WaitWritable() { c.waitWritable(!notifiable) }

// notifiable lets waitWritable call HandleNotify, which is safe only between two calls of HandleInput.
const notifiable = true

func (c *Conn) waitWritable(mayNotify bool) {
	if !c.Out.Full() {
		return
	}
	room, done := c.room.Channel(), c.End.Done()
	for c.Out.Full() {
		if mayNotify && c.notified.Load() {
			c.handleNotify()
			continue
		}
		select {
		case <-room:
		case <-done:
			return
		}
	}
}
