//go:build faults

package hub

import (
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/inject"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func init() {
	wallClock = inject.Now
	onOpen = func(h *Hub) { inject.SetPlaces(h.places()) }
}

// places returns where the command spin can run its loop.
func (h *Hub) places() map[string]inject.Place {
	inRouter := func(shared bool) inject.Place {
		return func(loop func()) {
			if v, err := h.VirtualHost(object.DefaultVirtualHost); err == nil {
				v.router.Hold(shared, loop)
			}
		}
	}
	all := map[string]inject.Place{
		"router": inRouter(false),
		"route":  inRouter(true),
		"queue": func(loop func()) {
			if v, err := h.VirtualHost(object.DefaultVirtualHost); err == nil {
				v.Queues.holdTransientQueue(loop)
			}
		},
		"catalogue": func(loop func()) { h.metadata.Post(func(*raftgroup.Group) { loop() }) },
		"change":    h.metadata.Exclusively,
	}
	for _, s := range h.store.Shards() {
		all[s.Name()] = func(loop func()) { s.PostToGroup(func(*raftgroup.Group) { loop() }) }
	}
	return all
}

// holdTransientQueue runs a function under the lock of the newest queue, which must be transient.
func (qs *Queues) holdTransientQueue(f func()) {
	qs.mu.RLock()
	q := qs.listed.all[len(qs.listed.all)-1]
	qs.mu.RUnlock()
	if locked, ok := q.Unwrap().LockTransient(); ok {
		defer locked.Unlock()
		f()
	}
}
