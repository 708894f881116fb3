package openwire

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/destination"
	"github.com/turnstone-mq/turnstone/broker/openwire/command"
)

// A client refuses to send to a temporary destination of another connection unless an advisory has announced it. ActiveMQ announces each
// one to all connections, which costs the product of their numbers. Here a connection learns only of those that it may use:
//
//   - of the destination for the replies to a message, just before that message;
//   - of the destination of a new producer, before the response;
//   - of all, within a second, once it has made a producer without a destination.
//
// It learns within a second that one of them is gone.

const (
	advisoryPrefix = "ActiveMQ.Advisory."
	queueAdvisory  = advisoryPrefix + "TempQueue"
	topicAdvisory  = advisoryPrefix + "TempTopic"

	// maxListed bounds the destinations that are announced without a sign that the client needs them.
	maxListed = 1 << 10
	// maxAnnounced bounds all that a connection knows. Beyond it, any one is withdrawn.
	maxAnnounced = 1 << 16
	// announcedBytes is the memory for one of them, with the longest name.
	announcedBytes = 384
)

// advisories are the announcements to one connection.
type advisories struct {
	wantsAll bool          // owned by the reader
	reviewed atomic.Uint64 // one more than the router's generation at the last review; zero if there is nothing to review

	mu        sync.Mutex
	consumer  command.ID                           // guarded by mu; null while the client wants none
	announced map[destination.Destination]struct{} // guarded by mu
	sequence  int64                                // guarded by mu
}

// isAdvisory reports whether a destination has only the advisories of temporary destinations.
func isAdvisory(d command.Destination) bool {
	for name := range strings.SplitSeq(string(d.Name), ",") {
		if name = strings.TrimPrefix(name, "topic://"); name != queueAdvisory && name != topicAdvisory {
			return false
		}
	}
	return d.Type == command.TypeTopic
}

// begin sends the advisories to a consumer, unless another one gets them. The client's own consumer is always its first.
func (a *advisories) begin(consumer command.ID) (ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if ok = a.consumer.Type == 0; ok {
		consumer.Connection = slices.Clone(consumer.Connection)
		a.consumer, a.announced = consumer, make(map[destination.Destination]struct{})
	}
	return ok
}

func (a *advisories) areFor(consumer command.ID) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.consumer.Type != 0 && a.consumer.Session == consumer.Session && a.consumer.Value == consumer.Value
}

func (a *advisories) end(c *connection) {
	a.mu.Lock()
	defer a.mu.Unlock()
	c.Account().Add(-int64(len(a.announced)) * announcedBytes)
	a.consumer, a.announced, a.wantsAll = command.ID{}, nil, false
	a.reviewed.Store(0)
}

// appendAnnouncement writes the advisory of a temporary destination, unless the client has it. Any goroutine may call it, within Out.Append.
func (a *advisories) appendAnnouncement(dst []byte, c *connection, d destination.Destination) []byte {
	const longest = 255
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, known := a.announced[d]; known || a.consumer.Type == 0 || len(d.Name) > longest {
		return dst
	}
	if len(a.announced) >= maxAnnounced || !c.Account().Fits(announcedBytes) {
		for old := range a.announced {
			dst = a.appendWithdrawalLocked(dst, c, old)
			break
		}
	}
	d.Name = strings.Clone(d.Name)
	a.announced[d] = struct{}{}
	c.Account().Add(announcedBytes)
	a.reviewed.Store(1) // it may be gone already
	return a.appendLocked(dst, c, &command.DestinationInfo{Destination: wireOf(d)})
}

func (a *advisories) appendWithdrawalLocked(dst []byte, c *connection, d destination.Destination) []byte {
	delete(a.announced, d)
	c.Account().Add(-announcedBytes)
	return a.appendLocked(dst, c, &command.DestinationInfo{Destination: wireOf(d), Remove: true})
}

func (a *advisories) appendLocked(dst []byte, c *connection, news *command.DestinationInfo) []byte {
	topic := queueAdvisory
	if news.Destination.Type == command.TypeTemporaryTopic {
		topic = topicAdvisory
	}
	a.sequence++
	d := command.Dispatch{Consumer: a.consumer, Message: command.Message{
		Type: command.TypeMessage, Destination: command.Destination{Type: command.TypeTopic, Name: []byte(topic)}, Subject: []byte("Advisory"), Advisory: news,
		ID: command.MessageID{Producer: command.ID{Type: command.TypeProducerID, Connection: []byte(c.endpoint.Instance), Value: int64(c.Origin)}, Sequence: a.sequence},
	}}
	return d.Append(dst, c.version)
}

func (c *connection) announce(d destination.Destination) {
	c.Out.Append(func(dst []byte) []byte { return c.advisories.appendAnnouncement(dst, c, d) })
}

// areStale reports whether temporary destinations may have come or gone since the last review. Any goroutine may call it.
func (a *advisories) areStale(in *hub.VirtualHost) bool {
	reviewed := a.reviewed.Load()
	return reviewed != 0 && reviewed != 1+in.Router().Generation()
}

// announceAll makes the connection learn of all temporary destinations from now on.
func (c *connection) announceAll() {
	c.advisories.wantsAll = true
	c.advisories.reviewed.CompareAndSwap(0, 1)
	c.reviewTemporaries()
}

// reviewTemporaries withdraws the destinations that are gone, and announces new ones to a client that wants all.
func (c *connection) reviewTemporaries() {
	a := &c.advisories
	if !a.areStale(c.Host) {
		return
	}
	generation := c.Host.Router().Generation()
	a.reviewed.Store(1 + generation)
	a.mu.Lock()
	known := make([]destination.Destination, 0, len(a.announced))
	for d := range a.announced {
		known = append(known, d)
	}
	a.mu.Unlock()
	gone := slices.DeleteFunc(known, c.Space().Exists)
	var all []destination.Destination
	if a.wantsAll {
		all = c.endpoint.directory.list(c.Host, generation)
	}
	c.Out.Append(func(dst []byte) []byte {
		for _, d := range all {
			dst = a.appendAnnouncement(dst, c, d)
		}
		a.mu.Lock()
		defer a.mu.Unlock()
		for _, d := range gone {
			if _, known := a.announced[d]; known {
				dst = a.appendWithdrawalLocked(dst, c, d)
			}
		}
		if len(a.announced) == 0 && !a.wantsAll {
			a.reviewed.Store(0)
		}
		return dst
	})
}

// A directory has the temporary destinations of virtual hosts, so that connections share one look at all queues.
type directory struct {
	mu    sync.Mutex
	lists map[*hub.VirtualHost]listing // guarded by mu
}

type listing struct {
	generation uint64
	all        []destination.Destination // immutable
}

func (d *directory) list(in *hub.VirtualHost, generation uint64) []destination.Destination {
	d.mu.Lock()
	l, known := d.lists[in]
	d.mu.Unlock()
	if known && l.generation >= generation {
		return l.all
	}
	l = listing{generation: generation}
	for _, q := range slices.Backward(in.Queues.Append(nil)) { // mostly the newest first
		if t := destination.OfQueue(q.Name()); t.IsTemporary() && len(l.all) < maxListed {
			l.all = append(l.all, t)
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.lists == nil {
		d.lists = make(map[*hub.VirtualHost]listing)
	}
	d.lists[in] = l
	return l.all
}

// forget is called each second, so that the directory keeps no deleted virtual host.
func (d *directory) forget() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lists = nil
}
