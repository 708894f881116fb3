package metadata

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// ErrCompacted is returned for a revision whose following changes are no longer kept.
var ErrCompacted = errors.New("revision is too old")

// The stream keeps so many changes, as long as they have no more than so many bytes. Deleted objects count in no budget.
const (
	keptChanges = 16384
	keptBytes   = 16 << 20
)

// watches is the change stream: the newest changes of the catalogue without those of transient objects, and a signal for the next.
type watches struct {
	mu      sync.Mutex
	changes []catalog.Change // newest last
	bytes   int              // of the names and specs in changes
	oldest  uint64           // changes after this revision are all in changes
	changed syncs.Signal     // when a change comes or the store is closed
	closed  bool
}

// begin sets the revision after which changes follow. Earlier ones are compacted.
func (w *watches) begin(revision uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.changes, w.bytes, w.oldest = nil, 0, revision
	w.changed.Broadcast()
}

func (w *watches) add(changes []catalog.Change) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range changes {
		if c.Lifetime == nil {
			w.changes, w.bytes = append(w.changes, c), w.bytes+bytesOf(c)
		}
	}
	if len(w.changes) > keptChanges*3/2 || w.bytes > keptBytes*3/2 { // not one by one: it copies the rest
		kept := w.changes
		for ; len(kept) > keptChanges || w.bytes > keptBytes; kept = kept[1:] {
			w.oldest, w.bytes = kept[0].Revision, w.bytes-bytesOf(kept[0])
		}
		w.changes = slices.Clone(kept)
	}
	w.changed.Broadcast()
}

func bytesOf(c catalog.Change) (n int) {
	for _, o := range [...]*object.Object{c.Before, c.After} {
		if o != nil {
			n += len(o.Name) + len(o.Spec)
		}
	}
	return n
}

func (w *watches) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.changed.Broadcast()
	w.closed = true
}

// since returns the changes after a revision, and a channel that is closed when there are more.
func (w *watches) since(revision uint64) (changes []catalog.Change, next <-chan struct{}, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return nil, nil, errcode.ErrClosed
	}
	if revision < w.oldest {
		return nil, nil, ErrCompacted
	}
	i := len(w.changes)
	for i > 0 && w.changes[i-1].Revision > revision {
		i--
	}
	return slices.Clip(w.changes[i:]), w.changed.Next(), nil
}

// Changes returns the changes of metadata after a revision; it waits for one if there is none, until ctx ends (then
// it returns none, without an error). After ErrCompacted the caller must list the objects again.
func (s *Store) Changes(ctx context.Context, revision uint64) ([]catalog.Change, error) {
	for {
		changes, next, err := s.watches.since(revision)
		if err != nil || len(changes) > 0 {
			return changes, err
		}
		select {
		case <-next:
		case <-ctx.Done():
			return nil, nil
		}
	}
}
