package command

import "encoding/binary"

// An Exception is a Java exception as two strings. The zero value is null.
type Exception struct{ Class, Text []byte }

func (c *cursor) exception() (e Exception) {
	if c.bool() {
		e.Class, e.Text = c.text(), c.text()
	}
	return e
}

func (e Exception) append(dst []byte) []byte {
	if e.Class == nil {
		return append(dst, 0)
	}
	return appendText(appendText(append(dst, 1), e.Class), e.Text)
}

// A Response answers a command. With an exception it is an ExceptionResponse.
type Response struct {
	Command   int32
	Exception Exception
}

// Decode reads the fields of either type.
func (r *Response) Decode(fields []byte, _ Version) error {
	c := cursor{src: fields}
	if *r = (Response{Command: c.int32()}); len(c.src) > 0 {
		r.Exception = c.exception()
	}
	return c.err
}

// Append writes the command.
func (r *Response) Append(dst []byte, _ Version) []byte {
	if r.Exception.Class == nil {
		dst, at := begin(dst, TypeResponse)
		return end(appendInt32(dst, r.Command), at)
	}
	dst, at := begin(dst, TypeExceptionResponse)
	return end(r.Exception.append(appendInt32(dst, r.Command)), at)
}

// AppendConnectionError writes the command that reports the failure of a command which needs no response.
func AppendConnectionError(dst []byte, e Exception) []byte {
	dst, at := begin(dst, TypeConnectionError)
	return end(appendNested(e.append(dst), 0), at)
}

// RequireResponse gives a command that was just written an id, and makes it ask for a response.
func RequireResponse(frame []byte, id int32) {
	binary.BigEndian.PutUint32(frame[sizeBytes+1:], uint32(id))
	frame[sizeBytes+5] = 1
}
