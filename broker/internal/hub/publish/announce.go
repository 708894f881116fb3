package publish

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/publish/batch"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
)

// An Announcer publishes messages of the broker about itself. It belongs to one goroutine.
type Announcer struct {
	publisher *Publisher
	exchange  string
	own       map[string]bool // topics that it retains
}

// NewAnnouncer makes an Announcer for the virtual host.
func (h *Host) NewAnnouncer() *Announcer {
	return &Announcer{
		publisher: h.NewPublisher(Options{Access: internal, Encoding: message.MQTT, Patience: batch.SkipsOverrun}),
		exchange:  h.Node.Configuration().MQTT.Exchange, own: make(map[string]bool),
	}
}

// Retain publishes the current state of a topic: connected subscribers get it with QoS 0, and later ones as a
// retained message. It is in memory only: a restart ends the state that it describes.
//
// In a cluster every node announces the topic, so each sends it only to the destinations that it serves.
func (a *Announcer) Retain(topic, payload string) {
	m := &message.Message{Exchange: a.exchange, Key: topic, Encoding: message.MQTT, Retain: true, Owned: true, Payload: []byte(payload)}
	a.publisher.host.State.Announce(topic, m)
	a.own[topic] = true
	a.send(message.Message{Key: topic, Payload: []byte(payload)}, true)
}

// Publish publishes an event to the current subscribers, on all nodes.
func (a *Announcer) Publish(topic, payload string, properties []byte) {
	a.send(message.Message{Key: topic, Properties: properties, Payload: []byte(payload)}, false)
}

// Send is Publish for a message of a dialect. With QoS 1, sessions keep it while their clients are away.
func (a *Announcer) Send(m dialect.Message) {
	a.send(message.Message{Key: m.Topic, QoS: m.QoS, Durable: m.QoS > 0, Retain: m.Retain, Payload: m.Payload}, false)
}

func (a *Announcer) send(m message.Message, ownShare bool) {
	a.publisher.ownShare = ownShare
	r, err := a.publisher.Route([]byte(a.exchange), []byte(m.Key))
	if ownShare {
		defer r.invalidate() // the router does not notice when a client or a leader moves
	}
	if err != nil || len(r.to) == 0 && !r.perMessage && !m.Retain {
		return // the exchange does not exist, or has no subscribers
	}
	if m.Retain && len(m.Payload) == 0 {
		defer r.invalidate()
		r.to, r.perMessage = r.to[:0], false
	}
	m.Exchange, m.Key, m.Encoding = r.Exchange, r.Key, message.MQTT
	if _, err := a.publisher.Publish(r, &m, nil, 0); err == nil {
		a.publisher.Submit()
	}
}

// serves reports whether this node is the one member that announces to a destination: it has the client of a session, and
// leads the shard of a queue or of a shared subscription's name.
func (h *Host) serves(q *client.Queue) bool {
	store := h.State.Store()
	switch {
	case q.Shared() != nil:
		return store.ShardFor(h.Name(), q.Name()).CheckLeader() == nil
	case q.Shard() == nil:
		return !q.IsProxy()
	case q.IsSession():
		return q.RemoteHolder() == 0
	}
	return q.Shard().CheckLeader() == nil
}

// Clear removes the messages that it retains.
func (a *Announcer) Clear() {
	for topic := range a.own {
		a.publisher.host.State.EndAnnouncement(topic)
	}
	clear(a.own)
}
