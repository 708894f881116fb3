package everything

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
)

// A protocol opens clients on the sockets of a listener.
type protocol struct {
	scheme string
	open   func(net.Conn, login) (client, error)
}

// protocols are all protocols by their names. The file of each adds it. The setup lists those with which all flows publish and consume.
var protocols = map[string]protocol{}

// A client is a connection that either sends or consumes. Its calls have no deadline: they end when its socket is closed.
type client interface {
	// send returns nil when the broker has confirmed the message.
	send(message) error
	subscribe(queue string) error
	receive() (delivery, error)
}

// A message goes to a key of amq.topic, or to the queue of that name. Only AMQP 0-9-1 sends the other fields.
type message struct {
	key, body string
	toQueue   bool
	transient bool
	exchange  string
	headers   map[string]any
}

// A delivery has no reject in some protocols.
type delivery struct {
	body           string
	accept, reject func() error
}

const prefetch = 500

// connect uses a socket to a node, and then closes it as a client does that crashes.
func (f *flow) connect(ctx context.Context, scheme string, use func(net.Conn) error) error {
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", f.cluster.Nodes[f.nextNode()].Address(scheme))
	if err != nil {
		return err
	}
	defer socket.Close()                                      //nolint:errcheck // it may be closed
	defer context.AfterFunc(ctx, func() { socket.Close() })() //nolint:errcheck // it may be closed
	return use(socket)
}

// with uses a client of one of some protocols.
func (f *flow) with(ctx context.Context, among []string, use func(client) error) error {
	name := pick(randomFor(f.turn.Load(), "protocol"), among...)
	err := f.connect(ctx, protocols[name].scheme, func(socket net.Conn) error {
		c, err := protocols[name].open(socket, f.login())
		if err != nil {
			return err
		}
		return use(c)
	})
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

const (
	// A call of publish has at least minMessages confirmed, and goes on up to maxMessages while the broker is disturbed.
	minMessages, maxMessages = 30, 150
	messagesPerConnection    = 10
	sendInterval             = 10 * time.Millisecond
)

// publish sends messages like a model over changing connections, in some protocols or in all.
func (f *flow) publish(model message, among ...string) {
	if len(among) == 0 {
		among = f.setup.publishers
	}
	f.publishThrough(model, func(ctx context.Context, use func(client) error) error { return f.with(ctx, among, use) })
}

// publishThrough is publish with the clients that a function opens.
func (f *flow) publishThrough(model message, with func(context.Context, func(client) error) error) {
	earlier := f.account.count(isConfirmed)
	confirmed := func() int { return f.account.count(isConfirmed) - earlier }
	isDone := func() bool { return confirmed() >= maxMessages || confirmed() >= minMessages && !f.isDisturbed() }
	for !isDone() {
		before := confirmed()
		f.must("publish to "+model.key, f.retry(func(ctx context.Context) error {
			err := with(ctx, func(c client) error {
				for range messagesPerConnection {
					if err := f.send(c, model); err != nil {
						return err
					}
					f.pause(sendInterval)
				}
				return nil
			})
			if confirmed() > before {
				return nil
			}
			return err
		}))
	}
}

// send sends a new message like a model, and enters it in the account.
func (f *flow) send(c client, m message) error {
	m.body = f.account.issue()
	err := c.send(m)
	if err == nil {
		f.account.update(m.body, func(e *entry) { e.confirmed = true })
	}
	return err
}

// to returns the model of messages for one of the flow's queues.
func (f *flow) to(queue string) message { return message{key: queue, toQueue: f.random.IntN(2) == 0} }

// accept enters a delivery in the account, and acknowledges it.
func (f *flow) accept(d delivery) error {
	if !f.account.update(bodyOf(d.body), func(e *entry) { e.received = true }) {
		f.fail("flow %s has received %q, which it has not sent", f.name, d.body)
	}
	return d.accept()
}

// repeat runs a client again and again in the background, until the returned function is called. The flow's checks judge the result.
func (f *flow) repeat(run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(f.ctx)
	var running sync.WaitGroup
	running.Add(1)
	f.running.Go(func() { // ends with ctx
		defer running.Done()
		for ctx.Err() == nil {
			if err := run(ctx); err != nil && ctx.Err() == nil {
				f.lastError.Store(&err)
				f.pause(retryInterval)
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// each passes a client's deliveries to a function, until one of them fails.
func each(c client, handle func(delivery) error) error {
	for {
		d, err := c.receive()
		if err == nil {
			err = handle(d)
		}
		if err != nil {
			return err
		}
	}
}

// consume keeps a consumer on a queue, in some protocols or in all.
func (f *flow) consume(queue string, handle func(delivery) error, among ...string) (stop func()) {
	if len(among) == 0 {
		among = f.setup.consumers
	}
	return f.repeat(func(ctx context.Context) error {
		return f.with(ctx, among, func(c client) error {
			if err := c.subscribe(queue); err != nil {
				return err
			}
			return each(c, handle)
		})
	})
}

// drain consumes a queue until every confirmed message is received, the disturbance is over and the queue is empty. It repeats
// requests meanwhile, such as those that bring messages back.
func (f *flow) drain(queue string, requests ...func(context.Context) error) {
	defer f.consume(queue, f.accept)()
	for isLast := false; !isLast; f.awaitCalm() {
		isLast = !f.isDisturbed()
		f.await("drain "+queue, func(ctx context.Context) error {
			var problems error
			for _, request := range requests {
				problems = errors.Join(problems, request(ctx))
			}
			if err := f.account.missing(); err != nil {
				return errors.Join(err, problems)
			}
			q, err := f.stateOf(ctx, queue)
			if left := q.Ready + q.Unacked + q.Retrying + q.Scheduled; left > 0 {
				return fmt.Errorf("the queue still has %d messages", left)
			}
			return err
		})
	}
}

// returning is the request of "turnstone queues return".
func (f *flow) returning(queue string) func(context.Context) error {
	return func(ctx context.Context) error {
		return problemOf(f.admin().Return(ctx, admin.ReturnRequest{VirtualHost: "/", Queue: queue}))
	}
}

// moving is the request of "turnstone queues move".
func (f *flow) moving(from, to string) func(context.Context) error {
	return func(ctx context.Context) error {
		return problemOf(f.admin().Move(ctx, admin.MoveRequest{VirtualHost: "/", From: from, To: to}))
	}
}

func problemOf(moved admin.Moved, err error) error {
	if moved.Problem != "" {
		return errors.New(moved.Problem)
	}
	return err
}
