package amqp091

import (
	"encoding/binary"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
)

// The headers of messages that died, as RabbitMQ writes them.
const (
	headerDeath         = "x-death"
	headerFirstDeath    = "x-first-death-" // reason, queue, exchange: once
	headerLastDeath     = "x-last-death-"  // the same, each time
	headerDeliveryCount = "x-delivery-count"
)

// maxProperties bounds those of a dead message that came over MQTT: few clients want smaller frames.
const maxProperties = 64 << 10

// death is one entry of x-death: how often a message died in a queue for a reason.
type death struct {
	queue, reason string
	count         int64
	fields        frame.Table // all but the count
}

// DeadLetter returns the message that goes to a dead-letter exchange: its header x-death lists where it died, the newest
// death first, and it does not expire again. A message that came over MQTT becomes one of AMQP. Cycle reports whether the
// message would enter a queue for the second time without a rejection by a consumer in between: such a message is not put
// there again, since nothing would ever end that. The keys of CC go with it unless the queue has a dead-letter routing key.
// Deaths from before a client published the message are replaced.
func DeadLetter(m *message.Message, d hub.Death) hub.Dead {
	key, properties, _ := mapping.AMQP091(m, nil, maxProperties)
	var b frame.Basic
	if err := b.Decode(properties); err != nil {
		panic("properties of a stored message: " + err.Error()) // they were checked when it was published
	}
	also, _, _ := extraKeys(b.Headers) // it was checked when it was published; a message of an MQTT client has none
	var deaths []death
	if m.Dead {
		deaths = readDeaths(b.Headers)
	}
	first := len(deaths) == 0
	deaths = addDeath(deaths, b.Expiration, d, also)
	b.Headers = withDeaths(b.Headers, deaths, d, first)
	if d.Rekeyed {
		also, b.Headers = nil, b.Headers.Without(headerCC)
	}
	b.Expiration = nil
	c := *m
	c.Encoding, c.Key, c.Properties, c.Retain, c.Dead = message.AMQP091, key, b.Append(nil), false, true
	seen := &attributes{frame.Summary{Headers: b.Headers, CorrelationID: b.CorrelationID, MessageID: b.MessageID, Timestamp: b.Timestamp}}
	return hub.Dead{Message: &c, ExtraKeys: also, Attributes: seen, Cycle: func(queue string) bool { return isCycle(deaths, queue) }}
}

// addDeath counts a death, and brings it to the front.
func addDeath(deaths []death, expiration []byte, d hub.Death, also []string) []death {
	for i, old := range deaths {
		if old.queue == d.Queue && old.reason == d.Reason {
			old.count++
			return append([]death{old}, append(deaths[:i:i], deaths[i+1:]...)...)
		}
	}
	at := frame.Value{Kind: frame.Timestamp, Raw: binary.BigEndian.AppendUint64(nil, uint64(d.At/1000))}
	keys := []any{d.RoutingKey}
	for _, k := range also {
		keys = append(keys, k)
	}
	fields := frame.Table(nil).With("reason", d.Reason).With("queue", d.Queue).With("time", at).
		With("exchange", d.Exchange).With("routing-keys", keys)
	if len(expiration) > 0 {
		fields = fields.With("original-expiration", string(expiration))
	}
	return append([]death{{queue: d.Queue, reason: d.Reason, count: 1, fields: fields}}, deaths...)
}

// readDeaths reads x-death. Older versions stored whatever a client sent under that name: invalid entries are left out.
func readDeaths(headers frame.Table) (all []death) {
	v, _ := headers.Lookup(headerDeath)
	for _, w := range v.Elements() {
		if w.Kind != frame.Nested {
			continue
		}
		var d death
		for name, f := range frame.Table(w.Raw).All() {
			switch string(name) {
			case "count":
				d.count, _ = f.Any().(int64)
				continue
			case "queue":
				d.queue, _ = f.Any().(string)
			case "reason":
				d.reason, _ = f.Any().(string)
			}
			d.fields = d.fields.With(string(name), f)
		}
		if d.queue != "" && d.reason != "" && d.count > 0 {
			all = append(all, d)
		}
	}
	return all
}

// withDeaths returns the headers with x-death, and with the first and the last death in headers of their own.
func withDeaths(headers frame.Table, deaths []death, d hub.Death, first bool) (all frame.Table) {
	list := make([]any, len(deaths))
	for i, x := range deaths {
		list[i] = frame.Table(nil).With("count", x.count).Join(x.fields)
	}
	ours := map[string]bool{headerDeath: true}
	for _, field := range [...]string{"reason", "queue", "exchange"} {
		ours[headerFirstDeath+field], ours[headerLastDeath+field] = first, true
	}
	for name, v := range headers.All() {
		if !ours[string(name)] {
			all = all.With(string(name), v)
		}
	}
	all = all.With(headerDeath, list)
	headersOf := func(prefix string) {
		all = all.With(prefix+"reason", d.Reason).With(prefix+"queue", d.Queue).With(prefix+"exchange", d.Exchange)
	}
	if first {
		headersOf(headerFirstDeath)
	}
	headersOf(headerLastDeath)
	return all
}

// isCycle reports whether the message died in the queue before, and no consumer has rejected it since.
func isCycle(deaths []death, queue string) bool {
	for _, d := range deaths {
		if d.reason == hub.ReasonRejected {
			return false
		}
		if d.queue == queue {
			return true
		}
	}
	return false
}

// counted returns properties with the header for how often a message was returned.
func counted(p frame.Properties, count uint32) frame.Properties {
	var b frame.Basic
	if err := b.Decode(p); err != nil {
		panic("properties of a stored message: " + err.Error()) // they were checked when it was published
	}
	b.Headers = b.Headers.Without(headerDeliveryCount).With(headerDeliveryCount, int64(count))
	return b.Append(nil)
}
