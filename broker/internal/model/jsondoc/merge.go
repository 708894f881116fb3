package jsondoc

import (
	"bytes"
	"strconv"
	"strings"
)

// Merge returns a value, which may be absent, after a patch. Objects merge member by member, null removes a member, and any other value
// replaces what is there. RFC 7386
func Merge(target, patch Value) Value {
	return appendMerged(make([]byte, 0, len(target)+len(patch)), target, patch)
}

func appendMerged(dst []byte, target, patch Value) []byte {
	if !patch.IsObject() {
		return append(dst, patch...)
	}
	dst = append(dst, '{')
	old := target.Cursor()
	for name, value := range patch.Members() {
		for ; old.isBefore(name); old.next() {
			dst = append(AppendName(dst, old.name), old.value...)
		}
		replaced := old.Seek(name)
		if replaced != nil {
			old.next()
		}
		if !value.IsNull() {
			dst = appendMerged(AppendName(dst, name), replaced, value)
		}
	}
	for ; old.name != nil; old.next() {
		dst = append(AppendName(dst, old.name), old.value...)
	}
	return append(dst, '}')
}

// Stamp returns a patch whose leaves, except nulls, are replaced by a number. An array is a leaf. Merging the stamps of all patches
// gives a value with the shape of the document, which tells when each leaf was set.
func Stamp(patch Value, n int64) Value {
	return appendStamped(make([]byte, 0, len(patch)), patch, strconv.AppendInt(nil, n, 10))
}

func appendStamped(dst []byte, v Value, stamp []byte) []byte {
	switch {
	case v.IsNull():
		return append(dst, v...)
	case !v.IsObject():
		return append(dst, stamp...)
	}
	dst = append(dst, '{')
	for name, value := range v.Members() {
		dst = appendStamped(AppendName(dst, name), value, stamp)
	}
	return append(dst, '}')
}

// Difference returns the leaves of an object that another lacks or contradicts, with their paths; nil if there are none. Arrays are
// compared whole.
func Difference(wanted, actual Value) Value {
	if d := Value(appendDifference(nil, wanted, actual)); d.HasMembers() {
		return d
	}
	return nil
}

func appendDifference(dst []byte, wanted, actual Value) []byte {
	dst = append(dst, '{')
	others := actual.Cursor()
	for name, value := range wanted.Members() {
		switch other, before := others.Seek(name), len(dst); {
		case value.IsObject() && other.IsObject():
			if dst = appendDifference(AppendName(dst, name), value, other); dst[len(dst)-2] == '{' {
				dst = dst[:before]
			}
		case !Equal(value, other):
			dst = append(AppendName(dst, name), value...)
		}
	}
	return append(dst, '}')
}

// Equal reports whether two values are the same. Numbers are compared exactly, however they are written.
func Equal(a, b Value) bool {
	switch {
	case bytes.Equal(a, b):
		return true
	case a.isNumber() && b.isNumber():
		return decimalOf(a) == decimalOf(b)
	case a.IsObject() && b.IsObject():
		x, y := a.Cursor(), b.Cursor()
		for x.name != nil && bytes.Equal(x.name, y.name) && Equal(x.value, y.value) {
			x.next()
			y.next()
		}
		return x.name == nil && y.name == nil
	case a.IsArray() && b.IsArray():
		for a, b = a[1:], b[1:]; len(a) > 1 && len(b) > 1; {
			m, n := length(a), length(b)
			if !Equal(a[:m], b[:n]) {
				return false
			}
			a, b = a[m+1:], b[n+1:]
		}
		return len(a) <= 1 && len(b) <= 1
	}
	return false
}

func (v Value) isNumber() bool { return v.is('-') || len(v) > 0 && '0' <= v[0] && v[0] <= '9' }

// A decimal is a number in a unique form: digits without zeros at either end, times a power of ten.
type decimal struct {
	negative bool
	digits   string
	exponent int64
}

func decimalOf(number Value) decimal {
	unsigned, negative := strings.CutPrefix(strings.ToLower(string(number)), "-")
	mantissa, power, hasPower := strings.Cut(unsigned, "e")
	exponent, err := strconv.ParseInt(power, 10, 32)
	if hasPower && err != nil {
		return decimal{digits: string(number)} // it equals only itself
	}
	whole, fraction, _ := strings.Cut(mantissa, ".")
	all := strings.TrimLeft(whole+fraction, "0")
	digits := strings.TrimRight(all, "0")
	if digits == "" {
		return decimal{}
	}
	return decimal{negative, digits, exponent - int64(len(fraction)) + int64(len(all)-len(digits))}
}
