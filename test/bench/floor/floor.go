// Package floor is the least that an MQTT broker must do for QoS 0 and 1, as a reference for the cost of a message: it reads, cuts
// packets, looks each topic up in a map, and writes once for each read and receiver. It checks nothing, has no wildcards, never
// forgets a subscription, and passes packet identifiers on as they are.
//
// For persistent sessions it first makes the packets durable (log.go). In a ring of nodes it passes them to the next node (link.go).
package floor

import (
	"encoding/binary"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/test/bench/mqtt"
	"github.com/turnstone-mq/turnstone/test/bench/wire"
)

// The first bytes of the packets that the relay handles. MQTT 3.1.1 §2.2.
const (
	connect     = 0x10
	publish     = 0x30
	publishQoS1 = 0x32
	puback      = 0x40
	subscribe   = 0x82
	pingreq     = 0xc0
	pingresp    = 0xd0
)

// Options of Serve.
type Options struct {
	Dir string // for the log
	// Link is where the previous node of a ring connects, and Next is the Link of the next node. They are empty for a single node.
	Link, Next string
}

type relay struct {
	log    *log
	next   *link                                 // nil for a single node
	mu     sync.Mutex                            // held while topics is replaced
	topics atomic.Pointer[map[string][]net.Conn] // the subscribers; a map is never changed
}

// Serve relays messages until the listener is closed. It returns when all clients have disconnected.
func Serve(l net.Listener, o Options) error {
	r := &relay{log: newLog(o.Dir)}
	r.topics.Store(&map[string][]net.Conn{})
	defer r.log.close()
	if o.Link == "" {
		return r.accept(l, false)
	}
	previous, err := listenForLinks(o.Link)
	if err != nil {
		return err
	}
	r.next = &link{address: o.Next}
	var links sync.WaitGroup
	links.Go(func() { _ = r.accept(previous, true) }) // ends when the listener and the previous node's link are closed
	err = errors.Join(r.accept(l, false), previous.Close())
	r.next.close()
	links.Wait()
	return err
}

func (r *relay) accept(l net.Listener, links bool) error {
	var clients sync.WaitGroup
	defer clients.Wait()
	for {
		conn, err := l.Accept()
		if err != nil {
			return err
		}
		c := &client{relay: r, conn: conn, isLink: links, routes: make(map[string][]*pending), pending: make(map[net.Conn]*pending)}
		clients.Go(c.serve) // ends with the connection
	}
}

func (r *relay) subscribe(topic string, conn net.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	topics := maps.Clone(*r.topics.Load())
	topics[topic] = append(slices.Clip(topics[topic]), conn)
	r.topics.Store(&topics)
}

// A client is one connection. It belongs to its reader.
type client struct {
	relay     *relay
	conn      net.Conn
	topics    *map[string][]net.Conn // from which routes were made
	routes    map[string][]*pending
	pending   map[net.Conn]*pending
	touched   []*pending
	isLink    bool   // of the previous node, which acknowledges the packets itself
	acks      []byte // the responses to the current read
	forwarded []byte // its packets for the next node
}

// pending is the packets of the current read for one receiver.
type pending struct {
	conn  net.Conn
	bytes []byte
}

func (c *client) serve() {
	defer c.conn.Close() //nolint:errcheck // the client has gone
	for reader := wire.NewReader(c.conn, mqtt.Cut); reader.Read(c.handle) == nil && c.flush() == nil; {
		continue
	}
}

// flush passes on the packets of a read, and acknowledges them.
func (c *client) flush() error {
	defer func() { c.acks, c.forwarded, c.touched = c.acks[:0], c.forwarded[:0], c.touched[:0] }()
	if len(c.forwarded) > 0 {
		return c.relay.next.send(c.forwarded, pending{c.conn, slices.Clone(c.acks)})
	}
	durable := c.relay.log.isOpen()
	var writes []pending
	for _, p := range c.touched {
		if durable {
			writes = append(writes, pending{p.conn, slices.Clone(p.bytes)})
		} else {
			p.write()
		}
		p.bytes = p.bytes[:0]
	}
	if len(writes) > 0 {
		c.relay.log.append(writes, pending{c.conn, slices.Clone(c.acks)})
	} else {
		pending{c.conn, c.acks}.write()
	}
	return nil
}

func (p pending) write() {
	if len(p.bytes) > 0 {
		p.conn.Write(p.bytes) //nolint:errcheck // the receiver has gone
	}
}

func (c *client) handle(packet []byte) (err error) {
	body := mqtt.Body(packet)
	switch packet[0] {
	case publish, publishQoS1:
		c.publish(packet, body)
	case pingreq:
		c.acks = append(c.acks, pingresp, 0)
	case connect:
		const flags, cleanSession = 7, 2 // MQTT 3.1.1 §3.1.2.4
		if body[flags]&cleanSession == 0 {
			err = c.relay.log.open()
		}
		c.acks = append(c.acks, 0x20, 2, 0, 0)
	case subscribe:
		c.relay.subscribe(string(text(body[2:])), c.conn)
		c.acks = append(c.acks, 0x90, 3, body[0], body[1], body[len(body)-1])
	}
	return err
}

func (c *client) publish(packet, body []byte) {
	topic := text(body)
	if packet[0] == publishQoS1 && !c.isLink {
		c.acks = append(c.acks, puback, 2, body[2+len(topic)], body[3+len(topic)])
	}
	if c.relay.next != nil && !c.isLink {
		c.forwarded = append(c.forwarded, packet...)
		return
	}
	for _, p := range c.route(topic) {
		if len(p.bytes) == 0 {
			c.touched = append(c.touched, p)
		}
		p.bytes = append(p.bytes, packet...)
	}
}

// route returns the buffers of a topic's subscribers.
func (c *client) route(topic []byte) []*pending {
	if topics := c.relay.topics.Load(); topics != c.topics {
		c.topics = topics
		clear(c.routes)
	}
	to, ok := c.routes[string(topic)]
	if ok {
		return to
	}
	for _, conn := range (*c.topics)[string(topic)] {
		if c.pending[conn] == nil {
			c.pending[conn] = &pending{conn: conn}
		}
		to = append(to, c.pending[conn])
	}
	c.routes[string(topic)] = to
	return to
}

// text returns the string that src begins with. MQTT 3.1.1 §1.5.3.
func text(src []byte) []byte { return src[2 : 2+binary.BigEndian.Uint16(src)] }
