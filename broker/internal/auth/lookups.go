package auth

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"sync"
	"time"
)

// lookups stand between the clients and a server. Equal questions wait at one gate, so that the first is asked and the
// others find its answer in the cache. Different questions take turns by their askers.
type lookups struct {
	cacheTime  time.Duration
	outageTime time.Duration // see outage.go; zero for logins

	questions gates[Proof]
	turns     turns

	mu sync.Mutex
	// A stranger can cause any number of refusals, which must not displace the users.
	admitted, others answerCache // guarded by mu
	drops            int         // guarded by mu; calls of forget
	silences         int         // guarded by mu; lookups in a row that have ended with ErrNoAnswer
	pausedUntil      time.Time   // guarded by mu
	silence          error       // guarded by mu; the last of those errors
	silenced         *Source     // guarded by mu; the asker of all those lookups, which may be their cause; nil for several
	outage           outage      // guarded by mu
}

// MaxLookups is how many questions about logins a server gets at a time, and how many about rights.
const MaxLookups = 16

const (
	// maxLookupsOfOne leaves room for others beside an asker whose questions the server does not answer.
	maxLookupsOfOne = MaxLookups * 3 / 4

	// A refusal is used for a short time, so that a new user or a new password soon works.
	maxRefusalTime = 5 * time.Second
	failureTime    = time.Second

	// After toleratedSilences lookups without an answer, the server is left alone for minPause, and twice as long after each
	// further lookup without an answer.
	toleratedSilences = 3
	minPause          = time.Second
	maxPause          = 8 * time.Second
)

// turns bound the questions that a server has at a time, and the share of each asker. The places beyond maxLookupsOfOne are only for askers
// without another question, so a few askers cannot take all places together either.
type turns struct {
	askers  gates[Source]
	first   gates[Source]   // an asker's first question at a time
	further gates[struct{}] // the other questions of all askers
	slots   gates[struct{}]
}

// enter waits for an asker's turn until ctx ends. It returns nil, or the function that ends the turn.
func (t *turns) enter(ctx context.Context, asker Source) (leave func()) {
	if !t.askers.enter(ctx, asker, maxLookupsOfOne, nil) {
		return nil
	}
	leaveRank := func() { t.first.leave(asker) }
	if !t.first.enterNow(asker) {
		if !t.further.enter(ctx, struct{}{}, maxLookupsOfOne-1, nil) {
			t.askers.leave(asker)
			return nil
		}
		leaveRank = func() { t.further.leave(struct{}{}) }
	}
	if !t.slots.enter(ctx, struct{}{}, MaxLookups, nil) {
		leaveRank()
		t.askers.leave(asker)
		return nil
	}
	return func() {
		t.slots.leave(struct{}{})
		leaveRank()
		t.askers.leave(asker)
	}
}

// sign returns a key for a question, from which its password cannot be guessed.
func (s *Secret) sign(question []string) Proof {
	m := hmac.New(sha256.New, s.Key[:])
	for _, part := range question {
		fmt.Fprintf(m, "question %d:%s", len(part), part)
	}
	return Proof(m.Sum(nil))
}

// askOnce calls ask, unless a client with the same question has done so.
func (l *lookups) askOnce(ctx context.Context, asker Source, key Proof, ask func() answer) answer {
	if ctx.Err() != nil || !l.questions.enter(ctx, key, 1, nil) {
		return answer{err: errBusy(ctx)}
	}
	defer l.questions.leave(key)
	if found, ok := l.cached(key); ok {
		return found
	}
	return l.askAgain(ctx, asker, key, ask)
}

// askAgain calls ask in the asker's turn, whatever the cache has, and caches the answer.
func (l *lookups) askAgain(ctx context.Context, asker Source, key Proof, ask func() answer) answer {
	leave := l.turns.enter(ctx, asker)
	if leave == nil {
		return answer{err: errBusy(ctx)}
	}
	defer leave()

	drops, err := l.begin(asker)
	if err != nil {
		return answer{err: err}
	}
	found := ask()
	if errors.Is(found.err, ErrBusy) {
		return found
	}
	return l.remember(asker, key, found, drops)
}

func (l *lookups) cached(key Proof) (answer, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if found, ok := l.admitted.get(key, now); ok {
		return found, true
	}
	return l.others.get(key, now)
}

// begin returns how often the cache was dropped, or an error while the server is left alone.
func (l *lookups) begin(asker Source) (drops int, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Now().Before(l.pausedUntil) && (l.silenced == nil || *l.silenced == asker) {
		return 0, fmt.Errorf("not asked after %d failures in a row: %w", l.silences, l.silence)
	}
	return l.drops, nil
}

// remember caches an answer, unless the cache was dropped since its lookup began. It sets when the answer is outdated.
func (l *lookups) remember(asker Source, key Proof, found answer, drops int) answer {
	l.mu.Lock()
	defer l.mu.Unlock()
	now, keep := time.Now(), l.cacheTime
	l.countSilenceLocked(asker, found.err, now)
	l.noteAnswerLocked(key, found.err, now)
	switch {
	case drops != l.drops:
	case found.err == nil:
		if !found.expires.IsZero() {
			keep = min(keep, found.expires.Sub(now))
		}
		found.outdated = now.Add(keep)
		l.admitted.put(key, found, now.Add(-l.outageTime), maxAdmittedBytes)
	case isFailure(found.err):
		found.outdated = now.Add(failureTime)
		l.others.put(key, found, now, maxOtherBytes)
	default:
		found.outdated = now.Add(min(keep, maxRefusalTime))
		l.others.put(key, found, now, maxOtherBytes)
	}
	return found
}

// countSilenceLocked begins, lengthens or ends the pause after a lookup.
func (l *lookups) countSilenceLocked(asker Source, err error, now time.Time) {
	switch {
	case !errors.Is(err, ErrNoAnswer):
		l.silences, l.pausedUntil = 0, time.Time{}
		return
	case l.silences == 0:
		l.silenced = new(asker)
	case l.silenced != nil && *l.silenced != asker:
		l.silenced = nil
	}
	if now.Before(l.pausedUntil) { // lookups that were waiting when the pause began do not lengthen it
		return
	}
	if l.silences, l.silence = l.silences+1, err; l.silences >= toleratedSilences {
		l.pausedUntil = now.Add(min(minPause<<min(l.silences-toleratedSilences, 8), maxPause))
	}
}

func (l *lookups) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.admitted, l.others, l.pausedUntil = answerCache{}, answerCache{}, time.Time{}
	l.outage.kept = nil
	l.drops++
}

// The memory of a cache.
const (
	maxAdmittedBytes = 32 << 20
	maxOtherBytes    = 2 << 20
	answerBytes      = 200 // without its texts
)

// An answerCache has two generations. When the newer is full, or all answers in the older are outdated, the older goes, so no
// operation reads all answers. The zero value is empty.
type answerCache struct{ newer, older generation }

type generation struct {
	answers map[Proof]answer
	bytes   int
	until   time.Time // of the answer that lasts longest
}

func (c *answerCache) get(key Proof, now time.Time) (answer, bool) {
	found, ok := c.newer.answers[key]
	if !ok {
		found = c.older.answers[key]
	}
	return found, now.Before(found.outdated)
}

func (c *answerCache) remove(key Proof) {
	c.newer.remove(key)
	c.older.remove(key)
}

func (g *generation) remove(key Proof) {
	if found, ok := g.answers[key]; ok {
		g.bytes -= found.size()
		delete(g.answers, key)
	}
}

func (a *answer) size() int {
	size := answerBytes + len(a.user) + len(a.memo) + a.rights.memory()
	if a.err != nil {
		size += len(Reason(a.err))
	}
	return size
}

// put adds an answer. It may drop the answers that were outdated at the horizon.
func (c *answerCache) put(key Proof, found answer, horizon time.Time, maxBytes int) {
	c.remove(key)
	size := found.size()
	if c.newer.answers == nil || c.newer.bytes+size > maxBytes/2 || !horizon.Before(c.older.until) {
		c.older, c.newer = c.newer, generation{answers: make(map[Proof]answer)}
	}
	c.newer.answers[key], c.newer.bytes = found, c.newer.bytes+size
	if found.outdated.After(c.newer.until) {
		c.newer.until = found.outdated
	}
}
