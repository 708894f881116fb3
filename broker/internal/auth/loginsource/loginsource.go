// Package loginsource keeps the authority's chain of login sources in step with auth.sources and with the files that it names. Package
// server calls it at the start, and whenever it looks for changed files.
package loginsource

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/ldap"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/token"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/webservice"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/roots"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// A Chain has the login sources of one authority. One goroutine uses it at a time.
type Chain struct {
	authority *auth.Authority
	logger    *slog.Logger
	byName    map[string]*entry
}

// An entry is a source, with what it was made from.
type entry struct {
	settings, files digest
	authenticator   auth.Authenticator
	source          *auth.LoginSource
}

type digest [sha256.Size]byte

// New returns a chain without sources. The caller must close it.
func New(authority *auth.Authority, logger *slog.Logger) *Chain {
	return &Chain{authority: authority, logger: logger}
}

// Update brings valid sources into force, and returns how many of them have changed and cannot be used. It replaces only the sources whose
// settings or files have changed, so the others keep their caches and connections.
//
// A source whose new files cannot be used goes on with the former ones. A source whose new settings cannot be used admits no client until
// it is mended, and does not keep the other sources or the broker from working.
func (c *Chain) Update(sources []config.LoginSource) (failures int) {
	before := c.byName
	c.byName = make(map[string]*entry, len(sources))
	var chain []*auth.LoginSource
	for _, settings := range sources {
		e, err := c.update(before[settings.Name], settings)
		if err != nil {
			failures++
		}
		c.byName[settings.Name], chain = e, append(chain, e.source)
	}
	c.authority.SetLoginSources(chain)
	for name, old := range before {
		if c.byName[name] != old {
			old.close()
		}
	}
	return failures
}

// Close closes the connections of all sources. The chain stays in force, so that it goes on restricting the internal users.
func (c *Chain) Close() {
	for _, e := range c.byName {
		e.close()
	}
}

func (e *entry) close() {
	if closer, ok := e.authenticator.(io.Closer); ok {
		closer.Close()
	}
}

// update returns the entry for some settings, which is the old one if nothing has changed. The old entry may be nil.
func (c *Chain) update(old *entry, settings config.LoginSource) (*entry, error) {
	files, err := readFiles(settings.Files())
	e := &entry{settings: digestOf(settings), files: digestOf([]any{files, fmt.Sprint(err)})}
	sameSettings := old != nil && old.settings == e.settings
	if sameSettings && old.files == e.files {
		return old, nil
	}
	if err == nil {
		e.authenticator, err = c.newAuthenticator(settings, files)
	}
	switch {
	case err == nil:
		c.logger.Info("login source is in force", "source", settings.Name)
	case sameSettings && !isUnusable(old.authenticator):
		c.logger.Error("new files of a login source cannot be used; the former ones stay in force", "source", settings.Name, "error", err)
		old.files = e.files
		return old, err
	default:
		c.logger.Error("login source cannot be used, and admits no client", "source", settings.Name, "error", err)
		e.authenticator = &unusable{err}
	}
	counts := new(auth.SourceCounts)
	if old != nil {
		counts = old.source.Counts()
	}
	e.source = auth.NewLoginSource(settings, e.authenticator, counts)
	return e, err
}

func digestOf(value any) digest {
	encoded, err := json.Marshal(value)
	if err != nil {
		panic(fmt.Sprintf("encode %T: %v", value, err))
	}
	return sha256.Sum256(encoded)
}

func readFiles(names []string) (map[string][]byte, error) {
	files := make(map[string][]byte, len(names))
	for _, name := range names {
		var err error
		if files[name], err = os.ReadFile(name); err != nil {
			return nil, err
		}
	}
	return files, nil
}

// newAuthenticator returns the authenticator of a source; nil for the kinds that package auth handles by itself.
func (c *Chain) newAuthenticator(s config.LoginSource, files map[string][]byte) (auth.Authenticator, error) {
	if s.AsksServer() && s.ClientTLS().CAFile == "" {
		roots.AddFallback()
	}
	secure, err := clientTLS(s.ClientTLS(), files)
	switch {
	case err != nil:
		return nil, err
	case s.Token != nil:
		return token.New(s, files, secure, c.authority.Processors())
	case s.LDAP != nil:
		return ldap.New(s, files, secure)
	case s.HTTP != nil:
		return webservice.New(s, files, secure, c.logger.With("source", s.Name))
	case s.Certificate != nil:
		return auth.Certificates(*s.Certificate), nil
	}
	return nil, nil
}

func clientTLS(c config.ClientTLS, files map[string][]byte) (*tls.Config, error) {
	texts := make(map[string][]byte)
	for _, name := range []string{c.CAFile, c.CertFile, c.KeyFile} {
		var err error
		if texts[name], err = textfile.Decode(files[name]); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	secure := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: c.ServerName}
	if c.CAFile != "" {
		if secure.RootCAs = x509.NewCertPool(); !secure.RootCAs.AppendCertsFromPEM(texts[c.CAFile]) {
			return nil, errors.New(c.CAFile + ": it has no certificate in PEM form")
		}
	}
	if c.CertFile != "" {
		pair, err := tls.X509KeyPair(texts[c.CertFile], texts[c.KeyFile])
		if err != nil {
			return nil, fmt.Errorf("%s and %s: %w", c.CertFile, c.KeyFile, err)
		}
		secure.Certificates = []tls.Certificate{pair}
	}
	return secure, nil
}

// unusable is the authenticator of a source that could not be made. It fails, so that its users are told to try again, and are never taken
// for anonymous clients.
type unusable struct{ err error }

func (u *unusable) Authenticate(_ context.Context, c auth.Credentials) (auth.Claims, error) {
	if c.Password == "" {
		return auth.Claims{}, auth.ErrNextSource
	}
	return auth.Claims{}, u.err
}

func isUnusable(a auth.Authenticator) bool {
	_, is := a.(*unusable)
	return is
}
