package auth

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
)

// A directory stands between the clients and a Directory's server. Equal questions wait at one gate, so that the first is asked and the
// others find its answer in the cache. Different questions take turns by their addresses.
type directory struct {
	source *LoginSource
	server Directory

	questions gates[Proof]
	addresses gates[Source]
	slots     gates[struct{}]

	mu sync.Mutex
	// A stranger can cause any number of refusals, which must not displace the users.
	admitted, others answerCache // guarded by mu
	drops            int         // guarded by mu; calls of forget
	silences         int         // guarded by mu; lookups in a row that have ended with ErrNoAnswer
	pausedUntil      time.Time   // guarded by mu
	silence          error       // guarded by mu; the last of those errors
}

// MaxLookups is how many questions a Directory gets at a time.
const MaxLookups = 16

const (
	// A refusal is used for a short time, so that a new user or a new password soon works.
	maxRefusalTime = 5 * time.Second
	failureTime    = time.Second

	// After toleratedSilences lookups without an answer, the server is left alone for minPause, and twice as long after each
	// further lookup without an answer.
	toleratedSilences = 3
	minPause          = time.Second
	maxPause          = 8 * time.Second
)

// lookUp returns the answer for an attempt, from the cache or from the server.
func (d *directory) lookUp(ctx context.Context, t *attempt) answer {
	a, question := t.authority, d.server.Question(t.Credentials)
	if question == nil || d.keepsInternal(a, t.User) {
		return answer{err: ErrNextSource}
	}
	for _, pattern := range d.source.config.Require {
		if strings.Contains(pattern, "%c") {
			question = append(question, t.ClientID)
			break
		}
	}
	key, limit := a.secret.Load().sign(question), a.config().Limits.AuthFailuresPerMin
	if found, ok := d.cached(key); ok && found.err == nil && !a.throttle.suspects(t.Credentials, limit, time.Now()) {
		return found
	}
	if !t.waited {
		late, err := a.throttle.await(ctx, t.Credentials, limit)
		if t.waited, t.late = true, late; err != nil {
			return answer{err: err}
		}
	}
	found := d.askOnce(ctx, t, key)
	if t.guessed = t.guessed || !isFailure(found.err); found.err == nil && t.late {
		a.throttle.succeeded(t.Credentials, time.Now())
	}
	return found
}

// keepsInternal reports whether the password for a name must not leave the broker; see chain.go.
func (d *directory) keepsInternal(a *Authority, name string) bool {
	u, _ := a.find(name)
	return u != nil && (!d.source.config.InternalUsers || u.hash != "" && slices.Contains(u.tags, catalog.TagAdministrator))
}

// sign returns a key for a question, from which its password cannot be guessed.
func (s *Secret) sign(question []string) Proof {
	m := hmac.New(sha256.New, s.Key[:])
	for _, part := range question {
		fmt.Fprintf(m, "question %d:%s", len(part), part)
	}
	return Proof(m.Sum(nil))
}

// askOnce asks the server, unless an attempt with the same question has done so.
func (d *directory) askOnce(ctx context.Context, t *attempt, key Proof) answer {
	if !d.questions.enter(ctx, key, 1, nil) {
		return answer{err: errBusy(ctx)}
	}
	defer d.questions.leave(key)
	if found, ok := d.cached(key); ok {
		return found
	}
	address, all := Source{Address: peerOf(t.Peer)}, struct{}{}
	if !d.addresses.enter(ctx, address, MaxLookups, nil) {
		return answer{err: errBusy(ctx)}
	}
	defer d.addresses.leave(address)
	if !d.slots.enter(ctx, all, MaxLookups, nil) {
		return answer{err: errBusy(ctx)}
	}
	defer d.slots.leave(all)

	drops, err := d.begin()
	if err != nil {
		return answer{err: err}
	}
	d.source.counts.Lookups.Add(1)
	found := d.source.ask(ctx, t.authority, t.Credentials)
	if !errors.Is(found.err, ErrBusy) {
		d.remember(key, found, drops)
	}
	return found
}

func (d *directory) cached(key Proof) (answer, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now()
	if found, ok := d.admitted.get(key, now); ok {
		return found, true
	}
	return d.others.get(key, now)
}

// begin returns how often the cache was dropped, or an error while the server is left alone.
func (d *directory) begin() (drops int, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if time.Now().Before(d.pausedUntil) {
		return 0, fmt.Errorf("not asked after %d failures in a row: %w", d.silences, d.silence)
	}
	return d.drops, nil
}

// remember caches an answer, unless the cache was dropped since its lookup began.
func (d *directory) remember(key Proof, found answer, drops int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now, keep := time.Now(), d.source.config.CacheTime()
	if !errors.Is(found.err, ErrNoAnswer) {
		d.silences, d.pausedUntil = 0, time.Time{}
	} else if !now.Before(d.pausedUntil) { // lookups that were waiting when the pause began do not lengthen it
		if d.silences, d.silence = d.silences+1, found.err; d.silences >= toleratedSilences {
			d.pausedUntil = now.Add(min(minPause<<min(d.silences-toleratedSilences, 8), maxPause))
		}
	}
	switch {
	case drops != d.drops:
	case found.err == nil:
		if !found.expires.IsZero() {
			keep = min(keep, found.expires.Sub(now))
		}
		d.admitted.put(key, found, now, keep, maxAdmittedBytes)
	case isFailure(found.err):
		d.others.put(key, found, now, failureTime, maxOtherBytes)
	default:
		d.others.put(key, found, now, min(keep, maxRefusalTime), maxOtherBytes)
	}
}

func (d *directory) forget() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.admitted, d.others, d.pausedUntil = answerCache{}, answerCache{}, time.Time{}
	d.drops++
}

// The memory of a directory's cache.
const (
	maxAdmittedBytes = 32 << 20
	maxOtherBytes    = 2 << 20
	answerBytes      = 200 // without its texts
)

// An answerCache has two generations. When the newer is full, or all answers in the older are outdated, the older goes, so no
// operation reads all answers. The zero value is empty.
type answerCache struct{ newer, older generation }

type generation struct {
	answers map[Proof]cachedAnswer
	bytes   int
	until   time.Time // of the answer that lasts longest
}

type cachedAnswer struct {
	answer
	until time.Time
}

func (c *answerCache) get(key Proof, now time.Time) (answer, bool) {
	found, ok := c.newer.answers[key]
	if !ok {
		found = c.older.answers[key]
	}
	return found.answer, now.Before(found.until)
}

func (c *answerCache) put(key Proof, found answer, now time.Time, keep time.Duration, maxBytes int) {
	size := answerBytes + len(found.user) + found.rights.memory()
	if found.err != nil {
		size += len(Reason(found.err))
	}
	if c.newer.answers == nil || c.newer.bytes+size > maxBytes/2 || !now.Before(c.older.until) {
		c.older, c.newer = c.newer, generation{answers: make(map[Proof]cachedAnswer)}
	}
	until := now.Add(keep)
	c.newer.answers[key], c.newer.bytes = cachedAnswer{found, until}, c.newer.bytes+size
	if until.After(c.newer.until) {
		c.newer.until = until
	}
}
