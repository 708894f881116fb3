package object

import "time"

// A TraceSpec records what happens to the messages and the clients that match all of its selecting fields. It needs one of them. Each node
// keeps its newest records in memory, until the trace is deleted.
type TraceSpec struct {
	ClientID string `json:"clientId,omitempty"` // of MQTT
	User     string `json:"user,omitempty"`
	Network  string `json:"network,omitempty"` // an address, or a network such as 192.0.2.0/24
	Topic    string `json:"topic,omitempty"`   // an MQTT filter, which routing keys match too

	// From is zero for at once. Until may be at most MaxTraceTime from now.
	From  time.Time `json:"from,omitzero"`
	Until time.Time `json:"until"` // at most 24 hours from now
	// PayloadBytes is how much of each payload is recorded, up to MaxTracedPayload.
	PayloadBytes int `json:"payloadBytes,omitempty"`
}

// State returns waiting, recording or ended.
func (s TraceSpec) State(now time.Time) string {
	switch {
	case now.After(s.Until):
		return "ended"
	case now.Before(s.From):
		return "waiting"
	}
	return "recording"
}

// Stop ends the trace at a time, unless it ends earlier.
func (s *TraceSpec) Stop(now time.Time) {
	if now.Before(s.Until) {
		s.Until = now.UTC()
	}
}

// The limits of traces.
const (
	MaxTraceTime     = 24 * time.Hour
	MaxTracedPayload = 4096
	// MaxTraces is how many traces a virtual host may have, and MaxTraceBytes how much memory one has on each node.
	MaxTraces     = 32
	MaxTraceBytes = 2 << 20
)

// A TraceEvent is the kind of a trace's record.
type TraceEvent string

// The events.
const (
	// TraceClient: a client has connected, subscribed, unsubscribed or disconnected.
	TraceClient TraceEvent = "client"
	// TracePublished: a message was routed, also if it has reached no queue.
	TracePublished TraceEvent = "published"
	// TraceRefused: a login, a message or another request was refused.
	TraceRefused TraceEvent = "refused"
	// TraceRule: a rule has handled a message.
	TraceRule TraceEvent = "rule"
	// TraceDelivered: a message was written for a client.
	TraceDelivered TraceEvent = "delivered"
	// TraceWithheld: a message was kept from a client that subscribes to it.
	TraceWithheld TraceEvent = "withheld"
)

// A TraceRecord is one thing that a trace has seen.
type TraceRecord struct {
	Time  time.Time  `json:"time"`
	Node  string     `json:"node"`
	Event TraceEvent `json:"event"`
	// The client is the receiver for TraceDelivered and TraceWithheld, and otherwise the publisher. The broker itself has no user.
	ClientID string `json:"clientId,omitempty"`
	User     string `json:"user,omitempty"`
	Address  string `json:"address,omitempty"`
	Topic    string `json:"topic,omitempty"`
	// Detail says what has happened, and why.
	Detail string `json:"detail"`
	// Size is the length of the whole payload, and Payload its beginning.
	Size    int    `json:"size,omitempty"`
	Payload []byte `json:"payload,omitempty"` // the beginning of the payload, in Base64
}
