package adafruitio

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/history"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// The second levels of topics. Those of feeds and groups may be cut to their first letters.
const (
	ofFeeds    = "feeds"
	ofGroups   = "groups"
	ofErrors   = "errors"
	ofThrottle = "throttle"
)

// A format is the level behind a key.
type format uint8

const (
	bare format = iota // no level
	inJSON
	inCSV
	formats
)

var suffixes = [formats]string{"", "/json", "/csv"}

// viewOf returns the view for a format, under the long or the short name.
func viewOf(f format, isShort bool) dialect.View {
	if isShort {
		f += formats
	}
	return dialect.View(1 + f)
}

// A place is a topic or a filter in the form USER/KIND/KEY, with the rest from its slash on.
type place struct {
	user, kind, key, rest string
	isShort               bool
}

// placeOf returns a place without a kind for a topic that is about neither a feed nor a group.
func placeOf(name string) (p place) {
	p.user, name, _ = strings.Cut(name, "/")
	level, name, hasKey := strings.Cut(name, "/")
	for _, kind := range [...]string{ofFeeds, ofGroups} {
		if hasKey && (level == kind || level == kind[:1]) {
			p.kind, p.isShort = kind, level != kind
		}
	}
	key, _, _ := strings.Cut(name, "/")
	p.key, p.rest = keyOf(key), name[len(key):]
	return p
}

// canonical returns the topic on which the values are published.
func (p place) canonical() string { return p.user + "/" + p.kind + "/" + p.key }

// formatOf returns the format with a suffix.
func formatOf(suffix string) (_ format, ok bool) {
	n := slices.Index(suffixes[:], suffix)
	return format(max(n, 0)), n >= 0
}

// Inbound implements dialect.Publishing.
func (*Dialect) Inbound(a *auth.Access, name string) (dialect.Inbound, error) {
	p := placeOf(name)
	if p.kind == "" {
		return dialect.Inbound{Topic: name}, mayUse(a, p.user)
	}
	return dialect.Inbound{Topic: p.canonical() + p.rest, MaxPayload: history.MaxAppendBytes}, mayUse(a, p.user)
}

// Resolve implements dialect.Dialect.
func (d *Dialect) Resolve(name string) (dialect.Service, error) {
	p := placeOf(name)
	if p.user == ofTime || name == p.user+"/"+ofErrors || name == p.user+"/"+ofThrottle {
		return nil, errcode.Errorf(errcode.Refused, "the broker alone publishes to %.256q", name)
	}
	if p.kind == "" {
		return nil, nil
	}
	suffix, isGet := strings.CutSuffix(p.rest, "/get")
	f, ok := formatOf(suffix)
	if !ok {
		return nil, errcode.Errorf(errcode.BadTopic, "%.256q is not a valid topic: only /json, /csv and /get may follow a key", name)
	}
	if err := checkKey(p.kind, p.key); err != nil {
		return nil, errcode.Wrap(errcode.BadTopic, err.Error(), err)
	}
	return func(ctx context.Context, r *dialect.Request) error {
		in, err := d.fleets.In(d.vhost)
		if err != nil {
			return err
		}
		a := d.account(ctx, in, p.user, r.Access)
		if err := d.checkOwner(a); err != nil {
			return err
		}
		if a.trail = document.Trail(ctx); isGet {
			return a.respond(r, p)
		}
		return in.Serve(ctx, len(r.Payload), func() error { return a.take(p, f, string(r.Payload)) })
	}, nil
}

// take stores the payload of a message.
func (a account) take(p place, f format, payload string) error {
	if p.kind == ofGroups {
		values, err := parseGroup(f, payload)
		if err == nil {
			_, err = a.storeInGroup(p.key, values)
		}
		return err
	}
	point, err := parseValue(f, payload)
	if err == nil {
		_, err = a.store(p.key, []history.Point{point})
	}
	return err
}

// respond sends a client the last values, in the views of its subscriptions. A feed without a value gives no response.
func (a account) respond(r *dialect.Request, p place) error {
	if r.Subscribes == nil || !r.Subscribes(p.canonical()) {
		return nil
	}
	if p.kind == ofGroups {
		last, err := a.lastOfGroup(p.key)
		if err == nil && len(last.Feeds) > 0 {
			r.Respond(p.canonical(), deviceapi.Marshal(last))
		}
		return err
	}
	last, err := a.History.First(a.ctx, p.canonical(), history.NewestFirst)
	if err == nil {
		r.Respond(p.canonical(), deviceapi.Marshal(a.datumOf(p.key, last)))
	}
	return registry.IgnoreAbsence(err)
}

// Subscription implements dialect.Subscribing. A filter that begins with a wildcard gets the canonical messages.
func (*Dialect) Subscription(a *auth.Access, filter string) (s dialect.Subscription, err error) {
	s.Filter = filter
	kind, rest, err := topic.Parse(filter)
	if err != nil || kind == topic.OfQueue {
		return s, nil //nolint:nilerr // the caller reports an invalid filter
	}
	p := placeOf(rest)
	if p.user == ofTime { // no user can publish there
		return s, nil
	}
	if err := mayUse(a, p.user); err != nil || p.user == "+" || p.user == "#" {
		return s, err
	}
	f, isFormat := formatOf(p.rest)
	switch hasWildKind := strings.HasPrefix(rest, p.user+"/+/") || rest == p.user+"/#"; {
	case p.kind == "" && !hasWildKind:
		return s, nil
	case strings.HasSuffix(rest, "#"):
		f, s.Further = bare, []dialect.View{viewOf(inJSON, p.isShort), viewOf(inCSV, p.isShort)}
	case p.kind == "":
		f = bare
	case p.rest == "/+":
		f, p.rest, s.Further = inJSON, "", []dialect.View{viewOf(inCSV, p.isShort)}
	case isFormat:
		p.rest = ""
	}
	if s.View = viewOf(f, p.isShort); p.kind != "" {
		s.Filter = strings.TrimSuffix(filter, rest) + p.canonical() + p.rest
	}
	return s, nil
}

// Render implements dialect.Subscribing.
func (*Dialect) Render(v dialect.View, name string, payload []byte) (string, []byte) {
	p, f := placeOf(name), format(v-1)%formats
	if p.kind == "" && f != bare { // the filter that has this view also has the bare one
		return "", nil
	} else if p.kind == "" {
		return name, payload
	}
	var value datum
	var values groupMessage
	switch {
	case p.kind == ofGroups && f == inCSV && json.Unmarshal(payload, &values) == nil:
		payload = values.csv()
	case p.kind == ofFeeds && f == inCSV && json.Unmarshal(payload, &value) == nil:
		payload = value.csv()
	case p.kind == ofFeeds && f == bare && json.Unmarshal(payload, &value) == nil:
		payload = []byte(value.Value)
	}
	if v > viewOf(inCSV, false) {
		p.kind = p.kind[:1]
	}
	return p.canonical() + suffixes[f], payload
}
