// Package frame reads and writes the frames of STOMP 1.0, 1.1 and 1.2. It has no I/O, and knows no meaning of a command or a header
// except content-length.
//
//	COMMAND EOL
//	name:value EOL     any number
//	EOL
//	body NUL           the body has no NUL, unless content-length gives its size
//
// EOL is a line feed with an optional carriage return before it. Between frames, EOLs are heart-beats.
package frame

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"unicode/utf8"
)

// A Version of the protocol determines how headers are escaped.
type Version uint8

// The versions. The frames of the handshake are written as in V10 in every version.
const (
	V10 Version = iota
	V11
	V12
)

func (v Version) String() string { return [...]string{"1.0", "1.1", "1.2"}[v] }

// Heartbeat is what a peer sends to show that it is alive.
const Heartbeat = "\n"

// ContentLength is the header with the size of the body.
const ContentLength = "content-length"

// A Frame is a command with its headers and its body.
type Frame struct {
	Command []byte
	Headers []Header // in their order, without escapes; of several with one name the first counts
	Body    []byte
}

// A Header is a name with its value.
type Header struct{ Name, Value []byte }

// Lookup returns the value of a header.
func (f *Frame) Lookup(name string) (value []byte, ok bool) {
	for i := range f.Headers {
		if string(f.Headers[i].Name) == name {
			return f.Headers[i].Value, true
		}
	}
	return nil, false
}

// Get returns the value of a header; nil if there is none.
func (f *Frame) Get(name string) []byte {
	value, _ := f.Lookup(name)
	return value
}

// Limits bound a frame.
type Limits struct {
	HeadBytes int // of the command and the headers
	Headers   int
	BodyBytes int
}

// ErrTooLarge is in the error for a frame beyond the Limits.
var ErrTooLarge = errors.New("frame is too large")

// A Decoder reads the frames of one stream. It remembers how far it has searched a frame that has not arrived whole, so its time is linear
// in the stream however that is cut. The zero value reads V10.
type Decoder struct {
	Version Version
	// Lenient keeps a backslash that begins no escape, and in V10 trims the spaces around names and values, as ActiveMQ does.
	Lenient bool

	sized    bool  // the frame has a content-length
	searched int32 // bytes of the frame that have no end of its head or its body
	head     int32 // zero until the head has arrived
	length   int32 // of the body, if sized
}

// SkipHeartbeats returns how many bytes of heart-beats src begins with.
func SkipHeartbeats(src []byte) (n int) {
	for n < len(src) && (src[n] == '\n' || src[n] == '\r') {
		n++
	}
	return n
}

// Read reads the frame that src begins with, and returns its size. Zero means that the frame is incomplete: the next call must then pass
// the same bytes and more. The frame aliases src, in which escapes are replaced. Read reuses the memory of f.Headers.
func (d *Decoder) Read(src []byte, l Limits, f *Frame) (n int, err error) {
	if d.head == 0 {
		if err := d.findHead(src, l); err != nil || d.head == 0 {
			return 0, err
		}
	}
	head := int(d.head)
	size, err := d.findBody(src[head:], l)
	if size < 0 {
		return 0, err
	}
	d.sized, d.searched, d.head, d.length = false, 0, 0, 0
	f.Body = src[head : head+size]
	return head + size + 1, d.readHead(src[:head], l, f)
}

// findHead looks for the empty line, and then for the size of the body.
func (d *Decoder) findHead(src []byte, l Limits) error {
	within := src[:min(len(src), l.HeadBytes)]
	end := headSize(within, int(d.searched))
	switch {
	case end == 0 && len(src) >= l.HeadBytes:
		return fmt.Errorf("%w: its headers have more than %d bytes", ErrTooLarge, l.HeadBytes)
	case bytes.IndexByte(within[d.searched:cmp.Or(end, len(within))], 0) >= 0:
		return errors.New("frame ends before the empty line that follows its headers")
	case end == 0:
		d.searched = int32(max(len(within)-len("\n\r"), 0))
		return nil
	}
	length, sized, err := contentLength(src[:end])
	if err == nil && length > l.BodyBytes {
		err = fmt.Errorf("%w: its body has %d bytes, and may have %d", ErrTooLarge, length, l.BodyBytes)
	}
	if err == nil {
		d.head, d.searched, d.sized, d.length = int32(end), 0, sized, int32(length)
	}
	return err
}

// headSize returns where the empty line ends; zero if there is none. It searches from an offset on.
func headSize(src []byte, from int) int {
	for {
		i := bytes.IndexByte(src[from:], '\n')
		if i < 0 {
			return 0
		}
		from += i + 1
		switch rest := src[from:]; {
		case len(rest) > 0 && rest[0] == '\n':
			return from + 1
		case len(rest) > 1 && rest[0] == '\r' && rest[1] == '\n':
			return from + 2
		}
	}
}

func contentLength(head []byte) (n int, ok bool, err error) {
	_, value, ok := bytes.Cut(head, []byte("\n"+ContentLength+":"))
	if !ok {
		return 0, false, nil
	}
	value = bytes.TrimSpace(value[:bytes.IndexByte(value, '\n')])
	size, err := strconv.ParseUint(string(value), 10, 31)
	if err != nil {
		return 0, false, fmt.Errorf("%s %.20q is no number of bytes", ContentLength, value)
	}
	return int(size), true, nil
}

// findBody returns the size of the body that src begins with; -1 if it is incomplete or wrong.
func (d *Decoder) findBody(src []byte, l Limits) (int, error) {
	if d.sized {
		switch {
		case len(src) <= int(d.length):
			return -1, nil
		case src[d.length] != 0:
			return -1, fmt.Errorf("no NUL follows the %d bytes of the body: %s counts bytes, not characters", d.length, ContentLength)
		}
		return int(d.length), nil
	}
	within := src[:min(len(src), l.BodyBytes+1)]
	if i := bytes.IndexByte(within[d.searched:], 0); i >= 0 {
		return int(d.searched) + i, nil
	}
	if d.searched = int32(len(within)); len(src) > l.BodyBytes {
		return -1, fmt.Errorf("%w: its body has more than %d bytes", ErrTooLarge, l.BodyBytes)
	}
	return -1, nil
}

func (d *Decoder) readHead(head []byte, l Limits, f *Frame) (err error) {
	if !utf8.Valid(head) {
		return errors.New("the headers of a frame must be UTF-8")
	}
	escaped := d.Version > V10 && bytes.IndexByte(head, '\\') >= 0
	f.Command, head = cutLine(head)
	f.Headers = f.Headers[:0]
	for {
		var line []byte
		if line, head = cutLine(head); len(line) == 0 {
			return nil
		}
		colon := bytes.IndexByte(line, ':')
		switch {
		case colon <= 0:
			return fmt.Errorf("line %.40q is no header of the form name:value", line)
		case len(f.Headers) == l.Headers:
			return fmt.Errorf("%w: it has more than %d headers", ErrTooLarge, l.Headers)
		}
		h := Header{line[:colon], line[colon+1:]}
		if d.Lenient && d.Version == V10 {
			h = Header{bytes.TrimSpace(h.Name), bytes.TrimSpace(h.Value)}
		}
		if escaped {
			if h, err = d.unescapeHeader(h); err != nil {
				return err
			}
		}
		f.Headers = append(f.Headers, h)
	}
}

func cutLine(src []byte) (line, rest []byte) {
	line, rest, _ = bytes.Cut(src, []byte{'\n'})
	return bytes.TrimSuffix(line, []byte{'\r'}), rest
}

// Size returns the size of the frame that src begins with. While that is unknown, it returns twice the size of src.
func Size(src []byte) int {
	if head := headSize(src, 0); head > 0 {
		if length, sized, _ := contentLength(src[:head]); sized {
			return head + length + 1
		}
		if i := bytes.IndexByte(src[head:], 0); i >= 0 {
			return head + i + 1
		}
	}
	return 2 * len(src)
}

// AppendCommand begins a frame. Headers follow, and then AppendBody.
func AppendCommand(dst []byte, command string) []byte { return append(append(dst, command...), '\n') }

// AppendHeader writes a header. It leaves out a header that STOMP cannot carry: one without a name, or that is not UTF-8 without NUL.
func AppendHeader[N, V string | []byte](dst []byte, v Version, name N, value V) []byte {
	start := len(dst)
	dst = append(appendEscaped(dst, name, v, true), ':')
	dst = appendEscaped(dst, value, v, v > V10)
	if written := dst[start:]; len(name) == 0 || !utf8.Valid(written) || bytes.IndexByte(written, 0) >= 0 {
		return dst[:start]
	}
	return append(dst, '\n')
}

// CanRepeat reports whether a client of any version reads a value so that it can send it back.
func CanRepeat(value []byte) bool {
	return len(value) > 0 && utf8.Valid(value) && !bytes.ContainsAny(value, "\x00\r\n ")
}

// AppendNumber writes a header with a number. The name needs no escapes.
func AppendNumber(dst []byte, name string, n int64) []byte {
	return append(strconv.AppendInt(append(append(dst, name...), ':'), n, 10), '\n')
}

// AppendBody ends a frame. A body with NUL needs the header content-length before it.
func AppendBody[B string | []byte](dst []byte, body B) []byte {
	return append(append(append(dst, '\n'), body...), 0)
}
