package broker

import (
	"sync/atomic"
	"time"

	apiwait "k8s.io/apimachinery/pkg/util/wait"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// Brokers are created and deleted in waves, and each takes dozens of requests. Few workers do that at a time, so that the other
// workers and the API server remain free for the brokers that have clients, and for the operator's lease.
const (
	backgroundWorkers = 8
	backgroundRetry   = 200 * time.Millisecond
)

// isBackground reports whether a broker is being deleted, or had no pod at its last reconcile because it is new or hibernates.
func isBackground(b *v1.MessageBroker) bool {
	return !b.DeletionTimestamp.IsZero() || b.Status.Replicas == 0 && (b.Status.Image == "" || b.Hibernates())
}

// background counts the workers that reconcile such brokers.
type background struct{ busy atomic.Int32 }

// enter admits a worker, which must then call leave. If there are enough, it returns when to try again instead.
func (b *background) enter() (retry time.Duration) {
	if b.busy.Add(1) <= backgroundWorkers {
		return 0
	}
	b.leave()
	return apiwait.Jitter(backgroundRetry, 4)
}

func (b *background) leave() { b.busy.Add(-1) }
