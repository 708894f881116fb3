package dynsec

import "sync"

// maxRunning is how many commands a node runs at a time, which bounds their processor time and memory.
const maxRunning = 4

// turns lets each user run one command at a time, so that the connections of one user cannot keep another user waiting.
type turns struct {
	running chan struct{} // has an element for each command that runs

	mu    sync.Mutex
	users map[string]*userTurn // guarded by mu; the users with a command that runs or waits
}

type userTurn struct {
	running  chan struct{} // has room for one
	commands int           // guarded by turns.mu
}

func newTurns() *turns {
	return &turns{running: make(chan struct{}, maxRunning), users: make(map[string]*userTurn)}
}

// enter waits for a user's turn. It returns the function that ends the turn; nil if ended is closed first.
func (t *turns) enter(user string, ended <-chan struct{}) (leave func()) {
	own := t.count(user, 1).running
	if take(own, ended) {
		if take(t.running, ended) {
			return func() {
				<-t.running
				<-own
				t.count(user, -1)
			}
		}
		<-own
	}
	t.count(user, -1)
	return nil
}

func take(places chan<- struct{}, ended <-chan struct{}) bool {
	select {
	case places <- struct{}{}:
		return true
	case <-ended:
		return false
	}
}

// count adds to the number of a user's commands.
func (t *turns) count(user string, n int) *userTurn {
	t.mu.Lock()
	defer t.mu.Unlock()
	u := t.users[user]
	if u == nil {
		u = &userTurn{running: make(chan struct{}, 1)}
		t.users[user] = u
	}
	if u.commands += n; u.commands == 0 {
		delete(t.users, user)
	}
	return u
}
