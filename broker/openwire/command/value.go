package command

import (
	"encoding/binary"
	"math"
)

// Properties, the options of WireFormatInfo, and the bodies of map and stream messages consist of values that carry their kind.
//
//	value     kind u8 | content
//	map       count i32 | count times: length u16, name, value
//	list      count i32 | count values
//	stream    values up to the end

// A Kind is the type of a value.
type Kind uint8

// The kinds.
const (
	Null Kind = iota
	Boolean
	Byte
	Char
	Short
	Int
	Long
	Double
	Float
	String
	Bytes
	Map
	List
	bigString // read as String
)

// widths has the sizes of the kinds that are numbers.
var widths = [...]int{Boolean: 1, Byte: 1, Char: 2, Short: 2, Int: 4, Long: 8, Double: 8, Float: 4}

// A Value is one value. The entries of a Map and the elements of a List follow it.
type Value struct {
	Kind Kind
	Bits uint64 // of a boolean, a character or a number; the count of a Map or a List
	Data []byte // of a String or Bytes
}

// A Values reads names and values in turn, and keeps its first error.
type Values struct{ in cursor }

// NewValues returns a reader of src.
func NewValues(src []byte) Values { return Values{cursor{src: src}} }

// More reports whether there are more bytes, and no error.
func (r *Values) More() bool { return len(r.in.src) > 0 }

// Err returns the first error.
func (r *Values) Err() error { return r.in.err }

// Count reads the count of a map without a kind, with which properties and the body of a map message begin. A null map has none.
func (r *Values) Count() int {
	n := int(r.in.int32())
	if n > len(r.in.src) {
		r.in.fail("a map or a list has fewer entries than it says")
		return 0
	}
	return max(n, 0)
}

// Name reads the name of a map's entry.
func (r *Values) Name() []byte { return r.in.take(int(r.in.uint16())) }

// Next reads a value.
func (r *Values) Next() (v Value) {
	switch v.Kind = Kind(r.in.byte()); v.Kind {
	case String:
		v.Data = r.Name()
	case bigString:
		v.Kind, v.Data = String, r.in.take(int(r.in.int32()))
	case Bytes:
		v.Data = r.in.take(int(r.in.int32()))
	case Map, List:
		v.Bits = uint64(r.Count())
	default:
		if v.Kind > Float {
			r.in.fail("a value is of type %d, which does not exist", v.Kind)
			return Value{}
		}
		for _, b := range r.in.take(widths[v.Kind]) {
			v.Bits = v.Bits<<8 | uint64(b)
		}
	}
	return v
}

// AppendCount writes the count of a map without a kind.
func AppendCount(dst []byte, n int) []byte { return appendInt32(dst, int32(n)) }

// SetCount replaces the count that begins at an offset.
func SetCount(dst []byte, at, n int) { binary.BigEndian.PutUint32(dst[at:], uint32(n)) }

// MaxName is the length of the longest name of an entry, in bytes.
const MaxName = math.MaxUint16

// AppendName writes the name of an entry, which is in modified UTF-8 already.
func AppendName(dst, name []byte) []byte {
	return append(binary.BigEndian.AppendUint16(dst, uint16(len(name))), name...)
}

// Append writes the value.
func (v Value) Append(dst []byte) []byte {
	switch {
	case v.Kind == String && len(v.Data) <= math.MaxInt16: // clients read the length with a sign
		return AppendName(append(dst, byte(String)), v.Data)
	case v.Kind == String:
		return append(appendInt32(append(dst, byte(bigString)), int32(len(v.Data))), v.Data...)
	case v.Kind == Bytes:
		return append(appendInt32(append(dst, byte(Bytes)), int32(len(v.Data))), v.Data...)
	case v.Kind == Map, v.Kind == List:
		return AppendCount(append(dst, byte(v.Kind)), int(v.Bits))
	}
	dst = append(dst, byte(v.Kind))
	for i := widths[v.Kind] - 1; i >= 0; i-- {
		dst = append(dst, byte(v.Bits>>(8*i)))
	}
	return dst
}
