// Package wildcard has ActiveMQ's patterns for names, in which * is one word and > any further words, or none. The hub and package
// destination use it.
package wildcard

import (
	"slices"
	"strings"
)

// In reports whether a name has a wildcard.
func In(name string) bool {
	for word := range strings.SplitSeq(name, ".") {
		if word == "*" || word == ">" {
			return true
		}
	}
	return false
}

// Matches reports whether a name matches a pattern with the wildcards * and >.
func Matches(pattern, name string) bool {
	more := true // the name has a word left
	for wanted := range strings.SplitSeq(pattern, ".") {
		if wanted == ">" {
			return true
		}
		if !more {
			return false
		}
		var word string
		if word, name, more = strings.Cut(name, "."); wanted != "*" && wanted != word {
			return false
		}
	}
	return !more
}

// BindingKey returns the key of a topic exchange that matches the same names as a pattern.
func BindingKey(pattern string) string {
	if !strings.Contains(pattern, ">") {
		return pattern
	}
	words := strings.Split(pattern, ".")
	if i := slices.Index(words, ">"); i >= 0 {
		words = append(words[:i], "#")
	}
	return strings.Join(words, ".")
}
