package filter

import (
	"bytes"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/selector"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
)

// requirement is one entry of a property filter. A message must meet all of them.
type requirement struct {
	header selector.Header // zero for an application property
	name   string          // of an application property
	affix  affix
	text   []byte      // with an affix
	want   frame.Value // without one; null is anything
}

// affix is the part of a text that is compared.
type affix uint8

const (
	whole affix = iota
	prefix
	suffix
)

// maxConditions bounds the entries of property filters.
const maxConditions = 64

// filterHeaders are the properties that a properties filter may name. filtex §4.2.4
var filterHeaders = map[string]selector.Header{
	"message-id": selector.MessageID, "user-id": selector.UserID, "to": selector.To, "subject": selector.Subject, "reply-to": selector.ReplyTo,
	"correlation-id": selector.CorrelationID, "content-type": selector.ContentType, "content-encoding": selector.ContentEncoding,
	"absolute-expiry-time": selector.AbsoluteExpiryTime, "creation-time": selector.CreationTime, "group-id": selector.GroupID,
	"group-sequence": selector.GroupSequence, "reply-to-group-id": selector.ReplyToGroupID,
}

func (fs *Set) addConditions(v frame.Value, application bool) error {
	m, ok := v.Map()
	if !ok {
		return fault.Link(frame.InvalidField, "a property filter must be a map")
	}
	for key, want := range m.All() {
		name, isText := key.Bytes()
		k := requirement{name: string(name)}
		switch {
		case !isText:
			return fault.Link(frame.InvalidField, "the keys of a property filter must be symbols or strings")
		case len(fs.conditions) == maxConditions:
			return fault.Link(frame.InvalidField, "property filters have more than %d entries", maxConditions)
		case !application:
			if k.header = filterHeaders[k.name]; k.header == 0 {
				return fault.Link(frame.InvalidField, "a properties filter cannot name %q: it is no field of the section properties", k.name)
			}
		}
		if err := k.expect(want); err != nil {
			return err
		}
		fs.conditions = append(fs.conditions, k)
	}
	return nil
}

// expect parses the reference value, with its modifier: &p:TEXT is a prefix, &s:TEXT a suffix, && the character itself.
// Drafts spell the modifier with a dollar sign, which is accepted in the same places. filtex §4.1.1
func (k *requirement) expect(want frame.Value) error {
	owned, _, err := frame.ReadValue(want.Append(nil), frame.Limits{Depth: 4, Elements: 64}) // it aliases the read buffer
	if err != nil || want.Kind() == frame.KindList || want.Kind() == frame.KindMap || want.Kind() == frame.KindArray {
		return fault.Link(frame.InvalidField, "the value of %q in a property filter must be of a simple type", k.name)
	}
	k.want = owned
	if owned.Kind() != frame.KindString {
		return nil
	}
	text, _ := owned.Bytes()
	switch {
	case bytes.HasPrefix(text, []byte("&p:")), bytes.HasPrefix(text, []byte("$p:")):
		k.affix, k.text = prefix, text[3:]
	case bytes.HasPrefix(text, []byte("&s:")), bytes.HasPrefix(text, []byte("$s:")):
		k.affix, k.text = suffix, text[3:]
	case bytes.HasPrefix(text, []byte("&&")), bytes.HasPrefix(text, []byte("$$")):
		k.want, _, _ = frame.ReadValue(frame.AppendString(nil, text[1:]), frame.Limits{Depth: 1, Elements: 1})
	case bytes.HasPrefix(text, []byte("&")):
		return fault.Link(frame.InvalidField, "%q in a property filter begins with a modifier that is not known: there are &p:, &s: and &&", text)
	}
	return nil
}

// meets reports whether the message at hand meets a requirement.
func (fs *Set) meets(k *requirement) bool {
	if k.header != 0 {
		return fs.headerMeets(k)
	}
	v, ok := fs.lookUp(k.name)
	if !ok || k.want.IsNull() {
		return ok
	}
	if k.affix != whole {
		text, isText := v.Bytes()
		return isText && k.fits(text)
	}
	return equal(v, k.want)
}

func (fs *Set) headerMeets(k *requirement) bool {
	switch {
	case k.want.IsNull():
		return true
	case k.affix == whole:
		v := fs.Header(k.header)
		return v != selector.Value{} && v == mapping.Operand(k.want)
	}
	text := fs.text(k.header)
	return text != nil && k.fits(text)
}

// fits compares the affix of a text.
func (k *requirement) fits(text []byte) bool {
	if k.affix == prefix {
		return bytes.HasPrefix(text, k.text)
	}
	return bytes.HasSuffix(text, k.text)
}

// equal compares values of simple types: numbers by value, texts by their bytes. filtex §4.1.1
func equal(a, b frame.Value) bool {
	x, y := mapping.Operand(a), mapping.Operand(b)
	if x == y {
		return x != selector.Value{}
	}
	f, isFloat := asFloat(a)
	g, isOtherFloat := asFloat(b)
	return isFloat && isOtherFloat && f == g && x.Kind() != y.Kind() // an integer and a floating point number
}

func asFloat(v frame.Value) (float64, bool) {
	if n, ok := v.Int(); ok {
		return float64(n), true
	}
	if n, ok := v.Uint(); ok {
		return float64(n), true
	}
	return v.Float()
}
