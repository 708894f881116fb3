package everything

import (
	"fmt"
	"slices"
	"sync"
)

// An account knows the messages of a flow by their bodies. No body is sent twice, so a message without a confirmation may or may
// not arrive. It is safe for concurrent use.
type account struct {
	prefix string

	mu      sync.Mutex
	entries map[string]*entry // guarded by mu
}

type entry struct {
	confirmed bool
	received  bool
	givenUp   bool // the flow has asked for a fate that deletes it
}

// issue returns the body of a new message.
func (a *account) issue() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	body := fmt.Sprintf("%s#%04d", a.prefix, len(a.entries))
	a.entries[body] = new(entry)
	return body
}

// update changes the entry of a message, and reports whether the flow has sent it.
func (a *account) update(body string, change func(*entry)) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	e := a.entries[body]
	if e != nil {
		change(e)
	}
	return e != nil
}

// where returns the bodies of the messages that meet a condition, in the order of their sending.
func (a *account) where(condition func(*entry) bool) (bodies []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for body, e := range a.entries {
		if condition(e) {
			bodies = append(bodies, body)
		}
	}
	slices.Sort(bodies)
	return bodies
}

func (a *account) count(condition func(*entry) bool) int { return len(a.where(condition)) }

func isSent(*entry) bool        { return true }
func isConfirmed(e *entry) bool { return e.confirmed }
func isReceived(e *entry) bool  { return e.received }
func isGivenUp(e *entry) bool   { return e.givenUp }
func isOwed(e *entry) bool      { return e.confirmed && !e.received && !e.givenUp }

// missing returns an error that names the confirmed messages which are neither received, nor given up, nor among some that wait.
func (a *account) missing(waiting ...string) error {
	lost := slices.DeleteFunc(a.where(isOwed), func(body string) bool { return slices.Contains(waiting, body) })
	if len(lost) > 0 {
		return fmt.Errorf("%d confirmed messages are missing: %v", len(lost), lost)
	}
	return nil
}

func (a *account) String() string {
	return fmt.Sprintf("%d sent, %d confirmed, %d received, %d given up", a.count(isSent), a.count(isConfirmed), a.count(isReceived), a.count(isGivenUp))
}
