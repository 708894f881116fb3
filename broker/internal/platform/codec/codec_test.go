package codec

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"testing"
)

var errMalformed = errors.New("malformed")

type example struct {
	kind       uint8
	small      uint16
	negative   int
	signed     int64
	a, b, c    bool
	id         [2]byte
	data       []byte
	text       string
	list, tail []uint32
}

func (e *example) code(c *Codec) {
	element := func(n *uint32) { Number(c, n) }
	Byte(c, &e.kind)
	Number(c, &e.small)
	c.Bool(&e.a)
	List(c, &e.list, 2, element)
	c.Block(func() { c.Flags(&e.b, &e.c) })
	Signed(c, &e.signed)
	c.Array(e.id[:])
	c.Bytes(&e.data)
	c.Text(&e.text)
	Number(c, &e.negative)
	Tail(c, &e.tail, 1, element)
}

func read(data string) (e example, err error) {
	c := Reading([]byte(data), errMalformed)
	e.code(&c)
	return e, c.Err()
}

const (
	start = "\xc8\xac\x02\x01\x02\x05\x06"
	block = "\x01\x02"
	end   = "\x03\x08\x09\x01d\x02hi\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"
)

func TestOneFunctionWritesAndReads(t *testing.T) {
	want := example{200, 300, -1, -2, true, false, true, [2]byte{8, 9}, []byte("d"), "hi", []uint32{5, 6}, []uint32{7}}
	var c Codec
	if want.code(&c); string(c.Out) != start+block+end+"\x07" {
		t.Errorf("wrote %q", c.Out)
	}
	for _, data := range []string{string(c.Out), start + "\x03\x02??" + end + "\x07"} { // the second has a block of a later version
		if got, err := read(data); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: read %+v, %v", data, got, err)
		}
	}
}

func TestMalformedInputIsRefused(t *testing.T) {
	const whole = start + block + end
	inputs := []string{
		"\xc8\x80\x80\x04\x01\x00" + block + end,         // a number exceeds its type
		"\xc8\x01\x02\x00" + block + end,                 // a boolean is 2
		"\xc8\x01\x01\x03\x05\x06\x07" + block + end,     // a list exceeds its limit
		"\xc8\x01\x01\xff\xff\xff\xff\x0f" + block + end, // a list exceeds the input
		start + "\x00" + end,                             // a block lacks its field
		whole + "\x07\x07",                               // a tail exceeds its limit
	}
	for n := range len(whole) {
		inputs = append(inputs, whole[:n])
	}
	for _, data := range inputs {
		if _, err := read(data); !errors.Is(err, errMalformed) {
			t.Errorf("%q: %v", data, err)
		}
	}
}

func TestReaderKeepsItsFirstError(t *testing.T) {
	r := NewReader(bytes.Repeat([]byte{1}, 20), errMalformed)
	r.Fail(io.EOF)
	r.Resume([]byte{1}, nil)
	if r.Uvarint() != 0 || r.Byte() != 0 || r.Uint64() != 0 || r.Text() != "" || r.More() || !errors.Is(r.Err(), io.EOF) {
		t.Errorf("after an error: %+v", r)
	}
}
