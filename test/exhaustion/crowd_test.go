package exhaustion

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/object"
)

const (
	// maxSockets keeps the greedy clients below a usual limit of open files. They compete for memory, not for limits.connections.
	maxSockets = 12_000
	// maxLogins is how many clients of an episode log in at once.
	maxLogins = 32
	// socketBuffer is small, so that what a client does not read stays with the broker.
	socketBuffer = 128 * kib
	flushBytes   = 32 * kib

	// large is the size of the largest messages; it leaves room for their headers within the limits.
	large = 16*mib - 64*kib
)

// filler is the content of all payloads and long names.
var filler = []byte(strings.Repeat("x", 16*mib))

// padded returns a name that is filled up to a size.
func padded(name string, size int) string { return name + string(filler[:size-len(name)]) }

// A crowd is all greedy clients of a broker.
type crowd struct {
	broker  *broker
	tally   tally
	sockets atomic.Int32

	mu   sync.Mutex
	sent map[string]*[tenants]atomic.Int64 // guarded by mu; bytes by behaviour and virtual host, since the latter's reset
}

func newCrowd(b *broker) *crowd {
	return &crowd{broker: b, sent: make(map[string]*[tenants]atomic.Int64)}
}

// play runs an episode at its time, and returns when its clients have ended.
func (c *crowd) play(ctx context.Context, number int, q cue) {
	if !sleep(ctx, q.at) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, q.length)
	defer cancel()
	e := &episode{crowd: c, cue: q, ctx: ctx, id: fmt.Sprint("e", number), logins: make(chan struct{}, maxLogins)}
	c.mu.Lock()
	if c.sent[q.name] == nil {
		c.sent[q.name] = new([tenants]atomic.Int64)
	}
	e.sent = c.sent[q.name]
	c.mu.Unlock()
	if !*alone {
		c.broker.logf("%s by %s in %s for %.0f s", q.name, userName(q.user), hostName(q.host), q.length.Seconds())
	}
	q.start(e)
	e.clients.Wait()
}

// resetHosts deletes the virtual hosts in turn and creates them again, until the context ends.
func (c *crowd) resetHosts(ctx context.Context) {
	for i := 0; sleep(ctx, resetInterval); i = (i + 1) % tenants {
		err := c.broker.apply(object.KindVirtualHost, "", hostName(i), nil)
		if err == nil {
			err = c.broker.addGreedyHost(i)
		}
		if err != nil && c.broker.life.Err() == nil {
			c.broker.fail("reset %s: %v", hostName(i), err)
		}
		c.broker.logf("%s is reset", hostName(i))
		c.mu.Lock()
		for _, sent := range c.sent {
			sent[i].Store(0)
		}
		c.mu.Unlock()
	}
}

// An episode is a behaviour of one user in one virtual host, for some time.
type episode struct {
	cue
	crowd   *crowd
	ctx     context.Context
	id      string
	serial  atomic.Int64
	sent    *[tenants]atomic.Int64
	logins  chan struct{} // has a value for each client that logs in
	clients sync.WaitGroup
}

// unique returns a new name.
func (e *episode) unique() string { return fmt.Sprint(e.id, "-", e.serial.Add(1)) }

// mayStore reports whether the behaviour may send more.
func (e *episode) mayStore() bool {
	var sum int64
	for i := range e.sent {
		sum += e.sent[i].Load()
	}
	return e.disk == 0 || sum < e.disk
}

// spawn starts n clients. Each logs in and acts, keeps its connection until that or the episode ends, and begins again.
func spawn[C any](e *episode, n int, scheme string, login func(*conn) (C, error), act func(C)) {
	once := func() (refused bool) {
		defer e.crowd.sockets.Add(-1)
		if e.crowd.sockets.Add(1) > maxSockets || !e.mayStore() {
			return true
		}
		e.logins <- struct{}{}
		c, err := dial(e.ctx, net.IPv4(127, 0, 0, byte(2+e.user)), e.crowd.broker.Address(scheme))
		if err != nil {
			<-e.logins
			return true
		}
		defer c.close()
		c.episode = e
		client, err := login(c)
		<-e.logins
		if err != nil {
			return true
		}
		act(client)
		c.flush()
		<-c.ctx.Done()
		return !c.left
	}
	for range n {
		e.clients.Go(func() {
			for e.ctx.Err() == nil {
				if once() {
					sleep(e.ctx, time.Duration(200+n)*time.Millisecond)
				}
			}
		})
	}
}

// A conn is a client's socket. One goroutine writes, and once listen was called, another reads.
type conn struct {
	*episode // nil for the bystander
	socket   net.Conn
	in       *bufio.Reader
	out      []byte
	ctx      context.Context // ends with the connection
	cancel   context.CancelFunc
	reader   sync.WaitGroup
	left     bool        // the client has ended the connection
	stopped  atomic.Bool // the broker has closed a channel or link

	credit  atomic.Int64 // how many messages the client may send in all
	used    int64        // how many it has sent
	changed chan struct{}
}

// dial connects from an address. Each user has its own, which is all that the broker knows of a client before its login.
func dial(ctx context.Context, from net.IP, address string) (*conn, error) {
	socket, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: from}}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	c := &conn{socket: socket, in: bufio.NewReader(socket), changed: make(chan struct{}, 1)}
	c.ctx, c.cancel = context.WithCancel(ctx)
	context.AfterFunc(c.ctx, func() { socket.Close() }) //nolint:errcheck // nothing depends on it
	tcp := socket.(*net.TCPConn)
	if err := errors.Join(tcp.SetLinger(0), tcp.SetReadBuffer(socketBuffer), tcp.SetWriteBuffer(socketBuffer)); err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

func (c *conn) close() {
	c.cancel()
	c.reader.Wait()
}

// leave ends the connection without a word, and the client connects again at once.
func (c *conn) leave() {
	c.left = c.more()
	c.cancel()
}

// listen calls read until it fails, which ends the connection.
func (c *conn) listen(read func() error) {
	c.reader.Go(func() {
		defer c.cancel()
		for read() == nil {
		}
	})
}

// more reports whether the client can go on.
func (c *conn) more() bool { return c.ctx.Err() == nil && !c.stopped.Load() && c.mayStore() }

// repeat calls f up to n times, while the client can go on.
func (c *conn) repeat(n int, f func(i int)) {
	for i := 0; i < n && c.more(); i++ {
		f(i)
	}
}

// flood calls f while the client can go on, and ends the connection if the broker has stopped it.
func (c *conn) flood(f func(i int)) {
	for i := 0; c.more(); i++ {
		f(i)
	}
	if c.stopped.Load() {
		c.cancel()
	}
}

// write adds bytes to the output.
func (c *conn) write(b []byte) {
	if len(b) >= flushBytes {
		c.flush()
		c.transmit(b)
	} else if c.out = append(c.out, b...); len(c.out) >= flushBytes {
		c.flush()
	}
}

func (c *conn) flush() {
	c.transmit(c.out)
	c.out = c.out[:0]
}

func (c *conn) transmit(b []byte) {
	if len(b) == 0 {
		return
	}
	n, err := c.socket.Write(b)
	if c.episode != nil {
		c.sent[c.host].Add(int64(n))
	}
	if err != nil {
		sleep(c.ctx, 10*time.Millisecond) // the reader may still find the reason
		c.cancel()
	}
}

// signal makes await look at its condition again.
func (c *conn) signal() {
	select {
	case c.changed <- struct{}{}:
	default:
	}
}

// await waits until the reader has made a condition true, and reports whether it has.
func (c *conn) await(condition func() bool) bool {
	for !condition() {
		if c.flush(); c.stopped.Load() {
			return false
		}
		select {
		case <-c.changed:
		case <-c.ctx.Done():
			return false
		}
	}
	return true
}

// spend waits for the credit for a message, and reports whether it came.
func (c *conn) spend() bool {
	c.used++
	return c.await(func() bool { return c.used <= c.credit.Load() })
}

// An outcome is the meaning of an error that a greedy client gets.
type outcome string

const (
	refusal outcome = "refused" // or blocked, for lack of a resource
	mistake outcome = "wrong"   // the client has violated the protocol, so its behaviour tests nothing
	other   outcome = "other"   // for example, its virtual host was deleted
)

// record counts an error from the broker.
func (c *conn) record(o outcome, format string, args ...any) {
	if c.episode != nil {
		c.crowd.tally.add(c.name, o, fmt.Sprintf(format, args...))
	}
}

// note is record, and returns the error.
func (c *conn) note(o outcome, format string, args ...any) error {
	c.record(o, format, args...)
	return fmt.Errorf(format, args...)
}

// A tally counts the errors that greedy clients get.
type tally struct {
	mu     sync.Mutex
	counts map[string]*count // guarded by mu; by behaviour and the beginning of the text
}

type count struct {
	outcome outcome
	example string
	n       int
}

var details = regexp.MustCompile(`[0-9]+|xx+`)

func (t *tally) add(behaviour string, o outcome, text string) {
	text = fmt.Sprintf("%s: %s: %.200s", behaviour, o, text)
	key := details.ReplaceAllString(text[:min(len(text), 80)], "")
	key = key[:min(len(key), 64)]
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.counts == nil {
		t.counts = make(map[string]*count)
	}
	if t.counts[key] == nil {
		t.counts[key] = &count{outcome: o, example: text}
	}
	t.counts[key].n++
}

// report logs the errors after all clients have ended, fails the test for mistakes, and returns the number of refusals.
func (t *tally) report(test *testing.T) (refusals int) {
	for _, key := range slices.Sorted(maps.Keys(t.counts)) {
		c := t.counts[key]
		test.Logf("%d times %s", c.n, c.example)
		switch c.outcome {
		case refusal:
			refusals += c.n
		case mistake:
			test.Fail()
		}
	}
	return refusals
}
