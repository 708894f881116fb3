// Package events has the broker's events about its clients, the topics on which they are published, and the queue in which
// they wait for that.
package events

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// Event is an event of a client, published as JSON below $events/clients. The endpoint fills in its fields; virtual host,
// time and version are filled in when it is published.
type Event struct {
	Kind        object.EventKind `json:"event"`
	ClientID    string           `json:"clientId"`
	User        string           `json:"user"`
	VirtualHost string           `json:"vhost"`
	Protocol    string           `json:"protocol"`
	Address     string           `json:"address"`    // of the client
	Connection  uint64           `json:"connection"` // as in GET /v1/connections
	Time        time.Time        `json:"time"`
	// Version grows from event to event, also over a restart of the broker: of two events the later one has the higher
	// version, in any order of arrival.
	Version int64 `json:"version"`
	// Began is the Version of the connection's first event; zero in that event, and if it is unknown. Credential is the ID of a device's
	// credential. Only dialects publish them.
	Began      int64  `json:"-"`
	Credential string `json:"-"`
	// Link is for dialects too. It is set only for the connections and disconnections of MQTT clients, unless their node was lost.
	Link *Link `json:"-"`
	// One of these has details, or none.
	*Connected
	*Disconnected
	*Subscribed
}

// A Link has the details of a client's socket.
type Link struct {
	Local                    string // the broker's address
	Secure                   bool
	ReceivedBytes, SentBytes uint64
}

// Connected has the details of how an MQTT client connected.
type Connected struct {
	CleanStart           bool   `json:"cleanStart"`
	SessionPresent       bool   `json:"sessionPresent"`
	SessionExpirySeconds uint32 `json:"sessionExpirySeconds"`
	KeepAliveSeconds     uint16 `json:"keepAliveSeconds"`
}

// Disconnected has the details of how a connection ended. The code is one of the client's protocol.
type Disconnected struct {
	Reason Reason `json:"reason"`
	Code   int    `json:"reasonCode"`
	Text   string `json:"text,omitempty"`
}

// Reason is why a connection ended, in the same words for all protocols.
type Reason string

// The reasons.
const (
	ByClient       Reason = "client"          // the client closed it
	ConnectionLost Reason = "connection-lost" // without a word
	KeepAlive      Reason = "keep-alive"      // it was silent for too long
	TakenOver      Reason = "taken-over"      // the client connected again
	ProtocolError  Reason = "protocol-error"  // the client broke the protocol or a limit
	OverRate       Reason = "rate"            // it sent more than it may
	Revoked        Reason = "revoked"         // its user may no longer connect
	Forced         Reason = "forced"          // it was closed through the admin API
	Stopping       Reason = "stopping"        // the broker stops
	Failed         Reason = "error"           // anything else
)

// Subscribed is a subscription that began or ended. QoS is nil if an older version has reported its end.
type Subscribed struct {
	Filter string `json:"filter"`
	QoS    *uint8 `json:"qos,omitempty"`
	// Together has the filters of all events of a packet, in the first of them. Only dialects publish it.
	Together []string `json:"-"`
}

// Mask returns a set of kinds of events, by their place in object.EventKinds.
func Mask(kinds ...object.EventKind) (m uint32) {
	for _, k := range kinds {
		if i := slices.Index(object.EventKinds, k); i >= 0 {
			m |= 1 << i
		}
	}
	return m
}

// Prefix begins the topic of every event.
const Prefix = "$events/"

// Topic is $events/clients/CLIENT/KIND.
func (e *Event) Topic() string {
	return Prefix + "clients/" + topicLevel(e.ClientID) + "/" + string(e.Kind)
}

// Filter returns the topic filter for the events of a kind.
func Filter(kind object.EventKind) string { return Prefix + "clients/+/" + string(kind) }

// maxLevelBytes bounds the part of a topic that is made of a client id.
const maxLevelBytes = 1024

// topicLevel makes one level of a topic out of a client id, which may hold anything: bytes with a meaning in topics,
// filters and patterns, control characters, and % itself are written as % and two hexadecimal digits. A level that becomes
// too long is cut.
func topicLevel(id string) string {
	var b strings.Builder
	for i := 0; i < len(id) && b.Len() <= maxLevelBytes; i++ {
		if c := id[i]; c < ' ' || c == 0x7f || strings.IndexByte("/+#*%", c) >= 0 {
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}
	level := b.String()
	if len(level) > maxLevelBytes {
		level = strings.ToValidUTF8(level[:maxLevelBytes], "")
	}
	return level
}
