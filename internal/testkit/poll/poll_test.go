package poll_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
)

func TestWaitsEndInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limit, failure := poll.Within(time.Minute).Every(time.Second), errors.New("not yet")
		for result, want := range map[error]time.Duration{failure: 61 * time.Second, poll.Final(failure): 0} {
			began := time.Now()
			err := limit.Retry(t.Context(), func() error { return result })
			if !errors.Is(err, failure) || time.Since(began) != want {
				t.Errorf("got %v after %v, want the failure after %v", err, time.Since(began), want)
			}
		}
		if limit.Holds(func() bool { return false }) {
			t.Error("a false condition holds")
		}
	})
}
