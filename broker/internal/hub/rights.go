package hub

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/review"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// A right holds for as long as it is used. After each change of users, permissions, roles, tokens or the configuration, every node reviews
// all that rests on a right: its consumers, also in links and rules, and all subscriptions, bindings and forwarding.

// After a review there is a pause of reviewRest times its duration, and maxReviewRest at most: many changes, one
// after the other, take a tenth of a core, or are gathered for a second.
const (
	reviewRest    = 9
	maxReviewRest = time.Second
)

// followRights makes the reviews. It ends when the hub stops.
func (h *Hub) followRights() {
	for {
		var reviewed chan struct{}
		select {
		case <-h.store.Done():
			return
		case reviewed = <-h.reviewWanted:
		case <-h.rightsChanged:
		}
		began := time.Now()
		h.uses.Review()
		for _, v := range h.VirtualHosts() {
			v.reviewTopology()
			v.sessions.Review()
		}
		if reviewed != nil {
			close(reviewed)
		}
		if !syncs.Sleep(min(reviewRest*time.Since(began), maxReviewRest), h.store.Done()) {
			return
		}
	}
}

// followServers has the servers of login sources confirm the rights that they have given. It ends when the hub stops.
func (h *Hub) followServers() {
	for syncs.Sleep(maxReviewRest, h.store.Done()) {
		h.uses.AskAgain()
	}
}

// ReviewRights has the node review all rights that are in use. It does not wait.
func (h *Hub) ReviewRights() { syncs.Offer(h.rightsChanged, struct{}{}) }

// OnReturn has a function called whenever the node has been away: when it has all changes of the catalogue, and before it serves again.
// Remove ends that.
func (h *Hub) OnReturn(check func()) (remove func()) {
	h.returnChecks.Store(&check, nil)
	return func() { h.returnChecks.Delete(&check) }
}

// awaitReview calls the functions of OnReturn. It returns when a review that began after the call has stopped the uses of lost rights,
// or the hub stops.
func (h *Hub) awaitReview() {
	for check := range h.returnChecks.Range {
		(*check.(*func()))()
	}
	reviewed := make(chan struct{})
	select {
	case h.reviewWanted <- reviewed:
		<-reviewed
		h.uses.AwaitEnds()
	case <-h.store.Done():
	}
}

// Uses returns the uses of rights on this node.
func (h *Hub) Uses() *review.Set { return h.uses }
