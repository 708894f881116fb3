package hub

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// In a cluster the versions of a client's events grow from node to node. The release of a claim carries the version of its holder to
// all nodes. A node that is lost releases nothing, so versions also follow the fastest clock of the members, which all know to far
// less than the length of a lease. And a node publishes no event under a claim that it has lost: the client may be connected elsewhere.

// An eventSource is where an event has happened.
type eventSource struct {
	host  *VirtualHost
	claim *client.Claim // of the client id; nil for none
}

// EventEnabled reports whether events of a kind are published or traced in the virtual host.
func (v *VirtualHost) EventEnabled(k object.EventKind) bool {
	return v.Traces.On() || v.publishesEvent(k)
}

func (v *VirtualHost) publishesEvent(k object.EventKind) bool {
	switch v.Dialect().(type) {
	case dialect.Presence, dialect.Reporter:
		return true
	}
	return v.hasOwnEvent(k)
}

// hasOwnEvent is publishesEvent for the topics below $events.
func (v *VirtualHost) hasOwnEvent(k object.EventKind) bool {
	enabled := v.eventDemand.enabled.Load()
	return enabled != 0 && enabled&events.Mask(k) != 0
}

// PublishEvent publishes an event, soon: it never blocks, and when too many wait, the event is dropped and counted.
// The caller has checked EventEnabled.
func (v *VirtualHost) PublishEvent(e events.Event) { v.hub.putEvent(eventSource{host: v}, e) }

// PublishSessionEvent is PublishEvent for the connection that has a session, before Session.Release. It returns the event's version.
func (v *VirtualHost) PublishSessionEvent(s *Session, e events.Event) (version int64) {
	return v.hub.putEvent(eventSource{v, s.Claim()}, e)
}

// publishLost publishes the event of an MQTT client that was lost with its node. Only that node knew its connection.
func (v *VirtualHost) publishLost(clientID, user string) {
	if v.afterDialect(func() { v.publishLost(clientID, user) }) {
		return
	}
	const unspecifiedError = 0x80
	v.PublishEvent(events.Event{
		Kind: object.EventDisconnected, ClientID: clientID, User: user, Protocol: "MQTT",
		Disconnected: &events.Disconnected{Reason: events.ConnectionLost, Code: unspecifiedError, Text: "the node of the connection was lost"},
	})
}

func (h *Hub) putEvent(from eventSource, e events.Event) (version int64) {
	if from.host.Traces.On() {
		from.host.traceEvent(&e)
	}
	if !from.host.publishesEvent(e.Kind) {
		return 0
	}
	now := h.now()
	e.VirtualHost, e.Time = from.host.Name(), time.UnixMilli(now).UTC()
	version, ok := h.events.Put(now+h.node.MaxClockAhead(), events.Queued[eventSource]{Host: from, Event: e})
	if !ok {
		h.Stats().EventsDropped.Add(1)
	}
	return version
}

// publishEvents publishes events until their queue is closed. A member of a cluster drops those for which it gets no lease in time.
func (h *Hub) publishEvents() {
	defer h.events.End()
	var list []events.Queued[eventSource]
	for list = h.events.Take(list); list != nil; list = h.events.Take(list) {
		leased := h.node.AwaitLeaseUntil(h.closing) == nil
		for i := range list {
			if from := list[i].Host; leased && from.claim.Err() == nil {
				from.host.announce(&list[i].Event)
			} else {
				h.Stats().EventsDropped.Add(1)
			}
		}
	}
}

// announce publishes an event now. Only the goroutine of publishEvents uses the announcers of virtual hosts.
func (v *VirtualHost) announce(e *events.Event) {
	if v.announcer == nil {
		v.announcer = v.NewAnnouncer()
	}
	defer v.hub.Stats().EventsPublished.Add(1)
	if v.announceInDialect(e) && !v.hasOwnEvent(e.Kind) {
		return
	}
	payload, err := json.Marshal(e)
	if err != nil {
		panic(fmt.Sprintf("event %+v is not plain data: %v", *e, err))
	}
	v.announcer.Publish(e.Topic(), string(payload), v.hub.jsonProperties)
}

// announceInDialect publishes an event in the form of the dialect, and reports whether that has one.
func (v *VirtualHost) announceInDialect(e *events.Event) bool {
	switch d := v.Dialect().(type) {
	case dialect.Presence:
		if topic, payload := d.Event(e); topic != "" {
			v.announcer.Send(dialect.Message{Topic: topic, Payload: payload, QoS: 1})
		}
	case dialect.Reporter:
		for _, m := range d.Report(e) {
			v.announcer.Send(m)
		}
	default:
		return false
	}
	return true
}
