package undecodable

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"strings"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// Unguarded is the header of a request whose caller uses Salvage itself, after a failure. That spares it one decoding.
const Unguarded = "Turnstone-Unguarded"

// Guard applies Salvage to all that the API server sends about the operator's kinds. It is a wrapper for rest.Config.Wrap.
func Guard(next http.RoundTripper) http.RoundTripper { return guard{next} }

type guard struct{ next http.RoundTripper }

func (g guard) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := g.next.RoundTrip(r)
	if err != nil || r.Header.Get(Unguarded) != "" || !strings.Contains(r.URL.Path, "/apis/"+v1.GroupVersion.String()+"/") ||
		!strings.HasPrefix(response.Header.Get("Content-Type"), "application/json") {
		return response, err
	}
	response.Body = &body{Closer: response.Body, values: json.NewDecoder(response.Body), isWatch: r.URL.Query().Get("watch") == "true"}
	response.ContentLength = -1
	return response, nil
}

// A body is a sequence of JSON values: the events of a watch, or else one object or list.
type body struct {
	io.Closer
	values  *json.Decoder
	isWatch bool
	unread  bytes.Reader
}

func (b *body) Read(p []byte) (int, error) {
	if b.unread.Len() == 0 {
		text, err := b.next()
		if err != nil {
			return 0, err
		}
		b.unread.Reset(text)
	}
	return b.unread.Read(p)
}

func (b *body) next() ([]byte, error) {
	var text json.RawMessage
	if err := b.values.Decode(&text); err != nil {
		return nil, err
	}
	var event struct {
		Type   string          `json:"type"`
		Object json.RawMessage `json:"object"`
	}
	if !b.isWatch || json.Unmarshal(text, &event) != nil || event.Object == nil { // a refused watch has a Status
		return Salvage(text), nil
	}
	event.Object = Salvage(event.Object)
	return json.Marshal(event)
}
