package rule

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/internal/model/selector"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// NameProperty is the property in which a copy has the name of its rule.
const NameProperty = "RuleName"

// maxSetBytes bounds the names and texts that an action sets in one message.
const maxSetBytes = 32 << 10

// A Change is the outcome of an action for one header or property. A header is set to a Text, but selector.TTL to an Exact number.
type Change struct {
	Name  selector.Name
	Value selector.Value // the zero Value removes it
	Form  uint8          // of the Property that it replaces; zero for none
}

// reserved reports whether a property has a meaning for the broker, which an action must not forge.
func reserved(name string) bool {
	switch name {
	case "CC", "BCC", "x-cc", "x-death", "x-opt-deaths", "x-reply-to-topic", "x-correlation-id":
		return true
	}
	return len(name) > maxName || strings.HasPrefix(name, "x-mqtt-") || strings.HasPrefix(name, "x-amqp-")
}

// Run returns the changes that the rule's action makes to a message, each name once. It returns false if the action fails. The
// fields keep their values.
func (r *Rule) Run(f *Fields) (changes []Change, ok bool) {
	d := &draft{sqlView: sqlView{Headers: f.Headers, Properties: slices.Clone(f.Properties)}}
	d.evaluation.Limit(maxCost)
	d.evaluation.Spend(len(f.Properties))
	ok = r.action.Run(d, &d.evaluation) && (r.name == "" || d.Set(selector.Name{Property: NameProperty}, selector.String(r.name)))
	f.cost += d.evaluation.Cost()
	return d.changes, ok
}

// A draft is the selector.Editor of a message's copy.
type draft struct {
	sqlView
	changes []Change
	bytes   int // see maxSetBytes
}

// Set implements selector.Editor. A property keeps the spelling of its name, and stays approximate if it gets an exact number.
func (d *draft) Set(n selector.Name, v selector.Value) bool {
	if d.bytes += len(n.Property) + len(v.AsText()); d.bytes > maxSetBytes {
		return false
	}
	if n.Header != 0 {
		return d.setHeader(n.Header, v)
	}
	i := (*Fields)(&d.sqlView).find(n.Property, true)
	if i < 0 {
		i, d.Properties = len(d.Properties), append(d.Properties, Property{Name: n.Property})
	}
	p := &d.Properties[i]
	switch {
	case v.Kind() == selector.Absent:
		v = selector.Null()
	case v.Kind() == selector.Exact && p.Value.Kind() == selector.Approximate:
		v = selector.Float(v.AsFloat())
	}
	p.Value = v
	d.record(Change{selector.Name{Property: p.Name}, v, p.Form})
	return !reserved(p.Name)
}

func (d *draft) setHeader(h selector.Header, v selector.Value) (ok bool) {
	switch {
	case v.Kind() == selector.Absent:
		v, ok = selector.Value{}, true
	case h == selector.TTL:
		v, ok = lifetime(v)
	case h == selector.ContentType:
		ok = v.Kind() == selector.Text && len(v.AsText()) <= maxName && !strings.ContainsFunc(v.AsText(), func(c rune) bool { return c >= utf8.RuneSelf })
	default:
		ok = v.Kind() == selector.Text && utf8.ValidString(v.AsText())
	}
	d.Headers[h] = v
	d.record(Change{Name: selector.Name{Header: h}, Value: v})
	return ok
}

// lifetime returns the milliseconds of a span, or of a text that is one.
func lifetime(v selector.Value) (_ selector.Value, ok bool) {
	ms, ok := v.AsInt(), v.Kind() == selector.Span
	if v.Kind() == selector.Text {
		if ms, ok = parseClock(v.AsText()); !ok {
			ms, ok = parseDuration(v.AsText())
		}
	}
	return selector.Int(min(ms, object.MaxMillis)), ok && ms > 0
}

// Remove implements selector.Editor.
func (d *draft) Remove(n selector.Name) bool {
	if n.Header != 0 {
		return d.setHeader(n.Header, selector.Value{})
	}
	i := (*Fields)(&d.sqlView).find(n.Property, true)
	if i < 0 {
		return true
	}
	name := d.Properties[i].Name
	d.Properties = slices.DeleteFunc(d.Properties, func(p Property) bool { return p.Name == name })
	d.record(Change{Name: selector.Name{Property: name}})
	return !reserved(name)
}

func (d *draft) record(c Change) {
	d.evaluation.Spend(len(d.changes) + len(d.Properties)) // also for the writer, which compares each property with each change
	d.changes = append(slices.DeleteFunc(d.changes, func(old Change) bool { return old.Name == c.Name }), c)
}
