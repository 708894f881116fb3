package mqtt_test

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// everywhere gives all virtual hosts a dialect.
type everywhere struct{ dialect.Dialect }

func (e everywhere) DialectOf(string) dialect.Dialect   { return e.Dialect }
func (everywhere) DocumentChanged(string, document.Key) {}

// homes is the dialect of testdata/dialect.txt. For a client, ~/T is ok/CLIENT/T, and loud/T is that topic with payloads in upper case.
// A filter team/F is shared. Topics with "brief" are not retained and have 3 bytes. Those with "watched" leave a trace, which a message
// to "trace" asks for, and those with "unready" cannot be prepared.
type homes struct {
	mu    sync.Mutex
	trace []string
}

var _ interface {
	dialect.Publishing
	dialect.Subscribing
	dialect.Refusals
	dialect.Reporter
} = (*homes)(nil)

const (
	homeView dialect.View = 1
	loudView              = dialect.MaxView
)

func (h *homes) note(text string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.trace = append(h.trace, text)
}

func (h *homes) Resolve(topic string) (dialect.Service, error) {
	if topic != "trace" {
		return nil, nil
	}
	return func(_ context.Context, r *dialect.Request) error {
		h.mu.Lock()
		defer h.mu.Unlock()
		r.Respond("ok/"+r.Access.ClientID()+"/trace", []byte(strings.Join(h.trace, ",")))
		return nil
	}, nil
}

func (h *homes) preparation(topic string) func(context.Context) error {
	switch {
	case strings.Contains(topic, "unready"):
		return func(context.Context) error { return errcode.Errorf(errcode.Refused, "not ready") }
	case strings.Contains(topic, "watched"):
		return func(context.Context) error {
			h.note("prepared")
			return nil
		}
	}
	return nil
}

func (h *homes) Inbound(client *auth.Access, topic string) (dialect.Inbound, error) {
	in := dialect.Inbound{Topic: strings.Replace(topic, "~", "ok/"+client.ClientID(), 1), Prepare: h.preparation(topic)}
	if strings.Contains(topic, "brief") {
		in.ClearsRetain, in.MaxPayload = true, 3
	}
	if strings.Contains(topic, "watched") {
		in.Observe = func(payload []byte) { h.note(string(payload)) }
	}
	return in, nil
}

func (h *homes) Subscription(client *auth.Access, filter string) (dialect.Subscription, error) {
	s := dialect.Subscription{Filter: filter, Prepare: h.preparation(filter)}
	switch first, rest, _ := strings.Cut(filter, "/"); first {
	case "~":
		s.Filter, s.View = "ok/"+client.ClientID()+"/"+rest, homeView
	case "loud":
		s.Filter, s.View = "ok/"+client.ClientID()+"/"+rest, loudView
	case "team":
		s.Filter = "$share/team/" + rest
	}
	return s, nil
}

func (*homes) Render(v dialect.View, topic string, payload []byte) (string, []byte) {
	rest := strings.SplitN(topic, "/", 3)[2]
	switch {
	case v == homeView:
		return "~/" + rest, payload
	case rest == "quiet":
		return "", nil
	}
	return "loud/" + rest, bytes.ToUpper(payload)
}

func (*homes) Refused(r *dialect.Refusal) dialect.Notice {
	text := fmt.Appendf(nil, "%s subscribe=%t", r.Topic, r.Subscribe)
	return dialect.Notice{Topic: "ok/" + r.Access.ClientID() + "/errors", Payload: text, KeepsConnection: r.Topic != "fatal"}
}

func (*homes) Report(e *events.Event) []dialect.Message {
	switch topic := "state/" + e.ClientID; {
	case e.ClientID != "lamp":
	case e.Kind == object.EventConnected:
		return []dialect.Message{{Topic: topic, Payload: fmt.Appendf(nil, "on secure=%t", e.Link.Secure), Retain: true}}
	case e.Kind == object.EventDisconnected && e.Reason == events.ByClient:
		return []dialect.Message{{Topic: topic, Payload: []byte("off")}, {Topic: topic, Retain: true}}
	}
	return nil
}
