package hub

import "time"

// After a review there is a pause of reviewRest times its duration, and maxReviewRest at most: many changes, one
// after the other, take a tenth of a core, or are gathered for a second.
const (
	reviewRest    = 9
	maxReviewRest = time.Second
)

// followPermissions reviews the subscriptions of all sessions after changes. It ends when the hub stops.
func (h *Hub) followPermissions() {
	rest := time.NewTimer(0)
	defer rest.Stop()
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
		rest.Reset(min(reviewRest*time.Since(began), maxReviewRest))
		select {
		case <-h.store.Done():
			return
		case <-rest.C:
		}
	}
}

// permissionsChanged triggers a review by followPermissions.
func (h *Hub) permissionsChanged() {
	select {
	case h.permissions <- struct{}{}:
	default: // a review is pending
	}
}
