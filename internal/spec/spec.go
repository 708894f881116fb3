// Package spec reads what people write by hand: specs on the command line, the configuration, and definitions. A text is JSON or YAML.
//
// The Go type of a field decides what a value means, so a text stays as it was typed, also NO or 01234. Where any type will do, only true,
// false, null and numbers in their usual form are no texts. A number whose field has a unit may be given with one, such as 30s or 1MiB.
// Errors name the line and the field.
package spec

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Decode reads a text over the value to which into points. Unknown fields are errors. An empty text changes nothing.
func Decode(text []byte, into any) error {
	converted, err := convert(text, reflect.TypeOf(into), &converter{strict: true})
	if err != nil {
		return err
	}
	return json.Unmarshal(converted, into)
}

// ToJSON returns the JSON that encoding/json needs to read a text as a T. It keeps unknown fields.
func ToJSON[T any](text []byte) ([]byte, error) {
	return convert(text, reflect.TypeFor[T](), new(converter))
}

func convert(text []byte, t reflect.Type, c *converter) ([]byte, error) {
	root, isJSON, err := parse(text)
	if err != nil || root == nil {
		return []byte("null"), err
	}
	const nodesPerByte = 64
	c.isJSON, c.hasUnits, c.nodesLeft = isJSON, t != anyType, nodesPerByte*len(text)
	err = c.value(root, t, place{})
	return c.out, err
}

// A converter writes the nodes of one text as JSON.
type converter struct {
	strict, isJSON bool
	hasUnits       bool // the text has a type, so that the names of its arguments mean something
	nodesLeft      int  // aliases can repeat nodes without end
	out            []byte
}

// A place is where a value is in its text.
type place struct {
	path         string // such as topics[0].qos
	name, parent string // of the field, and of the field around it
	depth        int
}

func (p place) field(name string) place {
	return place{strings.TrimPrefix(p.path+"."+name, "."), name, p.name, p.depth + 1}
}

func (p place) errorf(n *yaml.Node, format string, args ...any) error {
	if p.path == "" {
		return fmt.Errorf("line %d: %s", n.Line, fmt.Sprintf(format, args...))
	}
	return fmt.Errorf("line %d: %s: %s", n.Line, p.path, fmt.Sprintf(format, args...))
}

// want returns the error for a value of another type.
func (p place) want(n *yaml.Node, what string) error {
	got := map[yaml.Kind]string{yaml.MappingNode: "keys and values", yaml.SequenceNode: "a list"}[n.Kind]
	switch {
	case n.Kind != yaml.ScalarNode:
	case isPlain(n):
		got = fmt.Sprintf("%.40s", n.Value)
	default:
		got = fmt.Sprintf("the text %.40q", n.Value)
	}
	return p.errorf(n, "want %s, not %s", what, got)
}

// maxDepth bounds the levels of a text, and of the keys that merge mappings.
const maxDepth = 100

var errAliases = errors.New("the text is nested too deeply, or its aliases repeat too much of it")

var anyType = reflect.TypeFor[any]()

func (c *converter) value(n *yaml.Node, t reflect.Type, at place) error {
	if c.nodesLeft--; c.nodesLeft < 0 || at.depth > maxDepth {
		return errAliases
	}
	n = resolved(n)
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()) {
		t = anyType
	}
	kind := t.Kind()
	isBytes := kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8
	switch {
	case isPlain(n) && n.ShortTag() == "!!null":
		c.out = append(c.out, "null"...)
		return nil
	case n.Kind == yaml.MappingNode && (kind == reflect.Struct || kind == reflect.Map || kind == reflect.Interface):
		return c.mapping(n, t, at)
	case n.Kind == yaml.SequenceNode && (kind == reflect.Slice || kind == reflect.Interface):
		return c.sequence(n, t, at)
	case kind == reflect.Struct || kind == reflect.Map:
		return at.want(n, "keys and values of YAML or JSON")
	case kind == reflect.Slice && !isBytes:
		return at.want(n, "a list")
	case kind == reflect.Interface:
		return c.untyped(n, at)
	case kind == reflect.Bool:
		return c.truth(n, at)
	case kind != reflect.String && !isBytes:
		return c.number(n, t, at)
	case n.Kind != yaml.ScalarNode:
		return at.want(n, "text")
	}
	c.text(n.Value)
	return nil
}

func (c *converter) text(s string) {
	quoted, _ := json.Marshal(s) // a string has no error
	c.out = append(c.out, quoted...)
}

func (c *converter) sequence(n *yaml.Node, t reflect.Type, at place) error {
	if t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	c.out = append(c.out, '[')
	for i, item := range n.Content {
		if i > 0 {
			c.out = append(c.out, ',')
		}
		if err := c.value(item, t, place{path: fmt.Sprintf("%s[%d]", at.path, i), depth: at.depth + 1}); err != nil {
			return err
		}
	}
	c.out = append(c.out, ']')
	return nil
}

func (c *converter) mapping(n *yaml.Node, t reflect.Type, at place) error {
	entries, err := c.entries(n, at)
	if err != nil {
		return err
	}
	c.out = append(c.out, '{')
	for i, e := range entries {
		name, of := e.key.Value, anyType
		switch t.Kind() {
		case reflect.Map:
			of = t.Elem()
		case reflect.Struct:
			if name, of, err = fieldOf(t, name); err != nil && c.strict {
				return at.errorf(e.key, "%v", err)
			}
		}
		if i > 0 {
			c.out = append(c.out, ',')
		}
		c.text(name)
		c.out = append(c.out, ':')
		if err := c.value(e.value, of, at.field(name)); err != nil {
			return err
		}
	}
	c.out = append(c.out, '}')
	return nil
}

type entry struct{ key, value *yaml.Node }

// entries returns the entries of a mapping, with those that the key << merges into it.
func (c *converter) entries(n *yaml.Node, at place) (all []entry, err error) {
	if c.nodesLeft -= len(n.Content); c.nodesLeft < 0 || at.depth > maxDepth {
		return nil, errAliases
	}
	var merged []*yaml.Node
	has := make(map[string]bool)
	for pair := range slices.Chunk(n.Content, 2) {
		switch key, value := resolved(pair[0]), resolved(pair[1]); {
		case key.Kind != yaml.ScalarNode:
			return nil, at.want(key, "a name")
		case key.ShortTag() == "!!merge" && value.Kind == yaml.SequenceNode:
			merged = append(merged, value.Content...)
		case key.ShortTag() == "!!merge":
			merged = append(merged, value)
		case has[key.Value]:
			return nil, at.errorf(key, "key %q is already set: remove one", key.Value)
		default:
			has[key.Value] = true
			all = append(all, entry{key, value})
		}
	}
	at.depth++
	for _, other := range merged {
		if other = resolved(other); other.Kind != yaml.MappingNode {
			return nil, at.want(other, "keys and values to merge")
		}
		more, err := c.entries(other, at)
		if err != nil {
			return nil, err
		}
		for _, e := range more {
			if !has[e.key.Value] {
				has[e.key.Value] = true
				all = append(all, e)
			}
		}
	}
	return all, nil
}

// fieldOf returns the field of a struct that encoding/json fills for a key. With an error it returns the key, and any type.
func fieldOf(t reflect.Type, key string) (name string, _ reflect.Type, _ error) {
	fields := make(map[string]reflect.Type)
	for _, f := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name == "" && !f.Anonymous {
			name = f.Name
		}
		if f.IsExported() && name != "" && name != "-" {
			fields[name] = f.Type
		}
	}
	if of, ok := fields[key]; ok {
		return key, of, nil
	}
	names := slices.Sorted(maps.Keys(fields))
	if i := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, key) }); i >= 0 {
		return names[i], fields[names[i]], nil
	}
	const maxTypos = 2
	if i := slices.IndexFunc(names, func(name string) bool { return distance(name, key) <= maxTypos }); i >= 0 {
		return key, anyType, fmt.Errorf("unknown field %q: did you mean %q?", key, names[i])
	}
	return key, anyType, fmt.Errorf("unknown field %q: there are %s", key, strings.Join(names, ", "))
}

// distance returns how many bytes must be added, removed or replaced to turn one name into another, whatever their case.
func distance(a, b string) int {
	a, b = strings.ToLower(a), strings.ToLower(b)
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			if a[i] != b[j] {
				diagonal++
			}
			diagonal, row[j+1] = row[j+1], min(diagonal, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}

func (c *converter) truth(n *yaml.Node, at place) error {
	switch word := strings.ToLower(n.Value); {
	case isPlain(n) && slices.Contains([]string{"true", "yes", "on", "y"}, word):
		c.out = append(c.out, "true"...)
	case isPlain(n) && slices.Contains([]string{"false", "no", "off", "n"}, word):
		c.out = append(c.out, "false"...)
	default:
		return at.want(n, "true or false")
	}
	return nil
}

func (c *converter) number(n *yaml.Node, t reflect.Type, at place) error {
	v, unit := reflect.Zero(t), unitOfField(at.name)
	f, err := strconv.ParseFloat(n.Value, 64)
	whole, notWhole := strconv.ParseInt(n.Value, 0, 64)
	switch isNumber := isPlain(n) && (notWhole == nil || err == nil && !math.IsInf(f, 0) && !math.IsNaN(f)); {
	case !isNumber && unit != NoUnit && n.Kind == yaml.ScalarNode:
		if whole, err = unit.Parse(n.Value); err != nil {
			return at.errorf(n, "%v", err)
		}
	case !isNumber && v.CanFloat():
		return at.want(n, "a number")
	case isNumber && hasLeadingZero(n.Value):
		return at.errorf(n, "%s may be decimal or octal: remove the zero at its beginning", n.Value)
	case isNumber && notWhole == nil:
	case isNumber && v.CanFloat():
		c.out = strconv.AppendFloat(c.out, f, 'g', -1, 64)
		return nil
	case isNumber && f == math.Trunc(f) && math.Abs(f) < 1<<53:
		whole = int64(f)
	default:
		return at.want(n, "a whole number")
	}
	if v.CanInt() && v.OverflowInt(whole) || v.CanUint() && (whole < 0 || v.OverflowUint(uint64(whole))) {
		return at.errorf(n, "%s is out of range", n.Value)
	}
	c.out = strconv.AppendInt(c.out, whole, 10)
	return nil
}

func hasLeadingZero(number string) bool {
	digits := strings.TrimLeft(number, "+-")
	return len(digits) > 1 && digits[0] == '0' && '0' <= digits[1] && digits[1] <= '9'
}

// untyped writes a scalar for which any type will do.
func (c *converter) untyped(n *yaml.Node, at place) error {
	unit := NoUnit
	switch at.parent {
	case "arguments", "queueArguments":
		unit = UnitOfArgument(at.name)
	case "definition":
		unit = UnitOfArgument("x-" + at.name)
	}
	switch {
	case isPlain(n) && (c.isJSON || isUsual(n.Value)):
		c.out = append(c.out, n.Value...)
	case unit != NoUnit && c.hasUnits:
		amount, err := unit.Parse(n.Value)
		if err != nil {
			return at.errorf(n, "%v", err)
		}
		c.out = strconv.AppendInt(c.out, amount, 10)
	default:
		c.text(n.Value)
	}
	return nil
}

// isUsual reports whether a text is a boolean or a number that would be printed as the same text.
func isUsual(text string) bool {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return strconv.FormatInt(n, 10) == text
	}
	if f, err := strconv.ParseFloat(text, 64); err == nil {
		return f != math.Trunc(f) && !math.IsNaN(f) && strconv.FormatFloat(f, 'f', -1, 64) == text
	}
	return text == "true" || text == "false"
}
