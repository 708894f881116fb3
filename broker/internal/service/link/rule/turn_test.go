package rule

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/turn"
)

// A rule can allocate faster than any client, so it must stand still while the memory is beyond its limit.
func TestRuleWaitsForTheEndOfAHalt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rule := &target{End: &End{Options: Options{Turns: NewTurns()}}}
		ran := make(chan time.Time, 1)
		began := time.Now()
		turn.Halt(func() {
			go rule.inTurn(t.Context(), func() int { //nolint:errcheck // the context does not end
				ran <- time.Now()
				return 1
			})
			time.Sleep(time.Second) // of the bubble's clock
		})
		if waited := (<-ran).Sub(began); waited != time.Second {
			t.Errorf("the rule has run after %v of a halt of 1s", waited)
		}
	})
}
