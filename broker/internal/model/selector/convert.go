package selector

import (
	"math"
	"strconv"
	"strings"
)

// ConvertPrefix begins a selector that reads a text as a number or a boolean where it expects one, as in ActiveMQ. STOMP and MQTT have
// only texts.
const ConvertPrefix = "convert_string_expressions:"

// maxNumberText is the length of the longest text that is read as a number.
const maxNumberText = 32

// A conversion is a name whose text stands for a number or a boolean.
type conversion struct {
	x  operand
	to staticType
}

// converted returns an operand for a place that expects a type.
func (b *builder) converted(x operand, to staticType) operand {
	if _, isName := x.(*identifier); !b.converts || !isName || to != numberType && to != booleanType {
		return x
	}
	return &conversion{x, to}
}

func (c *conversion) value(e *Evaluation) Value {
	v := c.x.value(e)
	switch {
	case v.kind != Text || len(v.text) > maxNumberText:
		return v
	case c.to == booleanType && (v.text == "true" || v.text == "false"):
		return Bool(v.text == "true")
	case c.to == booleanType:
		return v
	}
	const steps = 32 // a failed attempt allocates its error
	e.Spend(steps)
	if n, err := strconv.ParseInt(v.text, 10, 64); err == nil {
		return Int(n)
	}
	if f, err := strconv.ParseFloat(v.text, 64); err == nil && !math.IsNaN(f) {
		return Float(f)
	}
	return v
}

func (c *conversion) visit(f func(*identifier)) { c.x.visit(f) }

// Without returns a selector for the messages that one selector selects and another does not. Either may be empty. The second one must never
// be unknown.
func Without(wanted, unwanted string) string {
	text, converts := strings.CutPrefix(wanted, ConvertPrefix)
	switch {
	case unwanted == "":
		return wanted
	case strings.TrimSpace(text) == "":
		return "NOT (" + unwanted + ")"
	case converts:
		return ConvertPrefix + Without(text, unwanted)
	}
	return "(" + text + ") AND NOT (" + unwanted + ")"
}
