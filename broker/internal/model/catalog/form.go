package catalog

import (
	"cmp"
	"fmt"
	"iter"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/internal/model/rule"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The form of an object is checked before its spec is decoded, and before it travels as JSON: what passes can be decoded inside
// any request, command or snapshot, at a bounded cost. Objects that are stored already are not checked.

const (
	// maxDepth is how deep tables and arrays may be nested in arguments, which are the first level themselves.
	maxDepth = 64
	// maxSpec is the size of the largest spec as JSON, in bytes.
	maxSpec = 256 << 10
	// maxAccessSpec replaces it for the kinds that list users and topics, which only administrators change.
	maxAccessSpec = 4 << 20
	// maxTransientName replaces longestName for objects that are not stored. AMQP 1.0 makes such names of longer ones.
	maxTransientName = 4096
)

// CheckForm returns why a change is too large, nested too deeply, or has a name that JSON would alter.
func CheckForm(c object.Change) error {
	if c.Delete == "" && !(utf8.ValidString(c.Name) && utf8.ValidString(c.VirtualHost)) {
		return fmt.Errorf("name of a %s: %.255q in vhost %.255q must be UTF-8", c.Kind, c.Name, c.VirtualHost)
	}
	return checkSpec(c.Kind, c.Spec)
}

// CheckTransient is CheckForm for an exchange, queue or binding that a client declares. Its name may be any bytes here, since a
// single node does not store a transient object. A binding has none, and its rule is checked too.
func CheckTransient(kind object.Kind, name string, arguments object.Arguments) error {
	if len(name) > maxTransientName {
		return fmt.Errorf("name of a %s is %d bytes long, the maximum is %d", kind, len(name), maxTransientName)
	}
	if len(arguments) == 0 {
		return nil
	}
	o, err := object.New(kind, "", name, map[string]any{"arguments": arguments})
	if err != nil {
		return err
	}
	if err := checkSpec(kind, o.Spec); err != nil || kind != object.KindBinding {
		return err
	}
	return rule.Check(arguments)
}

func checkSpec(kind object.Kind, spec []byte) error {
	limit := cmp.Or(kinds[kind].maxSpec, maxSpec)
	if kind.HasSecrets() {
		limit += sealedBytes(spec)
	}
	if len(spec) > limit {
		return fmt.Errorf("spec of a %s is %d bytes long as JSON, the maximum is %d: shorten its arguments or lists", kind, len(spec), limit)
	}
	for _, depth := range nesting(spec) {
		if depth > 1+maxDepth {
			return fmt.Errorf("spec of a %s has arguments that are nested more than %d deep: flatten them", kind, maxDepth)
		}
	}
	return nil
}

// nesting returns each byte of JSON with the number of objects and arrays that it is a part of. It needs no stack.
func nesting(text []byte) iter.Seq2[byte, int] {
	return func(yield func(byte, int) bool) {
		depth, quoted, escaped := 0, false, false
		for _, c := range text {
			closed := 0
			switch {
			case escaped:
				escaped = false
			case c == '"':
				quoted = !quoted
			case quoted:
				escaped = c == '\\'
			case c == '{' || c == '[':
				depth++
			case c == '}' || c == ']':
				closed = 1
			}
			if !yield(c, depth) {
				return
			}
			depth -= closed
		}
	}
}
