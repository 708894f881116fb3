package stomp

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"strings"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/protocol/destination"
	"github.com/turnstone-mq/turnstone/broker/stomp/frame"
)

// The prefixes of destinations. A temporary destination has its client's own name behind a local prefix, and the broker's name for it behind a
// remote prefix.
const (
	queuePrefix       = "/queue/"
	topicPrefix       = "/topic/"
	exchangePrefix    = "/exchange/"
	existingPrefix    = "/amq/queue/"
	replyPrefix       = "/reply-queue/"
	localQueuePrefix  = "/temp-queue/"
	localTopicPrefix  = "/temp-topic/"
	remoteQueuePrefix = "/remote-temp-queue/"
	remoteTopicPrefix = "/remote-temp-topic/"
)

// destinations reads the header destination. Routing is the name of Artemis' header for the kind of a name without a prefix.
func (c *connection) destinations(f *frame.Frame, routing string) ([]destination.Destination, error) {
	name, err := required(f, "destination")
	if err != nil {
		return nil, err
	}
	if !c.activeMQ && bytes.HasPrefix(name, []byte(localQueuePrefix)) {
		return nil, fmt.Errorf("%s… is only for the header reply-to, which subscribes to it", localQueuePrefix)
	}
	if c.activeMQ {
		name, _, _ = bytes.Cut(name, []byte{'?'}) // the options of a client of JMS
	}
	usual := destination.Queue
	if bytes.EqualFold(f.Get(routing), []byte("MULTICAST")) {
		usual = destination.Topic
	}
	return c.Space().Split(string(name), usual, c.parse)
}

func (c *connection) parse(text string, usual destination.Kind) (d destination.Destination, err error) {
	prefix, name := "", text
	if end := strings.IndexByte(text[min(len(text), 1):], '/'); strings.HasPrefix(text, existingPrefix) {
		prefix, name = existingPrefix, text[len(existingPrefix):]
	} else if strings.HasPrefix(text, "/") && end >= 0 {
		prefix, name = text[:end+2], text[end+2:]
	}
	switch prefix {
	case queuePrefix:
		return destination.Destination{Kind: destination.Queue, Name: c.unescape(name)}, nil
	case topicPrefix:
		return destination.Destination{Kind: destination.Topic, Name: c.unescape(name)}, nil
	case exchangePrefix:
		exchange, key, _ := strings.Cut(name, "/")
		return destination.Destination{Kind: destination.Exchange, Name: c.unescape(exchange), Key: c.unescape(key)}, nil
	case existingPrefix, replyPrefix:
		d = destination.OfQueue(c.unescape(name))
		d.ForReplies = prefix == replyPrefix
	case remoteQueuePrefix:
		d = destination.Destination{Kind: destination.TemporaryQueue, Name: name}
	case remoteTopicPrefix:
		d = destination.Destination{Kind: destination.TemporaryTopic, Name: name}
	case localQueuePrefix:
		return c.temporary(text, destination.TemporaryQueue)
	case localTopicPrefix:
		return c.temporary(text, destination.TemporaryTopic)
	default:
		return c.parsePlain(text, usual)
	}
	d.MustExist = true
	return d, nil
}

// parsePlain reads a name without a prefix. In RabbitMQ it is a queue. In Artemis it is an address, which may be an exchange, or ADDRESS::QUEUE.
func (c *connection) parsePlain(text string, usual destination.Kind) (destination.Destination, error) {
	switch {
	case c.activeMQ:
	case !strings.HasPrefix(text, "/"):
		return destination.Destination{Kind: destination.Queue, Name: c.unescape(text)}, nil
	default:
		return destination.Destination{}, fmt.Errorf("destination %.80q begins with none of %s, %s, %s, %s and %s", text, queuePrefix, topicPrefix, exchangePrefix, existingPrefix, replyPrefix)
	}
	if address, queue, ok := strings.Cut(text, "::"); ok {
		return destination.Destination{Kind: destination.Queue, Name: queue, MustExist: address != queue}, nil
	}
	d := destination.Qualified(text, usual)
	if d.Name == text && d.Kind == destination.Queue && text != "" && c.Host.Queues.Lookup(text) == nil {
		if _, err := c.Host.Exchanges.Get(c.Access, text); err == nil {
			return destination.Destination{Kind: destination.Exchange, Name: text}, nil
		}
	}
	return d, nil
}

// RabbitMQ's clients write a slash within a name as %2F.

func (c *connection) unescape(name string) string {
	if c.activeMQ {
		return name
	}
	return strings.ReplaceAll(name, "%2F", "/")
}

func (c *connection) escape(name string) string {
	if c.activeMQ {
		return name
	}
	return strings.ReplaceAll(name, "/", "%2F")
}

// format is the reverse of parse. Any goroutine may call it.
func (c *connection) format(d destination.Destination) string {
	if own := c.temporaries.nameOf(d); own != "" && c.activeMQ {
		return own
	}
	switch {
	case d.Kind == destination.Topic:
		return topicPrefix + c.escape(d.Name)
	case d.Kind == destination.Exchange && d.Key == "":
		return exchangePrefix + c.escape(d.Name)
	case d.Kind == destination.Exchange:
		return exchangePrefix + c.escape(d.Name) + "/" + c.escape(d.Key)
	case d.Kind == destination.TemporaryTopic:
		return remoteTopicPrefix + d.Name
	case d.Kind == destination.TemporaryQueue && c.activeMQ:
		return remoteQueuePrefix + d.Name
	case d.Kind == destination.TemporaryQueue:
		return replyPrefix + d.Queue()
	}
	return queuePrefix + c.escape(d.Name)
}

// formatReplyTo returns the header reply-to from the fields of mapping.ToSTOMP; empty for none. Any goroutine may call it.
func (c *connection) formatReplyTo(address string, queue []byte) string {
	switch {
	case address != "":
		return c.format(c.Space().OfAddress(address))
	case len(queue) == 0 || queue[0] == '/': // a client of STOMP has written it
		return string(queue)
	case c.activeMQ:
		return c.format(destination.OfQueue(string(queue)))
	}
	return replyPrefix + string(queue)
}

// temporaries are the temporary destinations of a connection, which last as long as it does.
type temporaries struct {
	mu     sync.Mutex
	byName map[string]destination.Destination // written by the reader, with mu held
	names  map[string]string                  // guarded by mu; by Destination.Name
}

// temporary returns the connection's temporary destination with a name of its client's, and creates it at the first use.
func (c *connection) temporary(name string, kind destination.Kind) (destination.Destination, error) {
	const entryBytes = 256
	t := &c.temporaries
	d, known := t.byName[name]
	if known {
		return d, nil
	}
	if err := c.Account().Take(int64(entryBytes+len(name)), "a temporary destination"); err != nil {
		return d, err
	}
	c.Flush()
	d = destination.Destination{Kind: kind, Name: "ID:" + rand.Text() + ":1"} // clients of JMS expect the id of a connection and a number
	if err := c.CreateTemporary(d); err != nil {
		return d, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byName == nil {
		t.byName, t.names = make(map[string]destination.Destination), make(map[string]string)
	}
	name = strings.Clone(name) // it may be a part of a long header
	t.byName[name], t.names[d.Name] = d, name
	return d, nil
}

// nameOf returns the client's name of one of its temporary destinations; empty for any other destination.
func (t *temporaries) nameOf(d destination.Destination) string {
	if !d.IsTemporary() {
		return ""
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.names[d.Name]
}
