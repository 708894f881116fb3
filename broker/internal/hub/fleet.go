package hub

import (
	"context"
	"slices"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Dialects is what the layers above add to the virtual hosts for devices. Its methods must not wait.
type Dialects interface {
	// DialectOf returns the dialect of a virtual host, which never changes; nil for none.
	DialectOf(vhost string) dialect.Dialect
	// DocumentChanged reports a change of this node's replica. The zero key stands for any document of the virtual host.
	DocumentChanged(vhost string, key document.Key)
}

// SetDialects is called once, before clients are admitted.
func (h *Hub) SetDialects(d Dialects) {
	h.early.mu.Lock()
	h.dialects.Store(&d)
	calls := h.early.calls
	h.early.calls = nil
	h.early.mu.Unlock()
	h.authority.Refresh() // for the routes of services
	for _, call := range calls {
		call()
	}
}

// Fleets knows what the documents of a virtual host mean.
type Fleets interface {
	// Count counts the documents that are data, with all that were committed before the call.
	Count(ctx context.Context, v *VirtualHost) (object.Data, error)
	// Apply is Hub.Apply for changes of which some concern fleets. It checks those, and passes all that it does not refuse to a function.
	Apply(ctx context.Context, owner string, changes []object.Change, dryRun bool, next func([]object.Change) ([]object.Result, error)) ([]object.Result, error)
}

// SetFleets is called once. Without it, every document is data, and no object of a fleet can change.
func (h *Hub) SetFleets(f Fleets) { h.fleets.Store(&f) }

// earlyCalls wait for SetDialects.
type earlyCalls struct {
	mu    sync.Mutex
	calls []func() // guarded by mu
}

// awaitsDialect reports whether the virtual host has a fleet, and SetDialects has not been called yet.
func (v *VirtualHost) awaitsDialect() bool {
	return v.hub.dialects.Load() == nil && slices.ContainsFunc(v.hub.Configuration().AllFleets(), func(f config.Fleet) bool { return f.VirtualHost == v.Name() })
}

// afterDialect has SetDialects make a call if the virtual host awaits its dialect, and reports whether it does.
func (v *VirtualHost) afterDialect(call func()) bool {
	early := &v.hub.early
	early.mu.Lock()
	defer early.mu.Unlock()
	if !v.awaitsDialect() {
		return false
	}
	early.calls = append(early.calls, call)
	return true
}

func (h *Hub) documentChanged(vhost, key string) {
	if d := h.dialects.Load(); d != nil {
		(*d).DocumentChanged(vhost, document.ParseKey(key))
	}
}

// DocumentTotals returns the totals of the transactions on documents.
func (h *Hub) DocumentTotals() *document.Totals { return &h.documentTotals }

// Dialect returns the dialect of the virtual host; nil for none.
func (v *VirtualHost) Dialect() dialect.Dialect {
	if d := v.hub.dialects.Load(); d != nil {
		return (*d).DialectOf(v.Name())
	}
	return nil
}

// Documents returns the documents of the virtual host.
func (v *VirtualHost) Documents() *document.Store { return v.documents }
