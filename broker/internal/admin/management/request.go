package management

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

const (
	// requestBytes is the memory of a request without a body: its goroutine, its header and the buffers of its response.
	requestBytes = 64 << 10
	// The requests of one user may always hold this much, so that the broker can be examined and relieved while its budget is
	// exhausted. Users with the tag Monitoring need more, since they list everything.
	allowance           = 1 << 20
	monitoringAllowance = 32 << 20
	// maxLists is how many lists one user reads at a time. The size of a list is known only when its rows were gathered, so this
	// bounds the memory that is not counted yet.
	maxLists = 4
)

// A share is what the requests of one user have in common.
type share struct {
	requests int           // guarded by shares.mu
	held     atomic.Int64  // bytes
	lists    chan struct{} // a slot for each list that is being read
}

// shares has the shares of the users with requests.
type shares struct {
	mu     sync.Mutex
	byUser map[string]*share // guarded by mu
}

func (s *shares) join(user string) *share {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byUser[user] == nil {
		s.byUser[user] = &share{lists: make(chan struct{}, maxLists)}
	}
	s.byUser[user].requests++
	return s.byUser[user]
}

func (s *shares) leave(user string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byUser[user].requests--; s.byUser[user].requests == 0 {
		delete(s.byUser, user)
	}
}

// A request counts the memory of one HTTP request. A nil request counts nothing.
type request struct {
	share     *share
	budget    *budget.Budget
	allowance int64

	mu      sync.Mutex      // a live view counts on the goroutine of a queue too
	account *budget.Account // guarded by mu; nil after the end
}

// Begin returns the caller for one request, which counts the memory of that request in the broker's budget. End releases it.
func (s *Service) Begin(c *Caller) (_ *Caller, end func(), err error) {
	user, b := c.account(), s.hub.Budget()
	r := &request{share: s.shares.join(user), budget: b, allowance: allowance, account: b.Open(budget.Requests, user)}
	if c.Has(Monitoring) {
		r.allowance = monitoringAllowance
	}
	end = func() {
		r.end()
		s.shares.leave(user)
	}
	counted := *c
	counted.request = r
	if err := counted.Reserve(requestBytes, "a request"); err != nil {
		end()
		return nil, nil, err
	}
	return &counted, end, nil
}

func (r *request) end() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.share.held.Add(-r.account.Used())
	r.account.Close()
	r.account = nil
}

// Reserve counts memory until the request ends; what names it in the error. The code is errcode.Unavailable if the request can
// succeed later, and errcode.TooMany if it needs more than one request ever gets.
func (c *Caller) Reserve(bytes int64, what string) error {
	r := c.request
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.account == nil {
		return nil
	}
	if r.share.held.Add(bytes) <= r.allowance {
		r.account.Add(bytes)
		return nil
	}
	err := r.account.Take(bytes, what)
	if err == nil {
		return nil
	}
	r.share.held.Add(-bytes)
	if r.account.Used()+bytes > max(r.budget.Limit()/2, r.allowance) {
		return errcode.Wrapf(errcode.TooMany, err, "%v; one request gets at most half of that limit", err)
	}
	return errcode.Wrapf(errcode.Unavailable, err, "%v; try again later", err)
}

// Release returns reserved memory before the request ends.
func (c *Caller) Release(bytes int64) {
	r := c.request
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.account != nil {
		r.share.held.Add(-bytes)
		r.account.Add(-bytes)
	}
}

// AwaitTurn waits until the user of a request reads fewer than maxLists other lists. Done ends the turn.
func (c *Caller) AwaitTurn(ctx context.Context) (done func(), err error) {
	lists := c.request.share.lists
	select {
	case lists <- struct{}{}:
		return func() { <-lists }, nil
	case <-ctx.Done():
		return nil, errcode.Wrapf(errcode.Unavailable, ctx.Err(), "user %q is reading %d other lists, which is the maximum: try again later", c.User(), maxLists)
	}
}
