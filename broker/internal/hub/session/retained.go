package session

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/retain"
)

// CatchUpRetained waits until Retained has the messages of some filters that are committed, in a cluster.
func (s *Session) CatchUpRetained(ctx context.Context, filters []string) error {
	if s.state.ref() != nil {
		return s.state.host.o.Host.AwaitRetained(ctx, filters...)
	}
	return s.state.host.o.Host.CatchUpRetained(ctx, filters...)
}

// AwaitStaged is CatchUpRetained that also waits for the retained messages that any node has routed.
func (s *Session) AwaitStaged(ctx context.Context, filters []string) error {
	return s.state.host.o.Host.AwaitStaged(ctx, filters...)
}

// MayHaveRetained returns false if no retained message matches a filter.
func (s *Session) MayHaveRetained(filter string) bool {
	page, _, more := s.state.host.o.Host.Retained().Match(filter, retain.Cursor{}, 1)
	return more || len(page) > 0
}

// RetainedBytes returns the size of a page of Retained after LoadRetained.
func (s *Session) RetainedBytes(page []*message.Message) int64 {
	return s.state.host.o.Host.Retained().LoadedBytes(page)
}

// LoadRetained replaces the stubs in a page of Retained by their messages; see client.Host.LoadRetained.
func (s *Session) LoadRetained(page []*message.Message) []*message.Message {
	return s.state.host.o.Host.LoadRetained(page)
}

// BacklogBytes returns about how many bytes wait in the session's queue.
func (s *Session) BacklogBytes() int64 { return s.state.Queue().Metrics().ReadyBytes() }

// NextID returns the ID that the session's queue gives to its next message, in a cluster.
func (s *Session) NextID() (uint64, error) { return s.state.Queue().NextID() }

// ExactBacklog is Backlog after the messages of Replay and the settlements so far. It asks the owner of the queue: a replica lags.
func (s *Session) ExactBacklog() int { return s.state.Queue().Count().Ready }
