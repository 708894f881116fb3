package quota

import "github.com/turnstone-mq/turnstone/broker/internal/platform/rate"

// Every node has a copy of an account's token buckets, and takes from it what the others report. So no rate is divided in advance: the
// tokens go where the demand is, and a node that exceeds the rate between two reports leaves a debt on all.

// ShareRates reports the use of an account's limiter from now on. It may be called again.
func (t *Tracker) ShareRates(account string, l *rate.Limiter) {
	if t == nil || l.Shared() {
		return
	}
	l.Share(func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.used[account] = l
	})
}

func (t *Tracker) takeRates() (uses []accountUse) {
	t.mu.Lock()
	used := take(&t.used)
	if len(t.used) > 0 {
		t.wake()
	}
	t.mu.Unlock()
	for account, l := range used {
		uses = append(uses, accountUse{account, l.TakeUse()})
	}
	return uses
}
