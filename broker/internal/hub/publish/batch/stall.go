package batch

import (
	"maps"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/ephemeral"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// The due messages of a shard and the dead letters of a queue leave in one series each. A message whose home takes nothing at the moment
// steps out of its series, so that the others go on. Each queue that it has not reached is stalled with it, and a later message for a
// stalled queue steps out too. So every queue gets its messages in their order.

// A Stall is the reason why a message without a publisher waits. With the zero value, the message waits only for earlier ones.
type Stall struct {
	Over      <-chan struct{} // closed when a backlog or a home has room, or a home returns
	HomeEnded <-chan struct{} // may be nil
}

// IsOver reports whether the messages may be tried again.
func (s Stall) IsOver() bool { return syncs.Closed(s.Over) || syncs.Closed(s.HomeEnded) }

// alreadyOver is a Stall.Over for a cause that has ended.
var alreadyOver = func() <-chan struct{} {
	over := make(chan struct{})
	close(over)
	return over
}()

// Stalls has the homes and the queues for which messages of a series wait. It belongs to the series' goroutine. The zero value is empty.
type Stalls struct {
	homes  map[*ephemeral.Peer]Stall
	queues map[*client.Queue]Stall
}

// DropEnded removes the stalls that are over. The caller then lets no message overtake those that have waited.
func (s *Stalls) DropEnded() {
	maps.DeleteFunc(s.homes, func(_ *ephemeral.Peer, why Stall) bool { return why.IsOver() })
	maps.DeleteFunc(s.queues, func(_ *client.Queue, why Stall) bool { return why.IsOver() })
}

// ofHome returns the stall of a home, which it begins if the home is away.
func (s *Stalls) ofHome(home *ephemeral.Peer) (why Stall, stalls bool) {
	if why, stalls = s.homes[home]; stalls || !home.Away() {
		return why, stalls
	}
	return s.stallHome(home, home.Return()), true
}

// stallHome begins the stall of a home. Over is nil if its cause has ended meanwhile.
func (s *Stalls) stallHome(home *ephemeral.Peer, over <-chan struct{}) Stall {
	if over == nil {
		over = alreadyOver
	}
	if s.homes == nil {
		s.homes = make(map[*ephemeral.Peer]Stall)
	}
	s.homes[home] = Stall{Over: over, HomeEnded: home.Closed()}
	return s.homes[home]
}

// A Series has the index in a batch at which each publication begins. A publication is a message with its changed copies.
type Series []int32

// BeginIn adds the batch's next publication to a series.
func (b *Batch) BeginIn(s *Series) { *s = append(*s, int32(len(b.messages))) }

// of returns the publication of a message.
func (s Series) of(message int32) int {
	next, _ := slices.BinarySearch(s, message+1)
	return next - 1
}

// FindStalled returns the publications of the batch that must wait, with their reasons. It stalls their queues.
func (b *Batch) FindStalled(series Series, stalls *Stalls) map[int]Stall {
	waits := make(map[int]Stall)
	for _, h := range b.homes {
		if why, ok := stalls.ofHome(h.home); ok {
			for _, it := range h.items {
				waits[series.of(it.message)] = why
			}
		}
	}
	b.spreadStalls(series, stalls, waits)
	return waits
}

// spreadStalls stalls the queues of the publications that wait, and adds the publications with a stalled queue to waits.
func (b *Batch) spreadStalls(series Series, stalls *Stalls, waits map[int]Stall) {
	if len(waits)+len(stalls.queues) == 0 {
		return
	}
	if stalls.queues == nil {
		stalls.queues = make(map[*client.Queue]Stall)
	}
	for i, queues := range b.queuesOf(series) {
		why, isStalled := waits[i]
		for k := 0; k < len(queues) && !isStalled; k++ {
			why, isStalled = stalls.queues[queues[k]]
		}
		if !isStalled {
			continue
		}
		waits[i] = why
		for _, q := range queues {
			if _, known := stalls.queues[q]; !known {
				stalls.queues[q] = why
			}
		}
	}
}

// queuesOf returns the queues for which the batch has each publication.
func (b *Batch) queuesOf(series Series) [][]*client.Queue {
	queues := make([][]*client.Queue, len(series))
	b.eachList(func(items *[]entry) {
		for _, it := range *items {
			for m, end := it.messages(); m < end && it.queue != nil; m++ {
				i := series.of(m)
				queues[i] = append(queues[i], it.queue)
			}
		}
	})
	return queues
}

// OutlastHomes follows the routing of messages without a publisher. Submit then waits for no room in the stream to a home that is away.
func (b *Batch) OutlastHomes() {
	if b.remote != nil {
		b.remote.outlasts = true
	}
}

// AwaitAbsence follows Submit, and waits until a home that gets messages of the batch is away. It returns false if ended is closed before.
func (b *Batch) AwaitAbsence(ended <-chan struct{}) bool {
	if b.remote == nil {
		<-ended
		return false
	}
	return b.host.Store().Ephemerals().AwaitAbsence(b.remote.sentTo, ended)
}
