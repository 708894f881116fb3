package object

import (
	"fmt"
	"maps"
	"slices"
)

// HiddenSecret stands for a secret of a link or a rule wherever that is shown. In a request it keeps the stored secret.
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
	s.Source.hideSecrets()
	s.Target.hideSecrets()
	s.StandbyFor.hideSecrets()
}

func (e *LinkEnd) hideSecrets() {
	e.replaceSecrets(func(string, string) string { return HiddenSecret })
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
func (e *LinkEnd) restoreSecrets(before *LinkEnd, sameUser bool) (err error) {
	secrets := before.Secrets()
	same := sameUser && slices.Equal(e.URLs, before.URLs) &&
		e.TLS.CA == before.TLS.CA && e.TLS.ServerName == before.TLS.ServerName && e.TLS.Insecure == before.TLS.Insecure
	e.replaceSecrets(func(field, value string) string {
		secret, known := secrets[field]
		switch {
		case value != HiddenSecret:
			return value
		case !known:
			err = fmt.Errorf("%s is %s, which keeps a stored secret, and there is none: write the secret", field, HiddenSecret)
		case !same:
			err = fmt.Errorf("%s: write the secret again, because the user, the urls or the trusted certificates change", field)
		}
		return secret
	})
	return err
}
