package emqx

import (
	"cmp"
	"encoding/json"
	"iter"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/httpapi"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/compat"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A request is an HTTP request with its caller.
type request struct {
	*API
	*http.Request
	caller *management.Caller
	vhost  string
	args   []string // the segments at the stars of its route
	query  url.Values
}

// decode reads the body of a caller with a tag.
func (r *request) decode(needed management.Tag, into any) error {
	return r.decodeUpTo(httpapi.ObjectBody, r.caller.Require(needed), into)
}

// decodeUpTo leaves the body unread if the caller was denied.
func (r *request) decodeUpTo(limit httpapi.BodyLimit, denied error, into any) error {
	if denied != nil {
		return denied
	}
	body, err := limit.ReadJSON(r.Request)
	if err != nil {
		return err
	}
	return decode("body", body, into)
}

func decode(what string, text []byte, into any) error {
	if err := deviceapi.DecodeStrictly(text, into); err != nil {
		return invalid("%s: %v", what, err)
	}
	return nil
}

// number returns a parameter, or its default.
func (r *request) number(name string, usual, least, most int64) (int64, error) {
	if !r.query.Has(name) {
		return usual, nil
	}
	n, err := strconv.ParseInt(r.query.Get(name), 10, 64)
	if err != nil || n < least || n > most {
		return 0, errcode.Wrapf(errcode.Invalid, errorCode("INVALID_PARAMETER"), "%s must be a whole number from %d to %d", name, least, most)
	}
	return n, nil
}

// selects reports whether a parameter is missing, or has a value among its own.
func (r *request) selects(name, value string) bool {
	return !r.query.Has(name) || slices.Contains(r.query[name], value)
}

// A page is a part of a list.
type page[T any] struct {
	Data []T `json:"data"`
	Meta struct {
		Page    int64 `json:"page"`
		Limit   int64 `json:"limit"`
		Count   int64 `json:"count"`
		HasNext bool  `json:"hasnext"`
	} `json:"meta"`
}

// itemBytes estimates the memory of an item in a response, beside its texts.
const itemBytes = 2 << 10

// pageOf returns the requested page of the items that are kept.
func pageOf[T any](r *request, items iter.Seq[T], keep func(T) bool) (page[T], error) {
	const usualLimit, maxLimit, maxPage = 100, 10_000, 1 << 31
	p := page[T]{Data: []T{}}
	number, badPage := r.number("page", 1, 1, maxPage)
	limit, badLimit := r.number("limit", usualLimit, 1, maxLimit)
	if err := cmp.Or(badPage, badLimit); err != nil {
		return p, err
	}
	for item := range items {
		if keep != nil && !keep(item) {
			continue
		}
		if p.Meta.Count++; (p.Meta.Count-1)/limit+1 == number {
			if err := r.caller.Reserve(itemBytes+4*int64(len(deviceapi.Marshal(item))), "a page"); err != nil {
				return p, err
			}
			p.Data = append(p.Data, item)
		}
	}
	p.Meta.Page, p.Meta.Limit, p.Meta.HasNext = number, limit, p.Meta.Count > number*limit
	return p, nil
}

// A moment is a time in RFC 3339 or in seconds since 1970. It is zero for "infinity".
type moment struct{ time.Time }

func (m *moment) UnmarshalJSON(text []byte) error {
	if seconds, err := strconv.ParseUint(string(text), 10, 36); err == nil {
		m.Time = time.Unix(int64(seconds), 0).UTC()
	} else if string(text) != `"infinity"` && json.Unmarshal(text, &m.Time) != nil {
		return invalid("%.60s is neither a time in RFC 3339 nor seconds since 1970", text)
	}
	return nil
}

func date(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000-07:00") }

var validName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_-]{0,199}$`)

func checkName(noun, name string) error {
	if !validName.MatchString(name) {
		return invalid("the name of the %s must have 1 to 200 letters, digits, hyphens or underscores, and is %.200q", noun, name)
	}
	return nil
}

// An entry is an object of the catalogue with its spec.
type entry[T any] struct {
	object.Key
	revision uint64 // zero for an object that does not exist
	spec     T
}

func entryOf[T any](o object.Object) entry[T] {
	return entry[T]{o.Key, o.Revision, catalog.Stored[T](&o)}
}

func (r *request) key(kind object.Kind, name string) object.Key {
	if kind == object.KindUser || kind == object.KindBan {
		return object.Key{Kind: kind, Name: name}
	}
	return object.Key{Kind: kind, VirtualHost: r.vhost, Name: name}
}

// load returns an object. If the caller sees none, the entry has only its key.
func load[T any](r *request, kind object.Kind, name string) (entry[T], error) {
	o, err := r.service.Object(r.caller, r.key(kind, name))
	if err != nil {
		return entry[T]{Key: r.key(kind, name)}, err
	}
	return entryOf[T](o), nil
}

// loadAll returns the objects of a kind to a caller with a tag, or with the tag Monitoring.
func loadAll[T any](r *request, kind object.Kind, needed management.Tag) (iter.Seq[entry[T]], error) {
	if err := r.caller.Require(needed); err != nil && !r.caller.Has(management.Monitoring) {
		return nil, err
	}
	l, err := r.service.Objects(r.caller, management.Query{VirtualHost: r.key(kind, "").VirtualHost, Kind: kind})
	return management.Map(l.Items, entryOf[T]), err
}

// withAll returns an operation on the objects of a kind, for a caller with the tag Monitoring.
func withAll[T any](kind object.Kind, serve func(*request, iter.Seq[entry[T]]) (any, error)) func(*request) (any, error) {
	return compat.With(func(r *request) (iter.Seq[entry[T]], error) { return loadAll[T](r, kind, management.Monitoring) }, serve)
}

// put returns the change that stores the entry.
func (e entry[T]) put() object.Change {
	return object.Change{Object: object.Object{Key: e.Key, Spec: deviceapi.Marshal(e.spec)}}
}

// replace is put unless the object has changed since it was read. Only some kinds have that; see object.Change.
func (e entry[T]) replace() object.Change {
	c := e.put()
	c.IfRevision = &e.revision
	return c
}

func deletion(k object.Key) object.Change {
	return object.Change{Object: object.Object{Key: k}, Delete: object.DeleteAlways}
}

// apply makes changes as the caller. It leaves objects alone that have an owner, such as the operator.
func (r *request) apply(changes ...object.Change) error {
	for i := range changes {
		changes[i].Discard = changes[i].Kind == object.KindRule && r.query.Get("discard") == "true"
	}
	results, err := r.service.Apply(r.Context(), r.caller, "", changes, hub.ApplyOptions{})
	return cmp.Or(err, management.RefusalIn(results))
}

// remove deletes an object that exists.
func (r *request) remove(kind object.Kind, name string) error {
	if _, err := r.service.Object(r.caller, r.key(kind, name)); err != nil {
		return err
	}
	return r.apply(deletion(r.key(kind, name)))
}

// removeAll deletes the objects of a kind.
func (r *request) removeAll(kind object.Kind) error {
	l, err := r.service.Objects(r.caller, management.Query{VirtualHost: r.key(kind, "").VirtualHost, Kind: kind})
	if err = cmp.Or(r.caller.Require(management.Administrator), err); err != nil {
		return err
	}
	return r.apply(slices.Collect(management.Map(l.Items, func(o object.Object) object.Change { return deletion(o.Key) }))...)
}
