package httpapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"mime"
	"net/http"
	"time"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/collector"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// A BodyLimit bounds the body of a route.
type BodyLimit struct {
	bytes  int64
	advice string // for the sender of a longer one
}

// maxBody is the longest body of any route.
const maxBody = 64 << 20

// The limits of bodies, in /v1 and in /api.
var (
	ObjectBody  = BodyLimit{1 << 20, "send less"} // one object with its arguments, or a message's headers
	MessageBody = BodyLimit{maxBody, "publish a smaller message"}

	loginBody       = BodyLimit{8 << 10, "send a user and a password"} // the only one that is read before its sender is known
	orderBody       = BodyLimit{64 << 10, "send only the fields of the request"}
	configBody      = BodyLimit{1 << 20, "a configuration is a few kilobytes"}
	applyBody       = BodyLimit{maxBody, "send fewer changes at a time"}
	definitionsBody = BodyLimit{maxBody, "import one virtual host at a time"}
)

// ReadJSON returns the body of an admitted request, when the caller has reserved memory for the body and its decoded form. Check
// the caller's permissions first.
func (l BodyLimit) ReadJSON(r *http.Request) ([]byte, error) {
	body, err := l.read(r)
	if err != nil {
		return nil, err
	}
	return body, l.reserve(r, decodedSize(body, strictJSON), "a decoded body")
}

// read returns the body of a request. It reserves memory before it allocates it.
func (l BodyLimit) read(r *http.Request) ([]byte, error) {
	const firstBuffer = 4 << 10 // for a body of unknown length
	var body []byte
	for size := r.ContentLength; max(size, int64(len(body))) <= l.bytes; {
		if len(body) == cap(body) {
			if size < int64(len(body)) {
				size = min(max(2*int64(len(body)), firstBuffer), l.bytes)
			}
			if err := l.reserve(r, size+1-int64(cap(body)), "a body"); err != nil {
				return nil, err
			}
			body = append(collector.Bytes(int(size+1)), body...) // a byte more shows whether the body goes on
		}
		n, err := r.Body.Read(body[len(body):cap(body)])
		switch body = body[:len(body)+n]; {
		case err == nil, int64(len(body)) > l.bytes:
		case errors.Is(err, io.EOF):
			return body, nil
		default:
			return nil, failf(http.StatusBadRequest, "body: %v", err)
		}
	}
	return nil, failf(http.StatusRequestEntityTooLarge, "body is longer than %d bytes: %s", l.bytes, l.advice)
}

// reserve counts memory that a body causes.
func (l BodyLimit) reserve(r *http.Request, bytes int64, what string) error {
	c, admitted := r.Context().Value(callerKey{}).(*management.Caller)
	if !admitted {
		return nil
	}
	err := c.Reserve(bytes, what)
	if errcode.CodeOf(err) == errcode.TooMany {
		return failf(http.StatusRequestEntityTooLarge, "%v: %s", err, l.advice)
	}
	return err
}

// decode reads the body of a request to /v1. It insists on JSON's media type: a web page elsewhere cannot send that with the
// user's password that a browser remembers.
func (l BodyLimit) decode(r *http.Request, into any) error {
	if t, _, err := mime.ParseMediaType(r.Header.Get("Content-Type")); err != nil || t != "application/json" {
		return failf(http.StatusUnsupportedMediaType, "Content-Type must be application/json")
	}
	body, err := l.ReadJSON(r)
	if err != nil {
		return err
	}
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		return failf(http.StatusBadRequest, "body: %v", err)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return failf(http.StatusBadRequest, "body: unexpected data after the request")
	}
	return nil
}

// awaitBody bounds the time in which the body of a request arrives. The HTTP server lifts the deadline at the end of the body.
//
// The result sends the response and discards a body that was refused unread. The server would close the connection instead, and a client
// of HTTP/1 that reads only when it has sent everything would get a reset in place of the reason.
func awaitBody(w http.ResponseWriter, r *http.Request) (discardRest func()) {
	const discardedByServer = 256 << 10
	c := http.NewResponseController(w)
	if r.ContentLength != 0 {
		c.SetReadDeadline(time.Now().Add(bodyTimeout)) //nolint:errcheck // recorders of tests have none
	}
	if r.ProtoMajor != 1 || r.ContentLength < discardedByServer || r.Header.Get("Expect") != "" || c.EnableFullDuplex() != nil {
		return func() {}
	}
	return func() {
		if c.Flush() == nil {
			io.CopyN(io.Discard, r.Body, 2*maxBody) //nolint:errcheck // the response is complete
		}
	}
}

// A dialect is how a text may differ from JSON.
type dialect bool

const (
	strictJSON dialect = false
	looseJSON  dialect = true // with comments or in UTF-16, where a quotation mark need not begin a string
)

// What the parts of a JSON text cost when it is decoded, in bytes.
const (
	byteCost   = 4    // the decoder's buffer, the string, and the message or record that is made of it
	objectCost = 400  // a map with its first group of slots, or a struct in a slice that grows
	arrayCost  = 64   // a slice in an interface
	valueCost  = 64   // a slot in a map or slice that grows, and the value behind it
	levelCost  = 1024 // the stack of the decoder
)

// decodedSize estimates from above how much memory a text needs while it is decoded and used. It allocates nothing.
func decodedSize(text []byte, d dialect) int64 {
	size := byteCost * int64(len(text))
	if !utf8.Valid(text) {
		size *= 3 // each invalid byte becomes U+FFFD
	}
	inString, depth, deepest := false, 0, 0
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"' && d == strictJSON:
			inString = !inString
		case inString && c == '\\':
			i++
		case inString:
		case c == '{':
			size, depth = size+objectCost, depth+1
		case c == '[':
			size, depth = size+arrayCost, depth+1
		case c == '}', c == ']':
			deepest, depth = max(deepest, depth), depth-1
		case c == ',':
			size += valueCost
		}
	}
	return size + levelCost*int64(deepest)
}
