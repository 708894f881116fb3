package hub

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// After a review there is a pause of reviewRest times its duration, and maxReviewRest at most: many changes, one
// after the other, take a tenth of a core, or are gathered for a second.
const (
	reviewRest    = 9
	maxReviewRest = time.Second
)

// followPermissions reviews the subscriptions of all sessions after changes. It ends when the hub stops.
func (h *Hub) followPermissions() {
	for {
		select {
		case <-h.store.Done():
			return
		case <-h.permissions:
		}
		began := time.Now()
		for _, v := range h.VirtualHosts() {
			v.sessions.Review()
		}
		if !syncs.Sleep(min(reviewRest*time.Since(began), maxReviewRest), h.store.Done()) {
			return
		}
	}
}

// permissionsChanged triggers a review by followPermissions, unless a review is pending.
func (h *Hub) permissionsChanged() { syncs.Offer(h.permissions, struct{}{}) }
