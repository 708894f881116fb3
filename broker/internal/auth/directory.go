package auth

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
)

// A directory asks a Directory about logins, and delays the clients that guess.
type directory struct {
	lookups
	source *LoginSource
	server Directory
}

// lookUp returns the answer for an attempt, from the cache or from the server.
func (d *directory) lookUp(ctx context.Context, t *attempt) answer {
	a, question := t.authority, d.server.Question(t.Credentials)
	if question == nil || d.keepsInternal(a, t.User) {
		return answer{err: ErrNextSource}
	}
	if d.requires("%u") {
		question = append(question, t.User)
	}
	if d.requires("%c") {
		question = append(question, t.ClientID)
	}
	key, limit := a.secret.Load().sign(question), a.config().Limits.AuthFailuresPerMin
	if found, ok := d.cached(key); ok && found.err == nil && t.Notes == nil && !a.throttle.suspects(t.Credentials, limit, time.Now()) {
		return found
	}
	if !t.waited {
		late, err := a.throttle.await(ctx, t.Credentials, limit)
		if t.waited, t.late = true, late; err != nil {
			return answer{err: err}
		}
	}
	var found answer
	asker, ask := Source{Address: HostOf(t.Peer)}, func() answer {
		d.source.counts.Lookups.Add(1)
		return d.source.ask(ctx, a, t.Credentials)
	}
	if t.Notes == nil {
		found = d.askOnce(ctx, asker, key, ask)
	} else if found = d.askAgain(ctx, asker, key, ask); found.err != nil { // the cache has no attributes to note
		if cached, ok := d.cached(key); ok && cached.err == nil { // a client would get that answer
			t.Notes.add("source '%s' admits the user only by a cached answer; now it says: %s", d.source.Name(), Reason(found.err))
			found = cached
		}
	}
	if t.guessed = t.guessed || !isFailure(found.err); found.err == nil && t.late {
		a.throttle.succeeded(t.Credentials, time.Now())
	}
	return found
}

// requires reports whether a pattern of require has a placeholder, on whose value the answers then depend.
func (d *directory) requires(placeholder string) bool {
	for _, pattern := range d.source.config.Require {
		if strings.Contains(pattern, placeholder) {
			return true
		}
	}
	return false
}

// keepsInternal reports whether the password for a name must not leave the broker; see chain.go.
func (d *directory) keepsInternal(a *Authority, name string) bool {
	u, _ := a.find(name)
	return u != nil && (!d.source.config.InternalUsers || u.hash != "" && slices.Contains(u.tags, catalog.TagAdministrator))
}
