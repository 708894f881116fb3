package client

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
)

func (s Session) decide(o *shard.WillOp) error {
	return s.host().store.clientTransport().decideWill(s, o)
}

// ReplaceWill gives the session the will of its next connection; nil for none. If this connection takes over another, the other
// connection's will is published, unless it has a delay: then it is discarded, as is a scheduled will whose delay has not ended.
// Replaced reports whether the client has come back in time for that.
func (s Session) ReplaceWill(w *record.Will) (made *state.Will, replaced bool, err error) {
	if w == nil && !s.HasWill() {
		return nil, false, nil
	}
	o := &shard.WillOp{Next: w, Event: state.ClientReconnected}
	if err := s.decide(o); err != nil {
		return nil, false, err
	}
	return o.Made, o.Discarded, nil
}

// DiscardWill discards the will of a connection, if the session still has it.
func (s Session) DiscardWill(w *state.Will) error {
	if w == nil {
		return nil
	}
	return s.decide(&shard.WillOp{Only: w, Event: state.ConnectionClosed})
}

// TriggerWill has the will of a connection published after its delay, if the session still has it.
func (s Session) TriggerWill(w *state.Will) error {
	if w == nil {
		return nil
	}
	return s.decide(&shard.WillOp{Only: w, Event: state.ConnectionLost})
}

// WillPending reports whether the log of a cluster has a will of the session whose connection is not known to have ended.
func (s Session) WillPending() bool { return s.HasPendingWill() && s.Replicated() }

// TriggerPendingWill is TriggerWill for a connection of another holder.
func (s Session) TriggerPendingWill() error {
	return s.decide(&shard.WillOp{Event: state.ConnectionLost})
}

// PublishWill publishes the will as the session ends. [MQTT5-3.1.2-8]
func (s Session) PublishWill() error {
	if !s.HasWill() {
		return nil
	}
	return s.decide(&shard.WillOp{Event: state.SessionEnded})
}

// AwaitWills returns when the stored wills of the session's client that are due have been published, or when ctx ends.
func (s Session) AwaitWills(ctx context.Context) {
	for in := range s.host().store.ShardsEverFor(s.host().Name(), s.ClientID()) {
		in.transport().awaitDue(ctx, in)
	}
}
