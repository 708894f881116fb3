package rule

import (
	"strconv"
	"strings"
	"uuid"

	"github.com/turnstone-mq/turnstone/broker/internal/model/selector"
)

// Fields are what rules see of one message, in the terms of AMQP 1.0. Their texts may alias the message. They are not safe for
// concurrent use.
type Fields struct {
	// Headers have the types that JMS selectors expect.
	Headers [selector.NewID]selector.Value
	// Properties are the application properties, and then the annotations.
	Properties []Property

	evaluation selector.Evaluation
	cost       int
}

// A Property is an application property or an annotation.
type Property struct {
	Name  string
	Value selector.Value
	// Form is the reader's note of how the message holds the property. An action's Change returns it.
	Form uint8
}

// Reset empties the fields, and keeps their memory for the next message unless it is large.
func (f *Fields) Reset() {
	const maxKept = 256
	clear(f.Properties)
	if *f = (Fields{Properties: f.Properties[:0], evaluation: f.evaluation}); cap(f.Properties) > maxKept {
		f.Properties = nil
	}
}

// Cost returns the steps that rules have taken on the fields.
func (f *Fields) Cost() int { return f.cost }

// find returns the index of a property, or -1. With anyCase, a name that differs in case counts if none is equal.
func (f *Fields) find(name string, anyCase bool) int {
	const bytesPerStep = 16
	if !f.evaluation.Spend(1 + len(f.Properties)*(1+len(name)/bytesPerStep)) {
		return -1
	}
	for i := range f.Properties {
		if f.Properties[i].Name == name {
			return i
		}
	}
	for i := 0; anyCase && i < len(f.Properties); i++ {
		if strings.EqualFold(f.Properties[i].Name, name) {
			return i
		}
	}
	return -1
}

func (f *Fields) property(name string, anyCase bool) selector.Value {
	if i := f.find(name, anyCase); i >= 0 {
		return f.Properties[i].Value
	}
	return selector.Value{}
}

// System returns a header as the SQL grammar and equalities see it.
func (f *Fields) System(h selector.Header) selector.Value {
	switch h {
	case selector.NewID:
		return selector.String(uuid.NewV4().String())
	case selector.MessageID, selector.CorrelationID:
		if v := f.Headers[h]; v.Kind() == selector.Exact {
			return selector.String(strconv.FormatInt(v.AsInt(), 10))
		}
	case selector.TTL:
		if v := f.Headers[h]; v.Kind() == selector.Exact {
			return selector.Duration(v.AsInt())
		}
	case selector.AbsoluteExpiryTime:
		if ttl := f.Headers[selector.TTL]; ttl.Kind() == selector.Exact {
			return selector.Time(f.Headers[selector.RoutedAt].AsInt() + ttl.AsInt())
		}
		return selector.Value{}
	}
	return f.Headers[h]
}

// lacks reports whether the message does not have the value of an equality.
func (f *Fields) lacks(e Equality) bool {
	const bytesPerStep = 64
	f.evaluation.Spend(1 + len(e.Value.AsText())/bytesPerStep)
	if e.Name.Header != 0 {
		return !f.System(e.Name.Header).Equals(e.Value)
	}
	return !f.property(e.Name.Property, false).Equals(e.Value)
}

// jmsView is the selector.Properties of JMS selectors, for which times are numbers.
type jmsView Fields

func (v *jmsView) Header(h selector.Header) selector.Value { return v.Headers[h] }

func (v *jmsView) Property(name string) selector.Value {
	value := (*Fields)(v).property(name, false)
	if k := value.Kind(); k == selector.Instant || k == selector.Span {
		return selector.Int(value.AsInt())
	}
	return value
}

// sqlView is the selector.Properties of the SQL grammar.
type sqlView Fields

func (v *sqlView) Header(h selector.Header) selector.Value { return (*Fields)(v).System(h) }

func (v *sqlView) Property(name string) selector.Value { return (*Fields)(v).property(name, true) }
