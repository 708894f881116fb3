package mapping

import (
	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
)

// The annotations of messages that died, as RabbitMQ writes them.
const (
	annotationDeaths     = "x-opt-deaths"
	annotationFirstDeath = "x-first-death-" // reason, queue, exchange: once
	annotationLastDeath  = "x-last-death-"  // the same, each time
)

// maxDeaths bounds the entries of x-opt-deaths: a message may go round between queues.
const maxDeaths = 64

// deadLetterAMQP10 lists the deaths in the annotation x-opt-deaths. Nothing else of the message changes.
func deadLetterAMQP10(m *message.Message, d hub.Death) hub.Dead {
	annotations, rest := frame.CutAnnotations(m.Properties)
	annotations = Annotated(annotations, withoutRouting(d.Annotations))
	also, _ := ExtraKeysAMQP10(annotations) // it was checked when it was published
	var deaths []death
	if m.Dead {
		deaths = readDeaths(annotations)
	}
	first := len(deaths) == 0
	deaths = addDeath(deaths, d, also)
	deaths = deaths[:min(len(deaths), maxDeaths)]
	c := *m
	c.Dead = true
	c.Properties = append(appendDeaths(nil, annotations, deaths, d, first), rest...)
	if d.Rekeyed {
		also = nil
	}
	return withHistory(hub.Dead{Message: &c, ExtraKeys: also, Attributes: attributesOfAMQP10(&c)}, deaths)
}

func deathsOfAMQP10(m *message.Message) []death {
	annotations, _ := frame.CutAnnotations(m.Properties)
	return readDeaths(annotations)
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
		m = frame.AppendString(frame.AppendSymbol(m, f[0]), Text(f[1]))
	}
	m = frame.AppendUlong(frame.AppendSymbol(m, "count"), d.count)
	m = frame.AppendTimestamp(frame.AppendSymbol(m, "first-time"), d.first)
	m = frame.AppendTimestamp(frame.AppendSymbol(m, "last-time"), d.last)
	var keys frame.List
	for _, k := range d.keys {
		keys = frame.AppendString(keys, Text(k))
	}
	m = frame.AppendList(frame.AppendSymbol(m, "routing-keys"), keys)
	return frame.AppendMap(dst, m)
}

// appendDeaths writes the annotations with the deaths, and with the first and the last death in annotations of their own.
func appendDeaths(dst []byte, annotations frame.Map, deaths []death, d hub.Death, first bool) []byte {
	var list frame.List
	for i := range deaths {
		list = deaths[i].append(list)
	}
	texts := []string{annotationLastDeath + "reason", d.Reason, annotationLastDeath + "queue", Text(d.Queue), annotationLastDeath + "exchange", Text(d.Exchange)}
	if first {
		texts = append(texts, annotationFirstDeath+"reason", d.Reason, annotationFirstDeath+"queue", Text(d.Queue), annotationFirstDeath+"exchange", Text(d.Exchange))
	}
	var kept frame.Map
	for k, v := range annotations.All() {
		b, _ := k.Bytes()
		if name := string(b); name != annotationDeaths && !(d.Rekeyed && name == annotationCC) {
			kept = v.Append(k.Append(kept))
		}
	}
	kept = frame.AppendList(frame.AppendSymbol(kept, annotationDeaths), list)
	return frame.AppendAnnotated(dst, kept, texts...)
}

// withoutRouting returns a consumer's annotations without the annotations that decide where a dead letter goes: a consumer has no
// permission to publish.
func withoutRouting(annotations frame.Map) (kept frame.Map) {
	for k, v := range annotations.All() {
		if name, _ := k.Bytes(); string(name) != annotationCC && string(name) != annotationDeaths {
			kept = v.Append(k.Append(kept))
		}
	}
	return kept
}
