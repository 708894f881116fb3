package rulesql

import (
	"encoding/binary"
	"math/rand/v2"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A field is a name of the Message grammar. It is undefined for an input that lacks it.
type field struct {
	name string
	read func(*Evaluator) value
}

// fields are in the order of *.
var fields = []field{
	{"id", ofMessage(func(e *Evaluator) value { return e.hex(e.messageID(), upperDigits) })},
	{"clientid", (*Evaluator).clientID},
	{"username", (*Evaluator).user},
	{"payload", ofMessage(func(e *Evaluator) value { return textOf(e.payload).from(ownPayload) })},
	{"peerhost", (*Evaluator).host},
	{"peername", func(e *Evaluator) value { return optional(e.address()) }},
	{"topic", (*Evaluator).topic},
	{"qos", (*Evaluator).qos},
	{"flags", ofMessage(func(e *Evaluator) value {
		return e.end(e.addMember(append(e.begin('{'), `"dup":false,`...), []byte("retain"), booleanOf(e.in.Retain)))
	})},
	{"pub_props", ofMessage((*Evaluator).publishProperties)},
	{"publish_received_at", ofMessage(func(e *Evaluator) value { return integerOf(e.in.Received) })},
	{"proto_name", ofEvent(func(v *events.Event) value {
		name, _, _ := strings.Cut(v.Protocol, " ")
		return optional(name)
	})},
	{"proto_ver", ofEvent(func(v *events.Event) value { return protocolVersions[v.Protocol] })},
	{"keepalive", ofConnected(func(v *events.Event) value { return integerOf(int64(v.KeepAliveSeconds)) })},
	{"clean_start", ofConnected(func(v *events.Event) value { return booleanOf(v.CleanStart) })},
	{"expiry_interval", ofConnected(func(v *events.Event) value { return integerOf(int64(v.SessionExpirySeconds)) })},
	{"is_bridge", ofConnected(func(*events.Event) value { return booleanOf(false) })},
	{"connected_at", timeOf(object.EventConnected)},
	{"disconnected_at", timeOf(object.EventDisconnected)},
	{"reason", ofEvent(func(v *events.Event) value {
		if v.Disconnected == nil {
			return value{}
		}
		return stringOf(DisconnectReason(v.Reason))
	})},
	{"event", func(e *Evaluator) value {
		if e.in.Event == nil {
			return stringOf("message.publish")
		}
		return optional(eventNames[e.in.Event.Kind])
	}},
	{"timestamp", func(e *Evaluator) value { return integerOf(e.in.Now) }},
	{"node", func(e *Evaluator) value { return optional(e.in.Node) }},
	{"metadata", func(e *Evaluator) value {
		return e.end(e.addMember(e.begin('{'), []byte("rule_id"), stringOf(e.in.Rule)))
	}},
}

var protocolVersions = map[string]value{"MQTT 3.1": integerOf(3), "MQTT 3.1.1": integerOf(4), "MQTT 5.0": integerOf(5)}

var eventNames = map[object.EventKind]string{
	object.EventConnected: "client.connected", object.EventDisconnected: "client.disconnected",
	object.EventSubscribed: "session.subscribed", object.EventUnsubscribed: "session.unsubscribed",
}

// DisconnectReason returns EMQX's word for why a connection ended.
func DisconnectReason(r events.Reason) string {
	switch r {
	case events.ByClient:
		return "normal"
	case events.ConnectionLost:
		return "tcp_closed"
	case events.KeepAlive:
		return "keepalive_timeout"
	case events.TakenOver:
		return "takenover"
	case events.Revoked:
		return "not_authorized"
	case events.Forced:
		return "kicked"
	}
	return "internal_error"
}

func fieldNamed(name string) *field {
	for i := range fields {
		if fields[i].name == name {
			return &fields[i]
		}
	}
	return nil
}

// putFields adds the fields that the input has as columns. Aliases keep their values.
func (e *Evaluator) putFields(base int) {
	end := len(e.columns)
	for _, f := range fields {
		if v := f.read(e); v.kind != undefined {
			if c := e.column(base, end, stringOf(f.name).bytes()); !c.aliased {
				c.value = v
			}
		}
	}
}

func ofMessage(read func(*Evaluator) value) func(*Evaluator) value {
	return func(e *Evaluator) value {
		if e.in.Event != nil {
			return value{}
		}
		return read(e)
	}
}

func ofEvent(read func(*events.Event) value) func(*Evaluator) value {
	return func(e *Evaluator) value {
		if e.in.Event == nil {
			return value{}
		}
		return read(e.in.Event)
	}
}

func ofConnected(read func(*events.Event) value) func(*Evaluator) value {
	return ofEvent(func(v *events.Event) value {
		if v.Connected == nil {
			return value{}
		}
		return read(v)
	})
}

func timeOf(kind object.EventKind) func(*Evaluator) value {
	return ofEvent(func(v *events.Event) value {
		if v.Kind != kind {
			return value{}
		}
		return integerOf(v.Time.UnixMilli())
	})
}

// optional returns a string, and undefined for the empty one.
func optional(s string) value {
	if s == "" {
		return value{}
	}
	return stringOf(s)
}

func (e *Evaluator) clientID() value {
	if e.in.Event != nil {
		return optional(e.in.Event.ClientID)
	}
	return optional(e.in.ClientID)
}

func (e *Evaluator) user() value {
	if e.in.Event != nil {
		return optional(e.in.Event.User)
	}
	return optional(e.in.User)
}

func (e *Evaluator) credential() value {
	if e.in.Event != nil {
		return optional(e.in.Event.Credential)
	}
	return optional(e.in.Credential)
}

func (e *Evaluator) address() string {
	if e.in.Event != nil {
		return e.in.Event.Address
	}
	return e.in.Address
}

func (e *Evaluator) host() value {
	host := e.address()
	if colon := strings.LastIndexByte(host, ':'); colon >= 0 {
		host = host[:colon]
	}
	return optional(strings.Trim(host, "[]"))
}

// ingestPrefix and a rule's name begin a topic that is published to that rule alone. The Payload grammar sees the rest.
const ingestPrefix = "$aws/rules/"

// topic returns the topic of a message, or the filter of a subscription.
func (e *Evaluator) topic() value {
	name := e.in.Topic
	if event := e.in.Event; event != nil && e.grammar == Message {
		if event.Subscribed == nil {
			return value{}
		}
		return stringOf(event.Filter)
	}
	if rest, ok := strings.CutPrefix(name, ingestPrefix); ok && e.grammar == Payload {
		_, name, _ = strings.Cut(rest, "/")
	}
	return stringOf(name).from(ownTopic)
}

func (e *Evaluator) qos() value {
	switch event := e.in.Event; {
	case event == nil:
		return integerOf(int64(e.in.QoS))
	case event.Subscribed != nil && event.QoS != nil:
		return integerOf(int64(*event.QoS))
	}
	return value{}
}

// messageID returns a random ID that is the same throughout a Run and its templates.
func (e *Evaluator) messageID() []byte {
	if e.id == nil {
		e.id = e.randomUUID()
	}
	return e.id
}

// randomUUID returns the 16 bytes of a UUID of version 4. RFC 9562 §5.4
func (e *Evaluator) randomUUID() []byte {
	b := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(e.open(), rand.Uint64()), rand.Uint64())
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return e.close(b)
}
