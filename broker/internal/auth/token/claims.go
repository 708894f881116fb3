package token

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
)

// A claimSet is the payload of a token. Its numbers are json.Number.
type claimSet map[string]any

func decodeClaims(payload []byte) (claims claimSet, err error) {
	d := json.NewDecoder(bytes.NewReader(payload))
	d.UseNumber()
	if err = d.Decode(&claims); err == nil && (claims == nil || d.More()) {
		err = errors.New("not one object")
	}
	return claims, err
}

// find returns the values at a path, in which dots lead into objects and through lists. The name of a claim may have dots too, as
// kubernetes.io has. A list at the end of the path is one value.
func (c claimSet) find(path string) []any { return appendFound(nil, map[string]any(c), path) }

func appendFound(found []any, in any, path string) []any {
	switch in := in.(type) {
	case []any:
		for _, element := range in {
			found = appendFound(found, element, path)
		}
	case map[string]any:
		if value, ok := in[path]; ok {
			return append(found, value)
		}
		for at := range len(path) {
			if path[at] == '.' {
				found = appendFound(found, in[path[:at]], path[at+1:])
			}
		}
	}
	return found
}

// omits reports whether the token says that it lacks the values at a path. OpenID Connect Core §5.6.2; Entra ID also has hasgroups.
func (c claimSet) omits(path string) bool {
	if len(c.texts(path)) > 0 {
		return false
	}
	elsewhere, _ := c["_claim_names"].(map[string]any)
	name, _, _ := strings.Cut(path, ".")
	return elsewhere[path] != nil || elsewhere[name] != nil || name == "groups" && slices.Contains(c.texts("hasgroups"), "true")
}

// Attributes returns auth.Claims.Attribute for a decoded JSON object whose numbers are json.Number.
func Attributes(object map[string]any) func(path string) []string { return claimSet(object).texts }

// texts returns the texts, numbers and booleans at a path, also those in lists.
func (c claimSet) texts(path string) []string { return appendTexts(nil, c.find(path)) }

func appendTexts(texts []string, value any) []string {
	switch value := value.(type) {
	case string:
		return append(texts, value)
	case json.Number:
		return append(texts, value.String())
	case bool:
		return append(texts, strconv.FormatBool(value))
	case []any:
		for _, element := range value {
			texts = appendTexts(texts, element)
		}
	}
	return texts
}

// wordsOf returns a value that is a list of texts, or one text with spaces between its words.
func wordsOf(value any) (words []string) {
	switch value := value.(type) {
	case string:
		return strings.Fields(value)
	case []any:
		for _, element := range value {
			if word, ok := element.(string); ok {
				words = append(words, word)
			}
		}
	}
	return words
}

// maxSeconds is the last second of the year 9999.
const maxSeconds = 253_402_300_799

// time returns a claim that has seconds since 1970; zero if the token lacks it. RFC 7519 §2
func (c claimSet) time(name string) (time.Time, error) {
	value, ok := c[name]
	if !ok {
		return time.Time{}, nil
	}
	number, _ := value.(json.Number)
	seconds, err := number.Float64()
	if err != nil {
		return time.Time{}, auth.OpenRefusal("the token's claim %s is no number of seconds", name)
	}
	return time.Unix(int64(min(max(seconds, 0), maxSeconds)), 0), nil
}
