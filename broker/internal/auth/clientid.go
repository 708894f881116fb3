package auth

import (
	"slices"
	"strings"
)

// clientPatterns are patterns of names, such as the MQTT client ids that a user may have; none is any. Each is the text between its
// wildcards, in which the user's name stands already, so that it is never a wildcard.
type clientPatterns [][]string

// newClientPatterns reads patterns in which * stands for any text and %u for the name of the user.
func newClientPatterns(patterns []string, user string) clientPatterns {
	out := newPatterns(patterns)
	for _, parts := range out {
		for i := range parts {
			parts[i] = strings.ReplaceAll(parts[i], "%u", user)
		}
	}
	return out
}

// newPatterns reads patterns in which * stands for any text.
func newPatterns(patterns []string) (out clientPatterns) {
	for _, p := range patterns {
		out = append(out, strings.Split(p, "*"))
	}
	return out
}

// admit reports whether a client id is one of them.
func (c clientPatterns) admit(id string) bool {
	return len(c) == 0 || slices.ContainsFunc(c, func(parts []string) bool { return matchesParts(parts, id) })
}

// matchesParts reports whether the parts are in a text in their order, the first at its beginning and the last at its end.
func matchesParts(parts []string, text string) bool {
	first, last := parts[0], parts[len(parts)-1]
	if len(parts) == 1 {
		return text == first
	}
	rest, ok := strings.CutPrefix(text, first)
	if !ok {
		return false
	}
	if rest, ok = strings.CutSuffix(rest, last); !ok {
		return false
	}
	for _, p := range parts[1 : len(parts)-1] {
		if _, rest, ok = strings.Cut(rest, p); !ok {
			return false
		}
	}
	return true
}

// mayBe reports whether a peer may have a client id. Every peer may have none, as with AMQP.
func (a *Authority) mayBe(p Principal, clientID string) bool {
	if clientID == "" {
		return true
	}
	u := a.standing(p).user
	return u == nil || u.clients.admit(clientID)
}
