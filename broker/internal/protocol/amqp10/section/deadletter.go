package section

import (
	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
)

// The annotations of messages that died, as RabbitMQ writes them.
const (
	annotationDeaths     = "x-opt-deaths"
	annotationFirstDeath = "x-first-death-" // reason, queue, exchange: once
	annotationLastDeath  = "x-last-death-"  // the same, each time
)

// death is one entry of x-opt-deaths: how often a message died in a queue for a reason.
type death struct {
	queue, reason, exchange string
	keys                    []string
	count                   uint64
	first, last             int64 // milliseconds since 1970
}

// maxDeaths bounds the entries that are kept: a message may go round between queues.
const maxDeaths = 64

// DeadLetter returns the message that goes to a dead-letter exchange: its annotation x-opt-deaths lists where it died, the
// newest death first, and it does not expire again. Nothing else of it changes. Cycle reports whether the message would
// enter a queue for the second time without a rejection by a consumer in between. The keys of x-cc go with it unless the
// queue has a dead-letter routing key. Deaths from before a client published the message are replaced.
func DeadLetter(m *message.Message, d hub.Death) hub.Dead {
	annotations, rest := frame.CutAnnotations(m.Properties)
	annotations = mapping.Annotated(annotations, withoutRouting(d.Annotations))
	also, _ := ExtraKeys(annotations) // it was checked when it was published
	var deaths []death
	if m.Dead {
		deaths = readDeaths(annotations)
	}
	first := len(deaths) == 0
	deaths = addDeath(deaths, d, also)
	c := *m
	c.Owned, c.Dead = true, true
	c.Properties = append(appendDeaths(nil, annotations, deaths, d, first), rest...)
	if d.Rekeyed {
		also = nil
	}
	return hub.Dead{Message: &c, ExtraKeys: also, Attributes: AttributesOf(&c), Cycle: func(queue string) bool { return isCycle(deaths, queue) }}
}

// addDeath counts a death, and brings it to the front.
func addDeath(deaths []death, d hub.Death, also []string) []death {
	for i, old := range deaths {
		if old.queue == d.Queue && old.reason == d.Reason {
			old.count++
			old.last = d.At
			return append([]death{old}, append(deaths[:i:i], deaths[i+1:]...)...)
		}
	}
	keys := append([]string{d.RoutingKey}, also...)
	all := append([]death{{queue: d.Queue, reason: d.Reason, exchange: d.Exchange, keys: keys, count: 1, first: d.At, last: d.At}}, deaths...)
	return all[:min(len(all), maxDeaths)]
}

// readDeaths reads x-opt-deaths. Older versions stored whatever a client sent under that name: invalid entries are left out.
func readDeaths(annotations frame.Map) (all []death) {
	v, _ := annotations.Lookup(annotationDeaths)
	for e := range v.Elements() {
		m, _ := e.Map()
		text := func(name string) string {
			w, _ := m.Lookup(name)
			b, _ := w.Bytes()
			return string(b)
		}
		d := death{queue: text("queue"), reason: text("reason"), exchange: text("exchange")}
		count, _ := m.Lookup("count")
		d.count, _ = count.Uint()
		first, _ := m.Lookup("first-time")
		d.first, _ = first.Int()
		last, _ := m.Lookup("last-time")
		d.last, _ = last.Int()
		keys, _ := m.Lookup("routing-keys")
		for k := range keys.Elements() {
			b, _ := k.Bytes()
			d.keys = append(d.keys, string(b))
		}
		if d.queue != "" && d.reason != "" && d.count > 0 && len(all) < maxDeaths {
			all = append(all, d)
		}
	}
	return all
}

func (d *death) append(dst []byte) []byte {
	var m frame.Map
	for _, f := range [...][2]string{{"queue", d.queue}, {"reason", d.reason}, {"exchange", d.exchange}} {
		m = frame.AppendString(frame.AppendSymbol(m, f[0]), mapping.Text(f[1]))
	}
	m = frame.AppendUlong(frame.AppendSymbol(m, "count"), d.count)
	m = frame.AppendTimestamp(frame.AppendSymbol(m, "first-time"), d.first)
	m = frame.AppendTimestamp(frame.AppendSymbol(m, "last-time"), d.last)
	var keys frame.List
	for _, k := range d.keys {
		keys = frame.AppendString(keys, mapping.Text(k))
	}
	m = frame.AppendList(frame.AppendSymbol(m, "routing-keys"), keys)
	return frame.AppendMap(dst, m)
}

// appendDeaths writes the annotations with the deaths, and with the first and the last one in annotations of their own.
func appendDeaths(dst []byte, annotations frame.Map, deaths []death, d hub.Death, first bool) []byte {
	var list frame.List
	for i := range deaths {
		list = deaths[i].append(list)
	}
	texts := []string{annotationLastDeath + "reason", d.Reason, annotationLastDeath + "queue", mapping.Text(d.Queue), annotationLastDeath + "exchange", mapping.Text(d.Exchange)}
	if first {
		texts = append(texts, annotationFirstDeath+"reason", d.Reason, annotationFirstDeath+"queue", mapping.Text(d.Queue), annotationFirstDeath+"exchange", mapping.Text(d.Exchange))
	}
	var kept frame.Map
	for k, v := range annotations.All() {
		b, _ := k.Bytes()
		if name := string(b); name != annotationDeaths && !(d.Rekeyed && name == annotationKeys) {
			kept = v.Append(k.Append(kept))
		}
	}
	kept = frame.AppendList(frame.AppendSymbol(kept, annotationDeaths), list)
	return frame.AppendAnnotated(dst, kept, texts...)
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

// withoutRouting returns a consumer's annotations without those that decide where a dead letter goes: a consumer has no
// permission to publish.
func withoutRouting(annotations frame.Map) (kept frame.Map) {
	for k, v := range annotations.All() {
		if name, _ := k.Bytes(); string(name) != annotationKeys && string(name) != annotationDeaths {
			kept = v.Append(k.Append(kept))
		}
	}
	return kept
}
