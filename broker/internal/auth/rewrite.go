package auth

import (
	"fmt"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// rewrite gives the topics of a policy's filter another name. The catalogue has checked that the filter has a wildcard for
// each placeholder.
type rewrite struct {
	publish, subscribe bool
	to                 []target
}

// target is a level of the new name: a placeholder, or text with %u and %c.
type target struct {
	plus int // the + of the filter, from 1; zero for none
	rest bool
	text string
}

func newRewrite(r *object.TopicRewrite) *rewrite {
	if r == nil {
		return nil
	}
	w := &rewrite{publish: r.Publish, subscribe: r.Subscribe}
	for l := range strings.SplitSeq(r.To, "/") {
		w.to = append(w.to, target{plus: object.RewritePlaceholder(l), rest: l == object.RewriteRest, text: l})
	}
	return w
}

// RenameTopic returns the name under which a topic is published to: that of the first policy that matches and renames
// publishes. It is applied once. The error means that there is no such name.
func (a *Access) RenameTopic(name string) (string, error) {
	for _, p := range a.policies() {
		if p.rewrite == nil || !p.rewrite.publish || !p.filter.matches(name, a.placeholders()) {
			continue
		}
		if renamed, ok := p.rename(name, a.placeholders()); ok {
			return renamed, checkRenamed(name, renamed, topic.CheckName)
		}
	}
	return name, nil
}

// RenameFilter is RenameTopic for a filter of a subscription: that of the first policy that covers it and renames
// filters. Where the filter has a wildcard for a placeholder, so has the new one.
func (a *Access) RenameFilter(filter string) (string, error) {
	for _, p := range a.policies() {
		if p.rewrite == nil || !p.rewrite.subscribe || !p.filter.covers(filter, a.placeholders()) {
			continue
		}
		if renamed, ok := p.rename(filter, a.placeholders()); ok {
			return renamed, checkRenamed(filter, renamed, topic.CheckFilter)
		}
	}
	return filter, nil
}

// rename puts the levels that the filter's wildcards match into the new name; it returns false when a name that it needs is
// not there.
func (p *policy) rename(name string, n placeholders) (renamed string, ok bool) {
	levels, ok := p.filter.expand(n)
	if !ok {
		return "", false
	}
	pluses, rest, some := capture(levels, name)
	replacer := strings.NewReplacer("%u", n.user, "%c", n.client)
	out := make([]string, 0, len(p.rewrite.to))
	for _, t := range p.rewrite.to {
		switch {
		case t.plus > 0:
			out = append(out, pluses[t.plus-1])
		case !t.rest:
			if lacks(t.text, n) {
				return "", false
			}
			out = append(out, replacer.Replace(t.text))
		case some:
			out = append(out, rest)
		}
	}
	return strings.Join(out, "/"), true
}

// capture returns the levels that the wildcards of a filter match in a name, or another filter, that it covers: the level
// for each +, and the levels for #, if there are some.
func capture(levels []level, name string) (pluses []string, rest string, some bool) {
	some = true
	for _, l := range levels {
		if l.kind == all {
			return pluses, name, some
		}
		var text string
		text, name, some = strings.Cut(name, "/")
		if l.kind == one {
			pluses = append(pluses, text)
		}
	}
	return pluses, "", false
}

// checkRenamed checks a renamed topic: it can be invalid because of the values of %u and %c, or because an invalid topic
// matched. One that begins with $ would have another meaning.
func checkRenamed(from, to string, check func(string, int) error) error {
	if err := check(to, 0); err != nil {
		return fmt.Errorf("%q is renamed by a topic policy to %q: %w", from, to, err)
	}
	if strings.HasPrefix(to, "$") {
		return fmt.Errorf("%q is renamed by a topic policy to %q: topics that begin with $ are the broker's", from, to)
	}
	return nil
}
