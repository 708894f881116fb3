package soak

import (
	"errors"
	"fmt"
	"time"

	"github.com/eclipse/paho.golang/packets"
)

// will has MQTT clients with wills, and a queue to which those are published.
type will struct {
	*mailbox
	clients [5]willClient
}

// willClient is a client with a will.
type willClient struct {
	id     string
	conn   *mqtt
	last   *arrival // the last will; nil for none
	number int
	delay  time.Duration
	expiry time.Duration // of the session
}

// wait is the time between the end of the connection and the publishing of the will.
func (c *willClient) wait() time.Duration { return min(c.delay, c.expiry) }

func newWill(s *soak, n int) *will {
	w := &will{mailbox: newMailbox(s, fmt.Sprint("will-", n))}
	for i := range w.clients {
		w.clients[i].id = fmt.Sprintf("%s-%d", w.name, i)
	}
	return w
}

func (w *will) live(l *life, stop <-chan struct{}) {
	err := w.work(l, stop)
	w.close()
	for i := range w.clients {
		c := &w.clients[i]
		if c.conn != nil {
			at := time.Now()
			if since := l.since.Load(); since != nil { // the broker may have closed the connection since then
				at = *since
			}
			c.conn.end()
			c.disconnected(at)
		}
	}
	for _, a := range w.letters {
		if a.volatile && time.Now().Before(a.due.to) {
			a.sure = false
		}
	}
	w.left(l, err)
}

func (w *will) work(l *life, stop <-chan struct{}) error {
	for i := range w.clients {
		if c := &w.clients[i]; c.last != nil {
			// The delay of wills of connections that a kill ended begins with the start, and so does the expiry of sessions.
			c.last.due.to = time.Now().Add(c.wait() + late)
		}
	}
	if err := w.open(l); err != nil {
		return err
	}
	if !w.made {
		if _, err := w.ch.QueueDeclare(w.name, true, false, false, false, nil); err != nil {
			return err
		}
		if err := w.ch.QueueBind(w.name, w.name, "amq.topic", false, nil); err != nil {
			return err
		}
		w.made = true
	}
	for {
		if err := w.look(); err != nil {
			return err
		}
		for range w.rng.IntN(20) {
			if isClosed(stop) {
				return w.rest()
			}
			if err := w.step(&w.clients[w.rng.IntN(len(w.clients))]); err != nil {
				return err
			}
		}
		time.Sleep(time.Duration(w.rng.IntN(300)) * time.Millisecond)
	}
}

// step connects a client, or ends its connection in one of several ways.
func (w *will) step(c *willClient) error {
	if c.conn == nil {
		return w.connect(c)
	}
	at := time.Now()
	switch w.rng.IntN(5) {
	case 0:
		return w.connect(c) // takes its own place
	case 1, 2:
		w.note(c.number, c.number, "%s says goodbye", c.id)
		c.last.sure, c.last.due.from = false, time.Now()
		if err := c.conn.send(&packets.Disconnect{Properties: &packets.Properties{}}); err != nil {
			return err
		}
		done := c.conn.track("DISCONNECT")
		p, err := c.conn.read(clientTimeout)
		if done(); err == nil || errors.Is(err, errLate) {
			return w.fault(c.number, "%s is not disconnected: %v", c.id, p)
		}
		if !w.server.over.Load() { // else the connection may have ended with the process
			c.last.taken()
		}
		c.conn.end()
		c.conn = nil
		return nil
	case 3:
		w.note(c.number, c.number, "%s disconnects with its will", c.id)
		if err := c.conn.send(&packets.Disconnect{ReasonCode: 4, Properties: &packets.Properties{}}); err != nil {
			return err
		}
	default:
		w.note(c.number, c.number, "%s breaks its connection", c.id)
	}
	c.conn.end()
	c.disconnected(at)
	return nil
}

// disconnected notes that the connection has ended after a time, and when the will is due.
func (c *willClient) disconnected(at time.Time) {
	c.conn, c.last.due = nil, span{at.Add(c.wait()), time.Now().Add(c.wait() + late)}
}

// taken notes that a will was deleted: it must not be published.
func (a *arrival) taken() { a.never, a.sure, a.due = true, false, span{} }

// rest ends all connections.
func (w *will) rest() error {
	for i := range w.clients {
		for c := &w.clients[i]; c.conn != nil; {
			if err := w.step(c); err != nil {
				return err
			}
		}
	}
	return w.look()
}

// connect connects a client with another will.
func (w *will) connect(c *willClient) error {
	old, clean, asked := *c, w.rng.IntN(10) == 0, time.Now()
	*c = willClient{
		id: old.id, last: &arrival{due: span{from: asked}}, // until CONNACK comes it may be published or not
		delay:  time.Duration(w.rng.IntN(4)) * time.Second,
		expiry: []time.Duration{0, 2 * time.Second, 1 << 20 * time.Second, 1 << 20 * time.Second}[w.rng.IntN(4)],
	}
	c.last.volatile = c.expiry == 0
	c.number = w.expect(c.last)
	w.these([]int{c.number, old.number}, "%s connects with will %d, delay %v, session expiry %v, clean: %v; it was connected: %v", c.id, c.number, c.delay, c.expiry, clean, old.conn != nil)
	var before arrival // the will of the last connection, of which the same is true
	if old.last != nil {
		before = *old.last
		old.last.sure = false
		if asked.Before(before.due.from) {
			old.last.due.from = asked
		}
	}
	conn, _, err := w.server.mqtt(w.rng, &packets.Connect{
		ClientID: c.id, CleanStart: clean, Properties: &packets.Properties{SessionExpiryInterval: some(uint32(c.expiry / time.Second))},
		WillFlag: true, WillTopic: w.name, WillQOS: byte(1 + w.rng.IntN(2)), WillMessage: body(c.number, 8+w.rng.IntN(1000)),
		WillProperties: &packets.Properties{WillDelayInterval: some(uint32(c.delay / time.Second))},
	})
	if old.conn != nil {
		old.conn.end()
	}
	if err != nil {
		return err
	}
	c.conn, c.last.sure = conn, true
	c.last.due = span{asked.AddDate(1, 0, 0), asked.AddDate(1, 0, 0)}
	if old.last != nil && !before.came && !before.never {
		old.replaced(before, clean, asked)
	}
	return nil
}

// replaced decides the outcome of the last will of a client that has connected again. Before is its known state before that.
func (c *willClient) replaced(before arrival, clean bool, asked time.Time) {
	a, now := c.last, time.Now()
	switch {
	case c.wait() == 0 || clean: // nothing takes it back
		a.sure, a.due.to = before.sure, now.Add(late)
	case c.conn != nil, now.Before(before.due.from.Add(-clocks)):
		a.taken()
	case now.After(before.due.to):
		a.sure, a.due = before.sure, before.due
	}
}
