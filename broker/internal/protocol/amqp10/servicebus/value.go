package servicebus

import (
	"encoding/binary"
	"math"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
)

// unlimited is for values that the broker has made, or has checked before.
var unlimited = frame.Limits{Depth: math.MaxInt, Elements: math.MaxInt}

// key appends the key of an entry to a map with strings as keys, and symbol to one with symbols.
func key(m frame.Map, name string) []byte    { return frame.AppendString(m, name) }
func symbol(m frame.Map, name string) []byte { return frame.AppendSymbol(m, name) }

// The constructors of the elements of arrays. 1 §1.6
const (
	constructorLong      = 0x81
	constructorTimestamp = 0x83
)

// appendArray writes numbers of eight bytes as an array.
func appendArray(dst []byte, constructor byte, all []int64) []byte {
	content := make([]byte, 0, 8*len(all))
	for _, n := range all {
		content = binary.BigEndian.AppendUint64(content, uint64(n))
	}
	return frame.AppendArray(dst, []byte{constructor}, len(all), content)
}

// valueOf returns a value that the broker has encoded.
func valueOf(encoded []byte) frame.Value {
	v, _, _ := frame.ReadValue(encoded, unlimited)
	return v
}

// fields are the entries of a map in a request. A missing entry is null.
type fields frame.Map

func (f fields) get(name string) frame.Value {
	v, _ := frame.Map(f).Lookup(name)
	return v
}

func (f fields) text(name string) (string, bool) {
	b, ok := f.get(name).Bytes()
	return string(b), ok
}

func (f fields) table(name string) fields {
	m, _ := f.get(name).Map()
	return fields(m)
}

// number returns an entry of any type of integer, or a timestamp.
func (f fields) number(name string) (int64, bool) { return numberOf(f.get(name)) }

func numberOf(v frame.Value) (int64, bool) {
	if n, ok := v.Int(); ok {
		return n, true
	}
	n, ok := v.Uint()
	return int64(min(n, math.MaxInt64)), ok
}

// Whole returns a performative that is written with all its fields. The SDK for Python reads them by position, and fails on a list that
// omits those at its end.
func Whole(p frame.Performative) frame.Performative { return whole{p} }

type whole struct{ frame.Performative }

// fieldCounts has the number of fields of each performative. 2 §2.7
var fieldCounts = map[frame.Descriptor]int{
	frame.CodeOpen: 10, frame.CodeBegin: 8, frame.CodeAttach: 14, frame.CodeFlow: 11, frame.CodeDisposition: 6,
	frame.CodeDetach: 3, frame.CodeEnd: 1, frame.CodeClose: 1,
}

func (p whole) Append(dst []byte) []byte {
	v := valueOf(p.Performative.Append(nil))
	list, _ := v.List()
	for n := v.Len(); n < fieldCounts[p.Descriptor()]; n++ {
		list = frame.AppendNull(list)
	}
	return frame.AppendList(frame.AppendDescriptor(dst, p.Descriptor()), list)
}
