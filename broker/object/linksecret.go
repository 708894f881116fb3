package object

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// HiddenSecret stands for a secret of a link or a rule wherever that is shown. In a request it keeps the stored secret.
const HiddenSecret = "********"

// hiddenPath stands for the path and the query of a URL.
const hiddenPath = "/" + HiddenSecret

// IsHidden reports whether the value of a field stands for a secret.
func IsHidden(value string) bool {
	return value == HiddenSecret || strings.HasSuffix(value, hiddenPath) && HideURL(value) == value
}

// HideURL returns a URL of a link as it is shown. A web service or a WebSocket may have a token in its path or its query.
func HideURL(text string) string {
	scheme, rest, _ := strings.Cut(text, "://")
	at := strings.IndexAny(rest, "/?#")
	if at < 0 || rest[at:] == "/" || !slices.Contains([]string{"http", "https", "ws", "wss"}, strings.ToLower(scheme)) {
		return text
	}
	return scheme + "://" + rest[:at] + hiddenPath
}

// onlyPlaceholders matches the value of a header that has no text in which a token could be.
var onlyPlaceholders = regexp.MustCompile(`^(Bearer |Basic )?(\$\{[\w.-]+\})*$`)

// replaceSecrets replaces each secret that is set by the result of a function, which also gets the form in which the secret is shown. It
// does not change what the end shares with others.
func (e *LinkEnd) replaceSecrets(replace func(field, value, shown string) string) {
	e.URLs = slices.Clone(e.URLs)
	for i, text := range e.URLs {
		if shown := HideURL(text); strings.HasSuffix(shown, hiddenPath) {
			e.URLs[i] = replace(fmt.Sprintf("urls[%d]", i), text, shown)
		}
	}
	isToken := e.Password == "" && (e.Speaks() == LinkHTTP || e.Speaks().IsMQTT()) // such services take a token as the user
	if e.Username == HiddenSecret || e.Username != "" && isToken {
		e.Username = replace("username", e.Username, HiddenSecret)
	}
	for field, secret := range map[string]*string{"password": &e.Password, "tls.key": &e.TLS.Key, "http.signingKey": &e.HTTP.SigningKey} {
		if *secret != "" {
			*secret = replace(field, *secret, HiddenSecret)
		}
	}
	if e.TLS.Certificate == HiddenSecret || hasPrivateKey(e.TLS.Certificate) { // one file often has both
		e.TLS.Certificate = replace("tls.certificate", e.TLS.Certificate, HiddenSecret)
	}
	e.HTTP.Secrets = maps.Clone(e.HTTP.Secrets)
	for name, secret := range e.HTTP.Secrets {
		e.HTTP.Secrets[name] = replace("http.secrets."+name, secret, HiddenSecret)
	}
	e.HTTP.Headers = maps.Clone(e.HTTP.Headers)
	for name, value := range e.HTTP.Headers {
		decidesSyntax := strings.EqualFold(name, "Content-Type") && value != HiddenSecret
		if !decidesSyntax && !onlyPlaceholders.MatchString(value) {
			e.HTTP.Headers[name] = replace("http.headers."+strings.ToLower(name), value, HiddenSecret)
		}
	}
}

func hasPrivateKey(pem string) bool { return strings.Contains(pem, "PRIVATE KEY-----") }

// Secrets returns the secrets that are set, by the names of their fields.
func (e LinkEnd) Secrets() map[string]string {
	all := make(map[string]string)
	e.replaceSecrets(func(field, value, _ string) string {
		all[field] = value
		return value
	})
	return all
}

// HideSecrets replaces the link's secrets by HiddenSecret, and removes their sealed form.
func (s *LinkSpec) HideSecrets() {
	s.Source.hideSecrets()
	s.Target.hideSecrets()
	s.StandbyFor.hideSecrets()
	s.Sealed = ""
}

func (e *LinkEnd) hideSecrets() {
	e.replaceSecrets(func(_, _, shown string) string { return shown })
}

// RestoreSecrets replaces each HiddenSecret by the secret of the stored link. That needs the same user, URLs and trust: whoever may
// change a link could otherwise have its secrets sent to a server of their own.
func (s *LinkSpec) RestoreSecrets(stored LinkSpec) error {
	if err := s.Source.restoreSecrets(&stored.Source, s.User == stored.User); err != nil {
		return fmt.Errorf("source.%w", err)
	}
	if err := s.Target.restoreSecrets(&stored.Target, s.User == stored.User); err != nil {
		return fmt.Errorf("target.%w", err)
	}
	if err := s.StandbyFor.restoreSecrets(&stored.StandbyFor, s.User == stored.User); err != nil {
		return fmt.Errorf("standbyFor.%w", err)
	}
	return nil
}

// restoreSecrets returns an error that begins with the name of a field.
func (e *LinkEnd) restoreSecrets(before *LinkEnd, sameUser bool) error {
	secrets := before.Secrets()
	sameURL := func(now, was string) bool { return now == was || now == HideURL(was) }
	same := sameUser && slices.EqualFunc(e.URLs, before.URLs, sameURL) &&
		e.TLS.CA == before.TLS.CA && e.TLS.ServerName == before.TLS.ServerName && e.TLS.Insecure == before.TLS.Insecure
	refusals := make(map[string]error)
	e.replaceSecrets(func(field, value, shown string) string {
		secret, known := secrets[field]
		switch {
		case value != shown && strings.HasPrefix(field, "urls") && strings.Contains(value, hiddenPath):
			refusals[field] = fmt.Errorf("%s: %s stands for the whole path and query: write the whole URL to change them", field, HiddenSecret)
		case value != shown:
			return value
		case !known:
			refusals[field] = fmt.Errorf("%s is %s, which keeps a stored secret, and there is none: write the secret", field, value)
		case !same:
			refusals[field] = fmt.Errorf("%s: write the secret again, because the user, the urls or the trusted certificates change", field)
		}
		return secret
	})
	if len(refusals) == 0 {
		return nil
	}
	return refusals[slices.Min(slices.Collect(maps.Keys(refusals)))]
}
