package metadata

import (
	"context"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The owner of the group applies an entry to the catalogue, but does not install it in the running broker: that may take
// long, and the owner also handles heartbeats and votes. It queues an update instead. The holder of Store.change installs
// all queued updates, in the order of the log: the proposer of an entry that waits for it, otherwise Follow.

// An update is the effect of an entry, or of a snapshot, on the running broker.
type update struct {
	changes     []catalog.Change
	raisesLevel bool
	snapshot    uint64 // the revision of a snapshot, to which changes are the difference; zero for an entry
}

// updateQueue has the updates that are not installed yet. It has no limit, since the owner of the group must not wait.
type updateQueue struct {
	mu   sync.Mutex
	list []update // guarded by mu
}

func (q *updateQueue) add(u update) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.list = append(q.list, u)
}

func (q *updateQueue) take() []update {
	q.mu.Lock()
	defer q.mu.Unlock()
	list := q.list
	q.list = nil
	return list
}

// install brings the queued updates into force; change is held.
func (s writer) install(ctx context.Context) {
	for _, u := range s.updates.take() {
		if u.raisesLevel {
			s.runtime.FollowFeatureLevel()
		}
		s.runtime.Install(ctx, u.changes)
		if u.snapshot > 0 {
			s.watches.begin(u.snapshot)
			s.installed.Store(u.snapshot)
		} else if len(u.changes) > 0 {
			s.watches.add(u.changes)
			s.installed.Store(u.changes[len(u.changes)-1].Revision)
		}
		s.progress.Broadcast()
	}
}

// Follow installs the entries for which no caller waits on this node, until Stop. On a new leader it deletes the exchanges
// that the last one left unbound.
func (s *Store) Follow() {
	for {
		select {
		case <-s.behind:
			s.Exclusively(s.writer().deleteAllUnbound)
		case installed := <-s.barriers:
			s.Exclusively(func() {})
			close(installed)
		case <-s.stop:
			return
		}
	}
}

// wakeFollow has Follow run once more.
func (m machine) wakeFollow() { syncs.Offer(m.behind, struct{}{}) }

func (s writer) deleteAllUnbound() {
	hosts, _ := s.List("", object.KindVirtualHost)
	names := make([]string, len(hosts))
	for i := range hosts {
		names[i] = hosts[i].Name
	}
	s.runtime.DeleteUnbound(names) //nolint:errcheck // the next change tries again
}
