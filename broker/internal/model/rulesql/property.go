package rulesql

import (
	"bytes"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// properties returns the MQTT 5 properties of the message, and pays for reading them.
func (e *Evaluator) properties() packet.Properties {
	if e.in.Properties == nil || e.err != nil {
		return nil
	}
	p := e.in.Properties()
	e.spend(callWork + stepWork*len(p))
	return p
}

var propertyNames = map[packet.PropertyID][]byte{
	packet.PayloadFormat: []byte("Payload-Format-Indicator"), packet.MessageExpiry: []byte("Message-Expiry-Interval"),
	packet.ContentType: []byte("Content-Type"), packet.ResponseTopic: []byte("Response-Topic"),
	packet.CorrelationData: []byte("Correlation-Data"),
}

// publishProperties returns the field pub_props. Its User-Property has the last value of each name, and User-Property-Pairs has all.
func (e *Evaluator) publishProperties() value {
	all, base := e.properties(), len(e.columns)
	for id, p := range all.All() {
		if id == packet.UserProperty && e.err == nil {
			e.column(base, len(e.columns), p.Name).value = textOf(p.Text)
		}
	}
	byName := e.takeObject(base)
	pairs := e.userProperties(all, func(out []byte, p packet.Value) []byte { return e.addEntry(out, p.Name, textOf(p.Text)) })
	out := e.addMember(e.begin('{'), []byte("User-Property"), byName)
	if len(pairs.bytes()) > len("[]") {
		out = e.addMember(out, []byte("User-Property-Pairs"), pairs)
	}
	for id, p := range all.All() {
		if id == packet.PayloadFormat || id == packet.MessageExpiry {
			out = e.addMember(out, propertyNames[id], integerOf(int64(p.Number)))
		} else if name := propertyNames[id]; name != nil {
			out = e.addMember(out, name, textOf(p.Bytes))
		}
	}
	return e.end(out)
}

// userProperties returns the array of what a function adds for each user property.
func (e *Evaluator) userProperties(all packet.Properties, add func(out []byte, p packet.Value) []byte) value {
	out := e.begin('[')
	for id, p := range all.All() {
		if id == packet.UserProperty {
			out = add(out, p)
		}
	}
	return e.end(out)
}

// getUserProperties returns all user properties as objects of one member, or the values of one name.
func getUserProperties(e *Evaluator, a []value) value {
	found := e.userProperties(e.properties(), func(out []byte, p packet.Value) []byte {
		if len(a) == 0 {
			return closeInner(e.addMember(append(out, '{'), p.Name, textOf(p.Text)))
		} else if bytes.Equal(p.Name, a[0].bytes()) {
			return e.add(out, textOf(p.Text))
		}
		return out
	})
	if len(found.bytes()) <= len("[]") {
		return value{}
	}
	return found
}

func getMQTTProperty(e *Evaluator, a []value) value {
	all := e.properties()
	var id packet.PropertyID
	switch strings.ToLower(strings.ReplaceAll(string(a[0].bytes()), "_", "")) {
	case "formatindicator", "payloadformatindicator":
		if all.Number(packet.PayloadFormat, 0) == 1 {
			return stringOf("UTF8_DATA")
		}
		return stringOf("UNSPECIFIED_BYTES")
	case "contenttype":
		id = packet.ContentType
	case "responsetopic":
		id = packet.ResponseTopic
	case "correlationdata":
		id = packet.CorrelationData
	}
	switch p, ok := all.Get(id); {
	case !ok:
		return value{}
	case id == packet.CorrelationData:
		return e.base64(p.Bytes)
	default:
		return textOf(p.Bytes)
	}
}
