package atom

import (
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/namespace"
)

// A level is a kind of resource.
type level uint8

const (
	infoLevel level = iota + 1
	entitiesLevel
	entityLevel
	rulesLevel
	ruleLevel
)

// pathsOf has the paths of each level, in which * stands for a name.
var pathsOf = map[level][]string{
	infoLevel:     {"/$namespaceinfo"},
	entitiesLevel: {"/$Resources/Queues", "/$Resources/Topics", "/*/Subscriptions"},
	entityLevel:   {"/*", "/*/Subscriptions/*"},
	rulesLevel:    {"/*/Subscriptions/*/Rules"},
	ruleLevel:     {"/*/Subscriptions/*/Rules/*"},
}

// A resource is what the path of a request names.
type resource struct {
	level level
	kind  namespace.Kind // zero for a queue or a topic
	path  string         // of the entity, or of the topic whose subscriptions are listed
	rule  string
}

func resourceAt(path string) resource {
	path = strings.Trim(path, "/")
	switch strings.ToLower(path) {
	case "$namespaceinfo":
		return resource{level: infoLevel}
	case "$resources/queues":
		return resource{level: entitiesLevel, kind: namespace.Queue}
	case "$resources/topics":
		return resource{level: entitiesLevel, kind: namespace.Topic}
	}
	segments := strings.Split(path, "/")
	for i := 1; i < len(segments); i++ {
		if !strings.EqualFold(segments[i], "Subscriptions") {
			continue
		}
		topic, rest := strings.Join(segments[:i], "/"), segments[i+1:]
		if len(rest) == 0 {
			return resource{level: entitiesLevel, kind: namespace.Subscription, path: topic}
		}
		r := resource{level: entityLevel, kind: namespace.Subscription, path: namespace.SubscriptionPath(topic, rest[0])}
		switch {
		case len(rest) == 1:
		case !strings.EqualFold(rest[1], "Rules"):
			r.path = namespace.SubscriptionPath(topic, strings.Join(rest, "/")) // which no subscription has
		case len(rest) == 2:
			r.level = rulesLevel
		default:
			r.level, r.rule = ruleLevel, strings.Join(rest[2:], "/")
		}
		return r
	}
	return resource{level: entityLevel, path: path}
}

// link returns the URL of a path, with the request's version of the API and some pairs of a parameter and its value.
func (r *request) link(path string, parameters ...string) string {
	u := url.URL{Scheme: "http", Host: r.Host, Path: "/" + strings.Trim(path, "/")}
	if r.TLS != nil {
		u.Scheme = "https"
	}
	query := make(url.Values)
	const maxVersion = 32
	if version := r.URL.Query().Get("api-version"); version != "" && len(version) <= maxVersion {
		query.Set("api-version", version)
	}
	for ; len(parameters) > 0; parameters = parameters[2:] {
		query.Set(parameters[0], parameters[1])
	}
	u.RawQuery = query.Encode()
	return u.String()
}

// The name spaces of XML.
const (
	atomSpace     = "http://www.w3.org/2005/Atom"
	serviceSpace  = "http://schemas.microsoft.com/netservices/2010/10/servicebus/connect"
	countsSpace   = "http://schemas.microsoft.com/netservices/2011/06/servicebus"
	instanceSpace = "http://www.w3.org/2001/XMLSchema-instance"
	schemaSpace   = "http://www.w3.org/2001/XMLSchema"
)

// An entry is the envelope of a description. The SDK for JavaScript takes names from its path, and the others from its title.
type entry struct {
	path, title      string
	description      string // the name of the element
	created, updated time.Time
}

func (r *request) writeEntry(e entry, content func()) {
	w := &r.out
	w.element("entry", func() {
		w.value("id", r.link(e.path))
		w.value("title", e.title, "type", "text")
		w.value("published", e.created)
		w.value("updated", e.updated)
		w.element("author", func() { w.value("name", r.hostName()) })
		w.value("link", "", "rel", "self", "href", r.link(e.path))
		w.element("content", func() { w.element(e.description, content, "xmlns", serviceSpace, "xmlns:i", instanceSpace) }, "type", "application/xml")
	}, "xmlns", atomSpace)
}

func (r *request) hostName() string { return (&url.URL{Host: r.Host}).Hostname() }

// A page is a part of a list.
type page struct{ skip, top int }

// The size of a page unless the request has one, and the largest size.
const defaultTop, maxTop = 100, 1000

func (r *request) page() (p page, err error) {
	number := func(name string, otherwise, low, high int) int {
		text := r.URL.Query().Get(name)
		if text == "" {
			return otherwise
		}
		n, wrong := strconv.Atoi(text)
		if wrong != nil || n < low || n > high {
			err = invalid("%s must be a number from %d to %d", name, low, high)
		}
		return n
	}
	// A larger page is refused and not cut, since clients take a short page for the last one.
	p.skip, p.top = number("$skip", 0, 0, namespace.Unlimited-maxTop), number("$top", defaultTop, 1, maxTop)
	return p, err
}

// writeFeed writes a page, and a link to the next one if there are more entries.
func (r *request) writeFeed(title string, p page, more bool, entries func()) {
	w := &r.out
	at := func(skip int) string {
		return r.link(r.URL.Path, "$skip", strconv.Itoa(skip), "$top", strconv.Itoa(p.top))
	}
	w.element("feed", func() {
		w.value("title", title, "type", "text")
		w.value("id", r.link(r.URL.Path))
		w.value("updated", time.Now())
		w.value("link", "", "rel", "self", "href", at(p.skip))
		if more {
			w.value("link", "", "rel", "next", "href", at(p.skip+p.top))
		}
		entries()
	}, "xmlns", atomSpace)
}

// mayManageSome refuses a user without the permission configure for any name.
func (r *request) mayManageSome() error {
	if r.ns.Access.MayAnything(auth.ActionConfigure) {
		return nil
	}
	return errcode.Errorf(errcode.Refused, "user '%s' may configure nothing", r.ns.Access.User())
}

func (r *request) describeNamespace() error {
	if err := r.mayManageSome(); err != nil {
		return err
	}
	w, started := &r.out, r.handler.started
	r.writeEntry(entry{"$namespaceinfo", r.hostName(), "NamespaceInfo", started, started}, func() {
		w.value("CreatedTime", started)
		w.value("MessagingSKU", "Standard")
		w.value("ModifiedTime", started)
		w.value("Name", r.hostName())
		w.value("NamespaceType", "Messaging")
	})
	return nil
}

// readDescription returns the description in the entry of the request's body.
func (r *request) readDescription() (*node, error) {
	root, err := decodeXML(r.Body)
	if err != nil {
		return nil, err
	}
	content := root.child("content")
	if root.name != "entry" || content == nil || len(content.children) != 1 {
		return nil, invalid("the body must be an Atom entry whose content is one description")
	}
	return content.children[0], nil
}
