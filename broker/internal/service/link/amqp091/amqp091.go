// Package amqp091 is the end of a link at a broker that speaks AMQP 0-9-1, and the upstream of a federated exchange.
//
// It uses the broker's own codec: properties pass as the bytes that they came in, and all messages of a read move as one batch. A client
// library would decode each message, write it with system calls of its own, and believe the sizes that the peer announces.
//
// A source and a target have a connection each. A third one makes declarations and counts, and closes when it is idle. So a broker
// that blocks the publisher, or an inbox without room, holds up nothing else.
package amqp091

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// controlIdleTimeout is how long the connection for declarations and counts stays without one.
const controlIdleTimeout = 5 * time.Second

// tableLimits bound the tables that a peer sends, as the defaults do for a client.
var tableLimits = frame.Limits{Depth: 16, Entries: 4096}

// An End is a queue or an exchange of another broker. It implements end.End, end.Queue and end.Remover.
type End struct {
	end.Options
	// queue is the end's own queue, or the one that gathers the messages of its exchange for the link.
	queue   string
	gathers bool
	peer    atomic.Pointer[peer] // of the last connection

	mu      sync.Mutex // held while control is in use; guards the rest
	control *conn
	idle    *time.Timer
}

// New returns the end of a link.
func New(o end.Options) *End {
	e := &End{Options: o, queue: o.End.Queue}
	if e.gathers = !o.Writes && e.queue == ""; e.gathers {
		e.queue = frame.Shorten("link:" + o.Identity + ":" + o.Link.Name)
	}
	return e
}

// dial returns a connection with an open channel.
func (e *End) dial(ctx context.Context, h handler) (c *conn, err error) {
	err = e.Dialer.Dial(ctx, "amqp", func(ctx context.Context, socket net.Conn, u *url.URL) error {
		gate := &gatedHandler{handler: h}
		if h == nil {
			c = start(socket, e.End.Heartbeat(), nil, e.Logger)
		} else {
			c = start(socket, e.End.Heartbeat(), gate, e.Logger)
		}
		if err := e.handshake(ctx, c, u); err != nil {
			c.abort()
			return err
		}
		if gate.open.Store(true); syncs.Closed(c.done) {
			c.abort()
			return c.err
		}
		return nil
	})
	if err != nil {
		if c != nil {
			c.abort()
		}
		return nil, err
	}
	e.peer.Store(&c.peer)
	return c, nil
}

// A gatedHandler keeps the failure of a handshake from a handler, which the next URL may still serve.
type gatedHandler struct {
	handler
	open atomic.Bool
}

func (g *gatedHandler) fail(err error) {
	if g.open.Load() {
		g.handler.fail(err)
	}
}

// handshake logs in and opens the channel. §2.2.4
func (e *End) handshake(ctx context.Context, c *conn, u *url.URL) error {
	c.append(func(dst []byte) []byte { return append(dst, frame.ProtocolHeader...) })
	greeting, err := await[*frame.ConnectionStart](ctx, c)
	if err != nil {
		return err
	}
	c.peer = peer{location: u.Scheme + "://" + u.Host, vhost: e.End.VirtualHost}
	if strings.HasPrefix(u.Scheme, "amqp") && len(u.Path) > 1 {
		c.peer.location, c.peer.vhost = c.peer.location+u.EscapedPath(), u.Path[1:]
	}
	c.peer.vhost = cmp.Or(c.peer.vhost, object.DefaultVirtualHost)
	if name, ok := greeting.ServerProperties.Lookup("cluster_name"); ok && name.Kind == frame.LongString {
		c.peer.cluster = frame.Shorten(string(name.Raw))
	}
	c.send(0, e.login())
	tune, err := await[*frame.ConnectionTune](ctx, c)
	if err != nil {
		return err
	}
	if tune.FrameMax != 0 {
		c.frameMax = int(min(max(tune.FrameMax, frame.MinMax), maxFrame))
	}
	c.append(func(dst []byte) []byte {
		c.tuned = true
		dst = frame.AppendMethod(dst, 0, &frame.ConnectionTuneOk{ChannelMax: channel, FrameMax: uint32(c.frameMax), Heartbeat: uint16(c.heartbeat / time.Second)})
		return frame.AppendMethod(dst, 0, &frame.ConnectionOpen{VirtualHost: c.peer.vhost})
	})
	if _, err := await[*frame.ConnectionOpenOk](ctx, c); err != nil {
		return err
	}
	_, err = call[*frame.ChannelOpenOk](ctx, c, &frame.ChannelOpen{})
	return err
}

func (e *End) login() *frame.ConnectionStartOk {
	m := &frame.ConnectionStartOk{Locale: "en_US", Mechanism: "EXTERNAL", ClientProperties: frame.NewTable(map[string]any{
		"product": "Turnstone", "connection_name": e.Name(),
		"capabilities": map[string]any{"authentication_failure_close": true, "basic.nack": true, "consumer_cancel_notify": true, "publisher_confirms": true},
	})}
	if user, password := e.End.Username, e.End.Password; user != "" || e.End.TLS.Certificate == "" {
		if user == "" {
			user, password = "guest", cmp.Or(password, "guest") // the defaults of an AMQP URI
		}
		m.Mechanism, m.Response = "PLAIN", []byte("\x00"+user+"\x00"+password)
	}
	return m
}

// controlled calls a function with the connection for declarations and counts.
func (e *End) controlled(ctx context.Context, use func(*conn) error) (err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.control != nil && syncs.Closed(e.control.done) {
		e.closeControlLocked()
	}
	if e.control == nil {
		if e.control, err = e.dial(ctx, nil); err != nil {
			return err
		}
		e.idle = crash.AfterFunc(controlIdleTimeout, e.Close)
	}
	defer e.idle.Reset(controlIdleTimeout)
	return use(e.control)
}

// Close implements end.End. A later declaration or count connects again.
func (e *End) Close() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.closeControlLocked()
}

func (e *End) closeControlLocked() {
	if e.control != nil {
		e.idle.Stop()
		e.control.close()
		e.control = nil
	}
}

// Declare implements end.Queue.
func (e *End) Declare(ctx context.Context) error {
	return e.controlled(ctx, func(c *conn) error {
		err := e.declareQueue(ctx, c)
		if err == nil && e.gathers {
			_, err = call[*frame.QueueBindOk](ctx, c, &frame.QueueBind{Queue: e.queue, Exchange: e.End.Exchange, RoutingKey: e.End.RoutingKey})
		}
		return err
	})
}

// declareQueue makes the end's queue if it is missing. One that exists may have any arguments.
func (e *End) declareQueue(ctx context.Context, c *conn) error {
	_, err := call[*frame.QueueDeclareOk](ctx, c, &frame.QueueDeclare{Queue: e.queue, Passive: true})
	if hasCode(err, frame.NotFound) && (!e.End.Predeclared || e.gathers) {
		_, err = call[*frame.QueueDeclareOk](ctx, c, &frame.QueueDeclare{Queue: e.queue, Durable: true, Arguments: frame.NewTable(e.End.QueueArguments)})
	}
	return err
}

// Count implements end.Queue.
func (e *End) Count(ctx context.Context) (counts end.Counts, err error) {
	if e.queue == "" {
		return counts, errors.New("the end has no queue")
	}
	err = e.controlled(ctx, func(c *conn) error {
		ok, err := call[*frame.QueueDeclareOk](ctx, c, &frame.QueueDeclare{Queue: e.queue, Passive: true})
		if err == nil {
			counts = end.Counts{Ready: int(ok.MessageCount), Consumers: int(ok.ConsumerCount)}
		}
		return err
	})
	return counts, err
}

// Remove implements end.Remover: it deletes the queue that gathers an exchange's messages.
func (e *End) Remove(ctx context.Context) error {
	if !e.gathers {
		return nil
	}
	return e.controlled(ctx, func(c *conn) error {
		_, err := call[*frame.QueueDeleteOk](ctx, c, &frame.QueueDelete{Queue: e.queue})
		return err
	})
}
