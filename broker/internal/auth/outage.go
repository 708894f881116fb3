package auth

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/turnstone-mq/turnstone/internal/crash"
)

// While an Authorizer is down, a peer keeps the rights that it has used: an outdated yes takes the place of a failure.
//
//   - The yes must have been valid during the peer's login. So an outage brings back no right of an earlier login.
//   - It is kept for the outage time, from the first failure of its question.
//   - Any answer to the question ends that, and so does ErrForbidden.
//   - Only the first failure delays the peer. Then the server is asked in the background, until it answers any question.

// ErrForbidden marks a failure by which a server may mean no, such as the HTTP status 403. No earlier yes takes its place.
var ErrForbidden = errors.New("access is forbidden")

// An outage has the rights that are in use without their server.
type outage struct {
	// kept has the answers that have left the cache because their questions fail.
	kept       map[Proof]keptRight
	sweptAt    time.Time
	answeredAt time.Time
	failedAt   time.Time
	isProbing  bool
}

// A keptRight is an outdated yes.
type keptRight struct {
	outdated                  time.Time
	firstFailure, lastFailure time.Time
}

// downTimeout is how long after its last failure a server counts as down.
const downTimeout = 2 * maxPause

// noteAnswerLocked forgets the earlier yes to a question, unless the server has failed.
func (l *lookups) noteAnswerLocked(key Proof, err error, now time.Time) {
	if l.outageTime == 0 || isFailure(err) && !errors.Is(err, ErrForbidden) {
		return
	}
	l.outage.answeredAt = now
	l.admitted.remove(key)
	delete(l.outage.kept, key)
}

// keep returns the yes that takes the place of a failure, for a login that has begun at some time.
func (l *lookups) keep(key Proof, failure error, login time.Time) (answer, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.outageTime == 0 || errors.Is(failure, ErrBusy) && l.silences == 0 { // the peer's own questions may be in the way
		return answer{}, false
	}
	o, now := &l.outage, time.Now()
	right, ok := o.kept[key]
	if !ok {
		yes, _ := l.admitted.get(key, now)
		if !yes.outdated.After(login) || !l.makeRoomLocked(now) {
			return answer{}, false
		}
		l.admitted.remove(key)
		right = keptRight{outdated: yes.outdated, firstFailure: now}
	}
	right.lastFailure, o.failedAt = now, now
	o.kept[key] = right
	return l.answerOf(right, login, now)
}

// makeRoomLocked drops the expired rights now and then, and reports whether another right can be kept.
func (l *lookups) makeRoomLocked(now time.Time) bool {
	o := &l.outage
	if o.kept == nil {
		o.kept = make(map[Proof]keptRight)
	}
	if now.Sub(o.sweptAt) >= time.Minute {
		maps.DeleteFunc(o.kept, func(_ Proof, right keptRight) bool { return now.Sub(right.firstFailure) >= l.outageTime })
		o.sweptAt = now
	}
	return len(o.kept) < maxAdmittedBytes/answerBytes
}

func (l *lookups) answerOf(right keptRight, login, now time.Time) (answer, bool) {
	return answer{outdated: now.Add(failureTime)}, right.outdated.After(login) && now.Sub(right.firstFailure) < l.outageTime
}

// keepWhileDown returns a kept yes without a wait if the server has answered nothing since the question has failed. It then calls lookUp
// in the background, for one question at a time.
func (l *lookups) keepWhileDown(key Proof, login time.Time, lookUp func(context.Context) answer) (answer, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	o, now := &l.outage, time.Now()
	right := o.kept[key]
	yes, ok := l.answerOf(right, login, now)
	if !ok || !o.answeredAt.Before(right.lastFailure) || now.Sub(o.failedAt) > downTimeout {
		return answer{}, false
	}
	if !o.isProbing {
		o.isProbing = true
		crash.Go(func() { l.probe(lookUp) }) // ends within two timeouts of the source
	}
	return yes, true
}

func (l *lookups) probe(lookUp func(context.Context) answer) {
	found := lookUp(context.Background())
	l.mu.Lock()
	defer l.mu.Unlock()
	l.outage.isProbing = false
	if isFailure(found.err) {
		l.outage.failedAt = time.Now()
	}
}
