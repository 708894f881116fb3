package mapping

import (
	"encoding/binary"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
)

// The headers of messages that died, as RabbitMQ writes them.
const (
	headerDeath      = "x-death"
	headerFirstDeath = "x-first-death-" // reason, queue, exchange: once
	headerLastDeath  = "x-last-death-"  // the same, each time
)

// maxProperties bounds the properties of a dead message that came over MQTT: few clients want smaller frames.
const maxProperties = 64 << 10

// deadLetterAMQP091 lists the deaths in the header x-death. A message that came over MQTT gets the encoding of AMQP 0-9-1.
func deadLetterAMQP091(m *message.Message, d hub.Death) hub.Dead {
	key, properties, _ := AMQP091(m, nil, maxProperties)
	var b frame.Basic
	if err := b.Decode(properties); err != nil {
		panic("properties of a stored message: " + err.Error()) // they were checked when it was published
	}
	also, _, _ := ExtraKeysAMQP091(b.Headers) // it was checked when it was published; a message of an MQTT client has none
	var deaths []death
	if m.Dead {
		deaths = readDeathHeader(b.Headers)
	}
	first := len(deaths) == 0
	if deaths = addDeath(deaths, d, also); deaths[0].fields == nil {
		deaths[0].fields = deathFields(&deaths[0], b.Expiration)
	}
	b.Headers = withDeaths(b.Headers, deaths, d, first)
	if cause, ok := failureCause(d.Annotations); ok {
		b.Headers = b.Headers.Without(annotationFailureCause).WithText([]byte(annotationFailureCause), cause)
	}
	if d.Rekeyed {
		also, b.Headers = nil, b.Headers.Without(headerCC)
	}
	b.Expiration = nil
	c := *m
	c.Encoding, c.Key, c.Properties, c.Retain, c.Dead = message.AMQP091, key, b.Append(nil), false, true
	seen := attributesOfBasic(&b)
	return withHistory(hub.Dead{Message: &c, ExtraKeys: also, Attributes: seen}, deaths)
}

// deathFields returns the fields of a new entry of x-death.
func deathFields(d *death, expiration []byte) frame.Table {
	at := frame.Value{Kind: frame.Timestamp, Raw: binary.BigEndian.AppendUint64(nil, uint64(d.first/1000))}
	var keys []any
	for _, k := range d.keys {
		keys = append(keys, k)
	}
	fields := frame.Table(nil).With("reason", d.reason).With("queue", d.queue).With("time", at).
		With("exchange", d.exchange).With("routing-keys", keys)
	if len(expiration) > 0 {
		fields = fields.With("original-expiration", string(expiration))
	}
	return fields
}

func deathsOfAMQP091(m *message.Message) []death {
	var b frame.Basic
	if b.Decode(m.Properties) != nil {
		return nil
	}
	return readDeathHeader(b.Headers)
}

// readDeathHeader reads x-death. Older versions stored whatever a client sent under that name: invalid entries are left out.
func readDeathHeader(headers frame.Table) (all []death) {
	v, _ := headers.Lookup(headerDeath)
	for _, w := range v.Elements() {
		if w.Kind != frame.Nested {
			continue
		}
		var d death
		for name, f := range frame.Table(w.Raw).All() {
			switch string(name) {
			case "count":
				count, _ := f.Any().(int64)
				d.count = uint64(max(count, 0))
				continue
			case "queue":
				d.queue, _ = f.Any().(string)
			case "reason":
				d.reason, _ = f.Any().(string)
			case "exchange":
				d.exchange, _ = f.Any().(string)
			case "routing-keys":
				for _, key := range f.Elements() {
					text, _ := key.Any().(string)
					d.keys = append(d.keys, text)
				}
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
		list[i] = frame.Table(nil).With("count", int64(x.count)).Join(x.fields)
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
