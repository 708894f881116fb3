package audit

import (
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
)

// Policymakers and the users of dynamic security can make any number of changes. Their records must not displace the records of
// administrators or of each other, so the records beyond an allowance have memory and files of their own.

const (
	// overflowName is the name of those files, without their suffix.
	overflowName = config.AuditChanges + "-overflow"
	// allowanceInterval is the time for which an allowance lasts.
	allowanceInterval = 24 * time.Hour
	// All users together may fill an allowanceFraction of a file, and one user a userFraction of that.
	allowanceFraction = 8
	userFraction      = 4
)

// An allowance counts the bytes that users who are no administrators have added to the changes in the current interval.
type allowance struct {
	maxBytes int // immutable

	mu     sync.Mutex // guards the fields below
	began  time.Time
	all    int
	byUser map[string]int
}

// take reports whether a user's record is within the allowance, and counts it if so.
func (a *allowance) take(user string, bytes int) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if time.Since(a.began) >= allowanceInterval {
		a.began, a.all, a.byUser = time.Now(), 0, make(map[string]int)
	}
	if a.all >= a.maxBytes || a.byUser[user] >= a.maxBytes/userFraction {
		return false
	}
	a.all += bytes
	a.byUser[user] += bytes
	return true
}

// addDelegated records a change of a Delegated actor.
func (l *Log) addDelegated(by Actor, event string, details ...any) {
	s := l.stream(config.AuditChanges)
	if s == nil {
		return
	}
	line := s.encode(by, event, details...)
	if !l.delegated.take(by.User, len(line)) {
		s = l.stream(overflowName)
	}
	if !s.offer(line) {
		s.lose()
	}
}
