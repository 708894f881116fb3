package syncs

import (
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A Turn is the use of something that others wait for. It ends by itself after a timeout, so that a holder who is stuck delays the others
// only for that time. A nil Turn is valid.
type Turn struct {
	release func()
	timer   *time.Timer
}

// BeginTurn returns the turn of a caller that has acquired something. Release is called once: by End, or after the timeout.
func BeginTurn(timeout time.Duration, release func()) *Turn {
	release = sync.OnceFunc(release)
	return &Turn{release: release, timer: crash.AfterFunc(timeout, release)}
}

// End ends the turn. It is idempotent.
func (t *Turn) End() {
	if t != nil {
		t.timer.Stop()
		t.release()
	}
}
