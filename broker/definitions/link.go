package definitions

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// The components of the parameters that stand for links.
const (
	Shovel      = "shovel"
	Upstream    = "federation-upstream"
	UpstreamSet = "federation-upstream-set"
)

// LinkOf translates the value of a parameter of component Shovel or Upstream in a virtual host. The link's User is the user that a
// URI of this broker names; without one it is empty, and the caller must set it. The warnings name the keys that have no effect or
// another one. Neither they nor the error have a password.
func LinkOf(component, vhost string, value json.RawMessage) (spec object.LinkSpec, warnings []string, err error) {
	t := translation{vhost: vhost}
	if json.Unmarshal(value, &t.keys) != nil {
		return spec, nil, errors.New("the value must be an object")
	}
	switch component {
	case Shovel:
		t.shovel()
	case Upstream:
		t.upstream()
	default:
		return spec, nil, fmt.Errorf("parameters of component %.40q are no links", component)
	}
	t.delivery()
	if unknown := keysOf(t.keys); len(unknown) > 0 {
		t.fail("the key %.40q is not known", unknown[0])
	}
	if t.err != nil {
		return spec, nil, t.err
	}
	checked := t.spec
	checked.User = cmp.Or(checked.User, LinkUser)
	if err := checked.Check(); err != nil {
		return spec, nil, fmt.Errorf("as a link: %w", err)
	}
	return t.spec, t.warnings, nil
}

// ComponentOf returns Shovel or Upstream for a link that RabbitMQ would know as such; empty for other links.
func ComponentOf(spec object.LinkSpec) string {
	isAMQP := func(e *object.LinkEnd) bool { return shovelProtocols[e.Speaks()] != "" }
	switch {
	case spec.Mode == object.LinkFederate:
		return Upstream
	case spec.Mode != object.LinkFollowConsumers && isAMQP(&spec.Source) && isAMQP(&spec.Target) && len(spec.Topics) == 0 && spec.Target.Topic == "":
		return Shovel
	}
	return ""
}

// ParameterOf is the reverse of LinkOf, for a link that has a component. The value has the secrets that the spec has, and URIs of this
// broker name the User if it is set. Exact reports whether the value has all settings, apart from the user, AsClient and the sets of an upstream.
func ParameterOf(vhost string, spec object.LinkSpec) (value Pairs, exact bool) {
	component := ComponentOf(spec)
	switch component {
	case Shovel:
		value = shovelOf(vhost, spec)
	case Upstream:
		value = upstreamOf(spec)
	default:
		return nil, false
	}
	value["ack-mode"] = onConfirm
	value.put("reconnect-delay", int64(spec.RetrySeconds))
	text, err := json.Marshal(value)
	if err != nil {
		return value, false
	}
	back, _, err := LinkOf(component, vhost, text)
	return value, err == nil && bytes.Equal(meaningOf(vhost, back), meaningOf(vhost, spec))
}

// meaningOf returns equal bytes for two links that differ only in their user, AsClient, their sets and the spelling of defaults.
func meaningOf(vhost string, s object.LinkSpec) []byte {
	s.User, s.Federation.Sets, s.Mode = "", nil, cmp.Or(s.Mode, object.LinkMove)
	s.AsClient = false
	for _, e := range []*object.LinkEnd{&s.Source, &s.Target} {
		if e.Protocol = e.Speaks(); e.Protocol == object.LinkLocal {
			e.VirtualHost = cmp.Or(e.VirtualHost, vhost)
		}
	}
	text, _ := json.Marshal(s) // it came as JSON
	return text
}

// put sets a key, unless the value is zero or empty.
func (p Pairs) put(key string, value any) {
	if table, ok := value.(object.Arguments); ok {
		if len(table) > 0 {
			p[key] = map[string]any(table)
		}
	} else if value != nil && value != "" && value != false && value != int64(0) {
		p[key] = value
	}
}

// A translation takes the keys of a parameter's value one by one, and keeps its first error.
type translation struct {
	vhost    string
	keys     Pairs // those that are not taken yet
	spec     object.LinkSpec
	warnings []string
	err      error
}

func (t *translation) fail(format string, args ...any) {
	if t.err == nil {
		t.err = fmt.Errorf(format, args...)
	}
}

func (t *translation) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(t.warnings, text) {
		t.warnings = append(t.warnings, text)
	}
}

// take removes a key and its older names, and returns the first of them that has a value; nil for none.
func (t *translation) take(names ...string) (key string, value any) {
	for _, name := range names {
		if value == nil {
			key, value = name, t.keys[name]
		}
		delete(t.keys, name)
	}
	return key, value
}

func (t *translation) text(names ...string) string {
	key, value := t.take(names...)
	text, ok := value.(string)
	if !ok && value != nil {
		t.fail("%s must be a text", key)
	}
	return text
}

// choice returns a key's value, which is one of some words. The first word is the default.
func (t *translation) choice(key string, words ...string) string {
	word := cmp.Or(t.text(key), words[0])
	if !slices.Contains(words, word) {
		t.fail("%s must be one of %v", key, words)
	}
	return word
}

func (t *translation) flag(names ...string) bool {
	key, value := t.take(names...)
	if _, ok := value.(bool); !ok && value != nil {
		t.fail("%s must be true or false", key)
	}
	return value == true
}

func (t *translation) number(names ...string) (n int64, given bool) {
	key, value := t.take(names...)
	if value == nil {
		return 0, false
	}
	n, ok := wholeNumber(value)
	if !ok {
		t.fail("%s must be a whole number that is not negative", key)
	}
	return n, ok
}

// wholeNumber reads a number that is not negative. Tools write some numbers as texts.
func wholeNumber(value any) (n int64, ok bool) {
	n, _, err := object.Arguments{"": value}.Int("")
	if text, isText := value.(string); isText {
		n, err = strconv.ParseInt(text, 10, 64)
	}
	return n, err == nil && n >= 0
}

func (t *translation) table(names ...string) object.Arguments {
	key, value := t.take(names...)
	var table Pairs
	if text, err := json.Marshal(value); err != nil || json.Unmarshal(text, &table) != nil {
		t.fail("%s must be an object", key)
	}
	if len(table) == 0 {
		return nil
	}
	return object.Arguments(table)
}

// ignore takes a key that has no effect, and warns if it is set.
func (t *translation) ignore(key, why string) {
	_, value := t.take(key)
	if text, _ := json.Marshal(value); !saysNothing(text) { // it came as JSON
		t.warn("%s has no effect: %s", key, why)
	}
}

const onConfirm = "on-confirm"

// delivery takes the keys that shovels and upstreams share.
func (t *translation) delivery() {
	if mode := t.choice("ack-mode", onConfirm, "on-publish", "no-ack"); mode != onConfirm {
		t.warn("ack-mode %s becomes %s: a link settles a message only after the target has confirmed it", mode, onConfirm)
	}
	const maxRetrySeconds = 3600
	seconds, given := t.number("reconnect-delay")
	if given && seconds == 0 {
		t.warn("reconnect-delay 0 has no effect: a link always connects again")
	} else if seconds > maxRetrySeconds {
		t.warn("reconnect-delay becomes %d, which is the maximum", maxRetrySeconds)
	}
	t.spec.RetrySeconds = int(min(seconds, maxRetrySeconds))
}

func (t *translation) prefetch(names ...string) {
	n, given := t.number(names...)
	if given && (n == 0 || n > math.MaxUint16) {
		n = math.MaxUint16
		t.warn("%s becomes %d, which is the maximum", names[0], n)
	}
	t.spec.MaxInFlight = int(n)
}

// upstreamArguments are the keys of an upstream that are arguments of its queue, where they begin with x-.
var upstreamArguments = []string{"expires", "message-ttl", "queue-type"}

func (t *translation) upstream() {
	s, e := &t.spec, &t.spec.Source
	s.Mode = object.LinkFederate
	if t.uris("uri", object.LinkAMQP091, e); len(e.URLs) == 0 {
		t.fail("uri: an upstream needs a host: for a virtual host of this broker, write amqp://USER:PASSWORD@localhost/VHOST")
	}
	e.Exchange, e.Queue = t.text("exchange"), t.text("queue")
	t.prefetch("prefetch-count")
	hops, _ := t.number("max-hops")
	s.MaxHops = int(min(hops, math.MaxInt32))
	arguments := make(Pairs)
	expires, _ := t.number("expires")
	arguments.put("x-expires", expires)
	if ttl, given := t.number("message-ttl"); given {
		arguments["x-message-ttl"] = ttl
	}
	arguments.put(object.QueueType, t.choice("queue-type", "", object.QueueClassic, object.QueueQuorum))
	if len(arguments) > 0 {
		e.QueueArguments = object.Arguments(arguments)
	}
	s.Federation.KeepUpstream = t.choice("resource-cleanup-mode", "default", "never") == "never"
	t.ignore("trust-user-id", "a link publishes as its own user")
	t.ignore("consumer-tag", "a link chooses the tags of its consumers")
	t.ignore("bind-nowait", "a link waits for each binding")
	t.ignore("channel-use-mode", "a link chooses its channels")
	t.ignore("ha-policy", "mirror the upstream's queue by a policy there, or write queue-type")
}

func upstreamOf(s object.LinkSpec) Pairs {
	value := Pairs{"uri": urisOf(&s.Source)}
	value.put("exchange", s.Source.Exchange)
	value.put("queue", s.Source.Queue)
	value.put("prefetch-count", int64(s.MaxInFlight))
	value.put("max-hops", int64(s.MaxHops))
	for _, key := range upstreamArguments {
		if argument := s.Source.QueueArguments["x-"+key]; argument != nil {
			value[key] = argument
		}
	}
	if s.Federation.KeepUpstream {
		value["resource-cleanup-mode"] = "never"
	}
	return value
}

// MembersOf returns the names of the upstreams in a parameter of component UpstreamSet. Each of these links has the set's name in
// Federation.Sets.
func MembersOf(set string, value json.RawMessage) (upstreams []string, err error) {
	if set == object.AllUpstreams {
		return nil, fmt.Errorf("the set %q always has every upstream: choose another name", set)
	}
	var members []Pairs
	if json.Unmarshal(value, &members) != nil || len(members) == 0 {
		return nil, errors.New(`the value must be a list with at least one member, such as [{"upstream": "NAME"}]`)
	}
	for _, m := range members {
		name, _ := m["upstream"].(string)
		if name == "" {
			return nil, errors.New("each member needs the key upstream, with the name of one")
		}
		if delete(m, "upstream"); len(m) > 0 {
			return nil, fmt.Errorf("a set cannot override %.40q of upstream %q: make another upstream with that setting, and name it in the set", keysOf(m)[0], name)
		}
		upstreams = append(upstreams, name)
	}
	return upstreams, nil
}

// SetsOf returns the values of the parameters of component UpstreamSet by name, for the links of one virtual host by name.
func SetsOf(links map[string]object.LinkSpec) map[string][]Pairs {
	sets := make(map[string][]Pairs)
	for _, name := range slices.Sorted(maps.Keys(links)) {
		for _, set := range links[name].Federation.Sets {
			if set != object.AllUpstreams {
				sets[set] = append(sets[set], Pairs{"upstream": name})
			}
		}
	}
	return sets
}
