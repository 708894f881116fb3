package object

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
)

// Arguments are the free-form arguments of exchanges, queues and bindings. Values are nil, bool, int64, float64, string,
// []any and map[string]any, whichever protocol or JSON they came from, so that two declarations can be compared.
type Arguments map[string]any

// MaxMillis is the longest duration that arguments, policies and properties of messages can give: ten years, in milliseconds.
const MaxMillis = 10 * 365 * 24 * 60 * 60 * 1000

// UnmarshalJSON keeps whole numbers as int64.
func (a *Arguments) UnmarshalJSON(b []byte) (err error) {
	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber()
	var raw map[string]any
	if err := d.Decode(&raw); err != nil {
		return fmt.Errorf("arguments: %w", err)
	}
	for k, v := range raw {
		if raw[k], err = normal(v); err != nil {
			return fmt.Errorf("argument %q: %w", k, err)
		}
	}
	*a = raw
	return nil
}

func normal(v any) (_ any, err error) {
	switch v := v.(type) {
	case json.Number:
		if i, err := v.Int64(); err == nil {
			return i, nil
		}
		return v.Float64()
	case []any:
		for i := range v {
			if v[i], err = normal(v[i]); err != nil {
				return nil, err
			}
		}
	case map[string]any:
		for k := range v {
			if v[k], err = normal(v[k]); err != nil {
				return nil, err
			}
		}
	}
	return v, nil
}

// canonical returns the JSON of the arguments with sorted keys: equal arguments, equal bytes. Numbers that JSON cannot write
// (NaN, infinities) are written by fmt, which sorts keys too.
func (a Arguments) canonical() []byte {
	b, err := json.Marshal(map[string]any(a))
	if err != nil {
		return fmt.Append(nil, map[string]any(a))
	}
	return b
}

// Size returns an estimate of the memory that the arguments hold, in bytes.
func (a Arguments) Size() int64 {
	if a == nil {
		return 0
	}
	return sizeOf(map[string]any(a))
}

func sizeOf(value any) (size int64) {
	const boxBytes, mapBytes, entryBytes, elementBytes = 24, 288, 72, 32
	switch v := value.(type) {
	case string:
		size = int64(len(v))
	case []any:
		for _, element := range v {
			size += elementBytes + sizeOf(element)
		}
	case map[string]any:
		size = mapBytes
		for name, element := range v {
			size += entryBytes + int64(len(name)) + sizeOf(element)
		}
	}
	return boxBytes + size
}

// Int reads a whole number; ok is false when the argument is absent.
func (a Arguments) Int(name string) (n int64, ok bool, err error) {
	v, ok := a[name]
	if !ok {
		return 0, false, nil
	}
	switch v := v.(type) {
	case int64:
		return v, true, nil
	case float64:
		if v == math.Trunc(v) && math.Abs(v) < 1<<53 {
			return int64(v), true, nil
		}
	}
	return 0, true, fmt.Errorf("argument %q must be a whole number, not %v", name, v)
}

// Text reads a string; ok is false when the argument is absent.
func (a Arguments) Text(name string) (s string, ok bool, err error) {
	return argument[string](a, name, "a string")
}

// Bool reads a boolean; ok is false when the argument is absent.
func (a Arguments) Bool(name string) (b, ok bool, err error) {
	return argument[bool](a, name, "true or false")
}

func argument[T any](a Arguments, name, want string) (_ T, ok bool, err error) {
	v, ok := a[name]
	value, fits := v.(T)
	if ok && !fits {
		err = fmt.Errorf("argument %q must be %s, not %v", name, want, v)
	}
	return value, ok, err
}

// Differ names the first argument, in the order of names, in which a and b differ.
func (a Arguments) Differ(b Arguments) (name string, differ bool) {
	return a.DifferIn(b, func(string) bool { return true })
}

// DifferIn is Differ of those arguments whose names are compared.
func (a Arguments) DifferIn(b Arguments, compared func(name string) bool) (name string, differ bool) {
	first := func(k string) bool { return compared(k) && (!differ || k < name) }
	for k, v := range a {
		w, ok := b[k]
		if (!ok || !equalValue(v, w)) && first(k) {
			name, differ = k, true
		}
	}
	for k := range b {
		if _, ok := a[k]; !ok && first(k) {
			name, differ = k, true
		}
	}
	return name, differ
}

// Mismatch returns how one argument differs in two declarations, in RabbitMQ's words.
func Mismatch(name string, received, current Arguments) string {
	r, had := received[name]
	c, has := current[name]
	switch {
	case !had:
		return fmt.Sprintf("received none but current is the value '%v' of type '%s'", c, typeName(c))
	case !has:
		return fmt.Sprintf("received the value '%v' of type '%s' but current is none", r, typeName(r))
	}
	return fmt.Sprintf("received '%v' but current is '%v'", r, c)
}

// typeName is RabbitMQ's name of the type of an argument.
func typeName(v any) string {
	switch v := v.(type) {
	case nil:
		return "void"
	case bool:
		return "bool"
	case int64:
		if v == int64(int32(v)) {
			return "signedint"
		}
		return "long"
	case float64:
		return "double"
	case string:
		return "longstr"
	case []any:
		return "array"
	}
	return "table"
}

func equalValue(a, b any) bool {
	x, errA := json.Marshal(a)
	y, errB := json.Marshal(b)
	return errA == nil && errB == nil && bytes.Equal(x, y)
}
