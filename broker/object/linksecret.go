package object

import (
	"fmt"
	"maps"
	"slices"
)

// HiddenSecret stands for a secret of a link wherever the link is shown. In a request it keeps the stored secret.
const HiddenSecret = "********"

// replaceSecrets replaces each secret that is set by the result of a function. It does not change the map that the end had.
func (e *LinkEnd) replaceSecrets(replace func(field, value string) string) {
	for field, secret := range map[string]*string{"password": &e.Password, "tls.key": &e.TLS.Key, "http.signingKey": &e.HTTP.SigningKey} {
		if *secret != "" {
			*secret = replace(field, *secret)
		}
	}
	e.HTTP.Secrets = maps.Clone(e.HTTP.Secrets)
	for name, secret := range e.HTTP.Secrets {
		e.HTTP.Secrets[name] = replace("http.secrets."+name, secret)
	}
}

// Secrets returns the secrets that are set, by the names of their fields.
func (e LinkEnd) Secrets() map[string]string {
	all := make(map[string]string)
	e.replaceSecrets(func(field, value string) string {
		all[field] = value
		return value
	})
	return all
}

// HideSecrets replaces the link's secrets by HiddenSecret.
func (s *LinkSpec) HideSecrets() {
	hide := func(string, string) string { return HiddenSecret }
	s.Source.replaceSecrets(hide)
	s.Target.replaceSecrets(hide)
}

// RestoreSecrets replaces each HiddenSecret by the secret of the stored link. That needs the same user, URLs and trust: whoever may
// change a link could otherwise have its secrets sent to a server of their own.
func (s *LinkSpec) RestoreSecrets(stored LinkSpec) error {
	restore := func(side string, e *LinkEnd, before LinkEnd) (err error) {
		secrets := before.Secrets()
		same := s.User == stored.User && slices.Equal(e.URLs, before.URLs) &&
			e.TLS.CA == before.TLS.CA && e.TLS.ServerName == before.TLS.ServerName && e.TLS.Insecure == before.TLS.Insecure
		e.replaceSecrets(func(field, value string) string {
			secret, known := secrets[field]
			switch {
			case value != HiddenSecret:
				return value
			case !known:
				err = fmt.Errorf("%s.%s is %s, which keeps a stored secret, and there is none: write the secret", side, field, HiddenSecret)
			case !same:
				err = fmt.Errorf("%s.%s: write the secret again, because the user, the urls or the trusted certificates change", side, field)
			}
			return secret
		})
		return err
	}
	if err := restore("source", &s.Source, stored.Source); err != nil {
		return err
	}
	return restore("target", &s.Target, stored.Target)
}
