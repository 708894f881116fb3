package auth

import (
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// template is an MQTT topic filter in which %u stands for the user's name and %c for the client id; in one of a role,
// further placeholders stand for attributes of the client's certificate. Their values are text: wildcards in a name are not
// wildcards of the filter.
type template struct {
	levels      []level
	dynamic     bool // some level has a placeholder
	client      bool // some level has the client id
	certificate bool // some level has an attribute of the certificate
	covering    bool // see object.MatchCovering
}

// placeholders are the values of those in filters.
type placeholders struct {
	user, client string
	certificate  Attributes
	away         bool // the peer is not connected: nothing is known of its certificate
	mqtt         bool // the filter in question is one of MQTT, in which an asterisk is text
}

type level struct {
	kind levelKind
	text string
}

type levelKind uint8

const (
	literal  levelKind = iota
	one                // +
	all                // #: this level, those below it, and its parent
	variable           // text with placeholders
)

func newTemplate(filter string) template { return parseTemplate(filter, false) }

func parseTemplate(filter string, ofRole bool) template {
	var t template
	for l := range strings.SplitSeq(filter, "/") {
		certified := ofRole && object.HasCertificateAttribute(l)
		switch {
		case l == "+":
			t.levels = append(t.levels, level{kind: one})
		case l == "#":
			t.levels = append(t.levels, level{kind: all})
		case certified || strings.Contains(l, "%u") || strings.Contains(l, "%c"):
			t.levels = append(t.levels, level{kind: variable, text: l})
			t.dynamic, t.client, t.certificate = true, t.client || strings.Contains(l, "%c"), t.certificate || certified
		default:
			t.levels = append(t.levels, level{text: l})
		}
	}
	return t
}

// expand replaces placeholders by names. A name that is not there, such as that of an anonymous client or the client id of
// AMQP, has no expansion: ok is false, and the template matches nothing. Of a client that is away, attributes of the
// certificate could be anything; they are checked when it is back.
func (t template) expand(n placeholders) (levels []level, ok bool) {
	if !t.dynamic {
		return t.levels, true
	}
	replace := []string{"%u", n.user, "%c", n.client}
	if t.certificate {
		replace = append(replace, n.certificate.replacements()...)
	}
	replacer := strings.NewReplacer(replace...)
	for _, l := range t.levels {
		switch {
		case l.kind != variable:
			levels = append(levels, l)
			continue
		case lacks(l.text, n):
			return nil, false
		case t.certificate && object.HasCertificateAttribute(l.text):
			if n.away {
				return append(levels, level{kind: all}), true
			}
			if n.certificate.lacks(l.text) {
				return nil, false
			}
		}
		for text := range strings.SplitSeq(replacer.Replace(l.text), "/") {
			levels = append(levels, level{text: text})
		}
	}
	return levels, true
}

// lacks reports whether a text has a placeholder for a name that is not there.
func lacks(text string, n placeholders) bool {
	return n.user == "" && strings.Contains(text, "%u") || n.client == "" && strings.Contains(text, "%c")
}

// spans reports whether a client id, which the client chooses, would be several levels: it could name a place below that of
// another client.
func (t template) spans(clientID string) bool { return t.client && strings.Contains(clientID, "/") }

// matches reports whether the filter matches a topic name.
func (t template) matches(topic string, n placeholders) bool { return t.includes(topic, n, false) }

// hides reports whether a topic begins with $, and the filter with a wildcard that does not match such topics. [MQTT-4.7.2-1]
func (t template) hides(levels []level, topic string) bool {
	return !t.covering && strings.HasPrefix(topic, "$") && (levels[0].kind == one || levels[0].kind == all)
}

// covers reports whether the filter matches every topic that another filter matches.
func (t template) covers(filter string, n placeholders) bool { return t.includes(filter, n, true) }

// includes compares the filter's levels with the levels of a topic name, or of another filter.
func (t template) includes(filter string, n placeholders, hasWildcards bool) bool {
	levels, ok := t.expand(n)
	if !ok || t.hides(levels, filter) {
		return false
	}
	for {
		if len(levels) > 0 && levels[0].kind == all {
			return true
		}
		text, rest, more := strings.Cut(filter, "/")
		switch {
		case len(levels) == 0 || hasWildcards && text == "#":
			return false
		case levels[0].kind == literal && (hasWildcards && n.wild(text) || levels[0].text != text):
			return false
		}
		levels, filter = levels[1:], rest
		if !more {
			return len(levels) == 0 || levels[0].kind == all
		}
	}
}

// overlaps reports whether some topic is matched by both filters. It may return true too often, never false.
func (t template) overlaps(filter string, n placeholders) bool {
	levels, ok := t.expand(n)
	if !ok || t.hides(levels, filter) {
		return false
	}
	if n.mqtt && strings.HasPrefix(filter, "+") && levels[0].kind == literal && strings.HasPrefix(levels[0].text, "$") { // [MQTT-4.7.2-1]
		return false
	}
	for {
		text, rest, more := strings.Cut(filter, "/")
		switch {
		case len(levels) > 0 && levels[0].kind == all || text == "#":
			return true
		case len(levels) == 0:
			return false
		case levels[0].kind == literal && !n.wild(text) && levels[0].text != text:
			return false
		}
		levels, filter = levels[1:], rest
		if !more {
			return len(levels) == 0 || levels[0].kind == all
		}
	}
}

// restricts reports whether a denial of the filter applies to a subscription.
func (t template) restricts(subscription string, n placeholders) bool {
	if t.covering {
		return t.covers(subscription, n)
	}
	return t.overlaps(subscription, n)
}

// wild reports whether a level of a subscription is a wildcard for one level, in MQTT or in AMQP.
func wild(text string) bool { return text == "+" || text == "*" }

// wild reports whether a level of the filter in question is a wildcard for one level.
func (n placeholders) wild(text string) bool { return text == "+" || text == "*" && !n.mqtt }

// hasWildcard reports whether the filter in question has a wildcard.
func (n placeholders) hasWildcard(filter string) bool {
	for text := range strings.SplitSeq(filter, "/") {
		if text == "#" || n.wild(text) {
			return true
		}
	}
	return false
}
