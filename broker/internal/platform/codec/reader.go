package codec

import "encoding/binary"

// A Reader is a cursor in bytes. It keeps its first error and reads zeros after it, so a caller reads all fields and checks Err once.
// The slices that it returns alias the input.
type Reader struct {
	rest      []byte
	err       error
	malformed error
}

// NewReader returns a reader of data. Its error is malformed if a field is missing or out of range.
func NewReader(data []byte, malformed error) Reader { return Reader{rest: data, malformed: malformed} }

// Err returns the first error.
func (r *Reader) Err() error { return r.err }

// Rest returns the bytes that are not read yet. None are left after an error.
func (r *Reader) Rest() []byte { return r.rest }

// More reports whether bytes are left.
func (r *Reader) More() bool { return len(r.rest) > 0 }

// Fail ends the reading with err, unless err is nil or the reading has failed already.
func (r *Reader) Fail(err error) {
	if err != nil && r.err == nil {
		r.rest, r.err = nil, err
	}
}

// Require refuses the input as malformed unless a condition holds.
func (r *Reader) Require(holds bool) {
	if !holds {
		r.Fail(r.malformed)
	}
}

// Resume takes the results of a function that has decoded the start of Rest, and continues behind what that function has read.
func (r *Reader) Resume(rest []byte, err error) {
	if r.Fail(err); r.err == nil {
		r.rest = rest
	}
}

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if len(r.rest) == 0 {
		r.Fail(r.malformed)
		return 0
	}
	b := r.rest[0]
	r.rest = r.rest[1:]
	return b
}

// continues is the bit of a byte in LEB128 that announces another byte.
const continues = 0x80

// Uvarint reads a number in unsigned LEB128.
func (r *Reader) Uvarint() uint64 {
	if len(r.rest) > 0 && r.rest[0] < continues {
		v := r.rest[0]
		r.rest = r.rest[1:]
		return uint64(v)
	}
	v, n := binary.Uvarint(r.rest)
	if n <= 0 {
		r.Fail(r.malformed)
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

// Varint reads a signed number in zigzag encoding.
func (r *Reader) Varint() int64 {
	v := r.Uvarint()
	return int64(v>>1 ^ -(v & 1))
}

// Uint64 reads a little-endian number of eight bytes.
func (r *Reader) Uint64() uint64 {
	if b := r.Take(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

// AtMost reads a number like Uvarint, and refuses a number above limit.
func (r *Reader) AtMost(limit uint64) uint64 {
	v := r.Uvarint()
	if v > limit {
		r.Fail(r.malformed)
		return 0
	}
	return v
}

// Count reads how many elements follow. It refuses more than the input can hold if each element takes minBytes at least.
func (r *Reader) Count(minBytes int) int {
	n := r.Uvarint()
	if left := uint64(len(r.rest)); n > left || n*uint64(minBytes) > left { // the first test keeps the product from overflowing
		r.Fail(r.malformed)
		return 0
	}
	return int(n)
}

// Take reads n bytes.
func (r *Reader) Take(n int) (b []byte) {
	if n > len(r.rest) {
		r.Fail(r.malformed)
		return nil
	}
	b, r.rest = r.rest[:n:n], r.rest[n:]
	return b
}

// Bytes reads a length, and so many bytes. It avoids the calls of Count and Take, because each message has five such fields.
func (r *Reader) Bytes() (b []byte) {
	n, width := binary.Uvarint(r.rest)
	if width <= 0 || n > uint64(len(r.rest)-width) {
		r.Fail(r.malformed)
		return nil
	}
	end := width + int(n)
	b, r.rest = r.rest[width:end:end], r.rest[end:]
	return b
}

// Text is Bytes for a string.
func (r *Reader) Text() string { return string(r.Bytes()) }
