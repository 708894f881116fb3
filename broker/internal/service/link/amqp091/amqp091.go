// Package amqp091 is the end of a link at a broker that speaks AMQP 0-9-1, and the upstream of a federated exchange.
//
// It uses the broker's own codec: properties pass as the bytes that they came in, and all messages of a read move as one batch. A client
// library would decode each message, write it with system calls of its own, and believe the sizes that the peer announces.
//
// A source and a target have a connection each. A third one makes declarations and counts, and closes when it is idle. So a broker
// that blocks the publisher, or an inbox without room, holds up nothing else.
package amqp091

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// controlIdleTimeout is how long the connection for declarations and counts stays without one.
const controlIdleTimeout = 5 * time.Second

// tableLimits bound the tables that a peer sends, as the defaults do for a client.
var tableLimits = frame.Limits{Depth: 16, Entries: 4096}

// An End is a queue or an exchange of another broker. It implements end.End, end.Queue, end.Remover and end.Reviser.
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

// controlled calls a function with the connection for declarations and counts.
func (e *End) controlled(ctx context.Context, use func(*conn) error) (err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.control != nil && e.control.Err() != nil {
		e.closeControlLocked()
	}
	if e.control == nil {
		if e.control, err = e.dial(ctx, callsOnly{}); err != nil {
			return err
		}
		e.idle = crash.AfterFunc(controlIdleTimeout, e.Close)
	}
	defer e.idle.Reset(controlIdleTimeout)
	return use(e.control)
}

// request makes one call on the control connection, whose response must be an M.
func (e *End) request[M frame.Method](ctx context.Context, m frame.Method) error {
	return e.controlled(ctx, func(c *conn) error {
		_, err := call[M](ctx, c, m)
		return err
	})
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
func (e *End) Remove(ctx context.Context, discard bool) error {
	if !e.gathers {
		return nil
	}
	if err := e.unbind(ctx); err != nil && !discard && !hasCode(err, frame.NotFound) {
		return err
	}
	return e.deleteQueue(ctx, discard)
}

func (e *End) unbind(ctx context.Context) error {
	return e.request[*frame.QueueUnbindOk](ctx, &frame.QueueUnbind{Queue: e.queue, Exchange: e.End.Exchange, RoutingKey: e.End.RoutingKey})
}

// deleteQueue deletes the end's queue, which has no bindings. Without discard it spares one that has messages.
func (e *End) deleteQueue(ctx context.Context, discard bool) error {
	remove := func(ifEmpty bool) error {
		return e.request[*frame.QueueDeleteOk](ctx, &frame.QueueDelete{Queue: e.queue, IfEmpty: ifEmpty})
	}
	if discard {
		return remove(false)
	}
	counts, err := e.Count(ctx)
	switch {
	case hasCode(err, frame.NotFound):
		return nil
	case err != nil:
		return err
	case counts == end.Counts{}: // a consumer may hold messages
		err = remove(true)
		if errors.Is(err, errNotImplemented) { // RabbitMQ's quorum queues have no conditions
			return remove(false)
		}
		if !hasCode(err, frame.PreconditionFailed) {
			return err
		}
	}
	return fmt.Errorf("queue %q: %w", e.queue, end.ErrNotEmpty)
}

// Revise implements end.Reviser. It unbinds the queue that gathers an exchange's messages if the link then wants others, and deletes
// it if the link then reads no exchange.
func (e *End) Revise(ctx context.Context, next *object.LinkSpec, discard bool) error {
	switch from := &next.Source; {
	case !e.gathers:
		return nil
	case from.Speaks() != object.LinkAMQP091 || from.Exchange == "" || next.Mode == object.LinkFederate:
		return e.Remove(ctx, discard)
	case from.Exchange == e.End.Exchange && from.RoutingKey == e.End.RoutingKey:
		return nil
	}
	return e.unbind(ctx)
}
