package token

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Scopes have RabbitMQ's form. Behind a prefix there is one of:
//
//	configure:VHOST/NAME   write:VHOST/NAME[/KEY]   read:VHOST/NAME[/KEY]   tag:TAG
//
// The patterns are percent-encoded, * stands for any text, {vhost} for the virtual host, and {CLAIM} for a claim of the token.

// scopesOf returns the rights in a token's scopes. A scope that cannot be read grants nothing: it may be meant for another service.
func (s *Source) scopesOf(claims claimSet) (scopes []auth.Scope, tags []string) {
	prefix, ok := s.scopePrefix()
	if !ok {
		return nil, nil
	}
	return s.readScopes(s.scopeTexts(claims, prefix), prefix, claims)
}

// impliedKey returns the key of the scopes that have none. A token that names keys has only those, also if such a scope grants nothing
// because of its claims.
func (s *Source) impliedKey(texts []string, prefix string) auth.Pattern {
	namesKey := func(text string) bool {
		scope, ok := strings.CutPrefix(text, prefix)
		return ok && (strings.HasPrefix(scope, "read:") || strings.HasPrefix(scope, "write:")) && strings.Count(scope, "/") >= keyField
	}
	if s.config.TopicsNeedKeys || slices.ContainsFunc(texts, namesKey) {
		return nil
	}
	return auth.AnyText
}

func (s *Source) readScopes(texts []string, prefix string, claims claimSet) (scopes []auth.Scope, tags []string) {
	key := s.impliedKey(texts, prefix)
	for _, text := range texts {
		text, ok := strings.CutPrefix(text, prefix)
		if !ok {
			continue
		}
		switch kind, rest, _ := strings.Cut(text, ":"); auth.Action(kind) {
		case "tag":
			if slices.Contains(object.Tags, rest) {
				tags = append(tags, rest)
			}
		case auth.ActionConfigure, auth.ActionWrite, auth.ActionRead:
			if scope, ok := parseScope(auth.Action(kind), rest, key, claims); ok {
				scopes = append(scopes, scope)
			}
		}
	}
	return scopes, tags
}

// noteIgnoredScopes notes the scopes from which scopesOf takes no right.
func (s *Source) noteIgnoredScopes(n *auth.Notes, claims claimSet) {
	prefix, reads := s.scopePrefix()
	texts := s.scopeTexts(claims, prefix)
	if !reads {
		n.List("ignored scopes, since the source has neither audiences nor scopePrefix", texts)
		return
	}
	var foreign, unreadable []string
	for _, text := range texts {
		if !strings.HasPrefix(text, prefix) {
			foreign = append(foreign, text)
		} else if scopes, tags := s.readScopes([]string{text}, prefix, claims); len(scopes)+len(tags) == 0 {
			unreadable = append(unreadable, text)
		}
	}
	n.List(fmt.Sprintf("ignored scopes without the prefix %q", prefix), foreign)
	n.List("ignored scopes with an unknown action, tag or claim, or without the form VHOST/NAME (the vhost / is %2F)", unreadable)
}

// scopePrefix returns the beginning of the scopes for this broker, and whether the source reads scopes.
func (s *Source) scopePrefix() (prefix string, ok bool) {
	switch {
	case s.config.ScopePrefix != nil:
		return *s.config.ScopePrefix, true
	case len(s.config.Audiences) > 0:
		return s.config.Audiences[0] + ".", true
	}
	return "", false
}

// keycloakScopes is where Keycloak's authorization services put scopes.
const keycloakScopes = "authorization.permissions.scopes"

// scopeTexts returns the scopes in all claims that have some, with aliases replaced. They are sorted, so that tokens with the same scopes
// in another order have equal rights.
func (s *Source) scopeTexts(claims claimSet, prefix string) (texts []string) {
	given := wordsOf(claims["scope"])
	for _, value := range claims.find(keycloakScopes) {
		given = append(given, wordsOf(value)...)
	}
	for _, name := range s.config.ScopeClaims {
		for _, value := range claims.find(name) {
			given = append(given, wordsOf(value)...)
			byAudience, _ := value.(map[string]any) // such scopes have no prefix
			for _, audience := range s.config.Audiences {
				implied := prefix
				if s.config.ScopePrefix != nil { // as in RabbitMQ, where another scope_prefix then drops them
					implied = audience + "."
				}
				for _, word := range wordsOf(byAudience[audience]) {
					given = append(given, implied+word)
				}
			}
		}
	}
	slices.Sort(given)
	for _, text := range slices.Compact(given) {
		if meant, isAlias := s.config.ScopeAliases[text]; isAlias {
			texts = append(texts, meant...)
		} else {
			texts = append(texts, text)
		}
	}
	slices.Sort(texts)
	return slices.Compact(texts)
}

// keyField is the place of the routing key in a scope.
const keyField = 2

func parseScope(action auth.Action, text string, impliedKey auth.Pattern, claims claimSet) (_ auth.Scope, ok bool) {
	patterns, fields := [...]auth.Pattern{keyField: impliedKey}, strings.Split(text, "/")
	if len(fields) < 2 || len(fields) > len(patterns) || fields[0] == "" { // no virtual host has the empty name
		return auth.Scope{}, false
	}
	for i, field := range fields {
		if patterns[i], ok = parsePattern(field, claims, i == keyField); !ok {
			return auth.Scope{}, false
		}
	}
	return auth.Scope{Action: action, VirtualHost: patterns[0], Name: patterns[1], Key: patterns[2]}, true
}

// maxPatternBytes bounds a pattern with the values of its claims. No name or routing key is longer.
const maxPatternBytes = 1024

// parsePattern reads a pattern. The values of claims are plain text: an asterisk in them is no wildcard. A subscription's
// wildcards are compared with the pattern of a key as text, so a value there must not have any.
func parsePattern(text string, claims claimSet, isKey bool) (pattern auth.Pattern, ok bool) {
	size := 0
	for part := range strings.SplitSeq(text, "*") {
		var literal strings.Builder
		for part != "" {
			before, name, after := cutPlaceholder(part)
			decoded, err := url.QueryUnescape(before)
			value, known := claims[name].(string)
			if name == "vhost" {
				value, known = "{vhost}", true
			}
			if isKey && strings.ContainsAny(value, "*+#") {
				known = false
			}
			if size += len(decoded) + len(value); err != nil || name != "" && (!known || value == "") || size > maxPatternBytes {
				return nil, false
			}
			if literal.WriteString(decoded); name != "" {
				literal.WriteString(value)
			}
			part = after
		}
		pattern = append(pattern, literal.String())
	}
	return pattern, true
}

// cutPlaceholder cuts a text around its first {NAME}. Without one, all of the text is before.
func cutPlaceholder(text string) (before, name, after string) {
	before, rest, _ := strings.Cut(text, "{")
	if name, after, closed := strings.Cut(rest, "}"); closed && name != "" {
		return before, name, after
	}
	return text, "", ""
}
