package hub

import (
	"context"
	"errors"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// hooks is a virtual host as the shards call it.
type hooks struct{ *VirtualHost }

var _ client.Hooks = hooks{}

// hostOf returns the virtual host of a queue.
func hostOf(q *Queue) *VirtualHost { return q.Hooks().(hooks).VirtualHost }

// Remove deletes a transient queue; see client.Hooks.
func (v hooks) Remove(q *Queue) { v.Queues.removeTransient(q) }

// RemoveUnused removes an unused queue that is locked for deletion. If that cannot be stored, clients may use the
// queue until the next attempt.
func (v hooks) RemoveUnused(q *Queue) {
	// No other connection can begin to use an exclusive queue, so its removal needs no claim.
	err := v.Queues.deleteLocked(context.Background(), q, shard.Condition{Unused: !q.Exclusive()})
	if err == nil || errors.Is(err, errcode.ErrClosed) {
		return
	}
	v.hub.logger.Warn("cannot remove unused queue, retrying", "vhost", v.Name(), "queue", q.Name(), "error", err)
	q.Unwrap().Removal().PostponeRemoval()
}

// Withhold returns the deliveries that the user of a session may have.
func (v hooks) Withhold(q *Queue, c *client.Consumer, ds []queue.Delivery) []queue.Delivery {
	return v.sessions.Withhold(q, c, ds)
}

// DeliverDue publishes delayed messages whose time has come; see client.Hooks.
func (v hooks) DeliverDue(from *client.Shard, run []shard.DueMessage) {
	v.publishers.DeliverDue(from, run)
}

// MayPublishWill reports whether the user of a session may still publish its will, as it could when the client
// connected. For an unknown user, as in older logs, it returns true.
func (v hooks) MayPublishWill(s *state.Session, m *message.Message) bool {
	owner := s.Identity()
	return owner == "" || v.mayPublish(v.hub.authority.AccessOf(owner, v.Name(), state.ClientOf(s.ClientID())).ForWill(), m)
}
