package local

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/internal/service/inproc"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// retainedTag is the tag of the deliveries that are retained messages. They come before all others, and need no settlement.
const retainedTag = 0

// A source consumes the end's queue. It implements end.Keeper.
type source struct {
	end      *End
	inbox    *end.Inbox
	stream   *inproc.Stream
	paused   atomic.Bool // the inbox had no room
	prefetch *prefetch   // nil for the inbox's limit; it belongs to the caller of Settle

	// These belong to the owner of the queue.
	keeper  message.Keeper
	scratch []end.Delivery

	// The goroutine that delivers the retained messages, and then starts the stream.
	feeding     sync.WaitGroup
	stopFeeding context.CancelFunc
	retained    atomic.Int64 // those that are not settled, and one more until all are delivered
}

// OpenSource implements end.End.
func (e *End) OpenSource(ctx context.Context, inbox *end.Inbox) (end.Source, error) {
	client, err := inproc.Connect(e.Hub, e.Access)
	if err != nil {
		return nil, err
	}
	s := &source{end: e, inbox: inbox}
	o := inproc.StreamOptions{Tag: e.Name(), Limit: inbox.Limit(), Account: inbox.Account(), OnDeliver: s.deliver, OnEnd: inbox.Fail, Logger: e.Logger}
	if e.StartsSlowly {
		s.prefetch = newPrefetch(inbox.Limit())
		o.Limit = s.prefetch.limit
	}
	o.Selector = e.bufferSelector
	if e.Buffer == "" {
		o.Selector = e.Spec.Selector
	}
	if s.stream, err = client.Stream(e.queue(), o); err != nil {
		return nil, err
	}
	if ctx, s.stopFeeding = context.WithCancel(context.WithoutCancel(ctx)); !e.SendsRetained || e.retainedSent.Load() {
		s.stream.Resume()
		return s, nil
	}
	s.retained.Store(1)
	s.feeding.Go(func() { // ends with the retained messages, or at Stop or Close
		defer crash.Contain(feeder{s})
		if err := s.deliverRetained(ctx, client); err == nil {
			s.settledRetained(1)
			s.stream.Resume()
		} else if ctx.Err() == nil {
			inbox.Fail(err)
		}
	})
	return s, nil
}

// A feeder is the crash.Owner of a source's goroutine.
type feeder struct{ *source }

func (f feeder) Stop(cause error) {
	crash.Log(f.end.Logger, "link stops because of an internal error; please report it", cause)
	f.inbox.Fail(cause)
}

func (s *source) deliverRetained(ctx context.Context, client *inproc.Client) error {
	for _, f := range s.end.Filters {
		filter, err := client.Filter(f.Filter)
		if err != nil {
			return err
		}
		retained, err := filter.Retained(ctx)
		if err != nil {
			return err
		}
		for stub := range retained {
			for _, m := range client.Host().LoadRetained([]*message.Message{stub}) {
				m = m.Clone()
				m.Retain = true
				s.retained.Add(1)
				if !s.inbox.Put(end.Delivery{Message: m, Tag: retainedTag}) && !s.inbox.AwaitRoom(ctx.Done()) {
					return ctx.Err()
				}
			}
		}
	}
	return ctx.Err()
}

func (s *source) settledRetained(n int) {
	if s.retained.Add(-int64(n)) == 0 {
		s.end.retainedSent.Store(true)
	}
}

func (s *source) deliver(ds []queue.Delivery) (hasRoom bool) {
	for i := range ds {
		m := s.keeper.Clone(ds[i].Message, len(ds)-i) // with its own expiry, and not that of the queue
		s.scratch = append(s.scratch, end.Delivery{Message: m, Tag: ds[i].Tag, Redelivered: ds[i].Returned})
	}
	s.keeper.Done()
	s.paused.Store(true) // before the engine can settle these deliveries
	if hasRoom = s.inbox.Put(s.scratch...); hasRoom {
		s.paused.Store(false)
	}
	clear(s.scratch)
	s.scratch = s.scratch[:0]
	return hasRoom
}

// Settle implements end.Source.
func (s *source) Settle(_ context.Context, tags []uint64, how end.Settlement) error {
	outcome := queue.AcceptPassedOn
	if how == end.Reject {
		outcome = queue.Reject
	}
	if tags = s.count(tags); len(tags) > 0 {
		s.stream.Settle(outcome, tags)
	}
	if s.paused.Load() && s.inbox.HasRoom() {
		s.stream.Resume()
	}
	return nil
}

// Skip implements end.Keeper.
func (s *source) Skip(tags []uint64) {
	if tags = s.count(tags); len(tags) > 0 {
		s.stream.Settle(queue.AcceptFiltered, tags)
	}
}

// CanSetAside implements end.Keeper.
func (s *source) CanSetAside() bool { return !s.end.Hub.Node().AwaitsLevel(feature.Fates) }

// SetAside implements end.Keeper. A retained message stays with its topic.
func (s *source) SetAside(tag uint64, reason string) {
	if len(s.count([]uint64{tag})) > 0 {
		s.stream.SetAside(tag, mapping.ErrorAnnotation(reason))
	}
}

// count counts the settlements of some deliveries, and returns the tags of those that come from the queue.
func (s *source) count(tags []uint64) []uint64 {
	first := slices.IndexFunc(tags, func(tag uint64) bool { return tag != retainedTag })
	if first < 0 {
		first = len(tags)
	}
	if first > 0 {
		s.settledRetained(first)
	}
	if s.prefetch != nil && s.prefetch.settled(len(tags), time.Now()) {
		s.stream.SetLimit(s.prefetch.limit)
	}
	return tags[first:]
}

// Stop implements end.Source.
func (s *source) Stop(context.Context) error {
	s.stopFeeding()
	s.feeding.Wait()
	s.stream.Stop()
	return nil
}

// Close implements end.Source.
func (s *source) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), end.CloseTimeout)
	defer cancel()
	s.Stop(ctx) //nolint:errcheck // it has no error
	s.stream.Close(ctx)
}
