package hub

import (
	"context"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A transport brings changes to the catalogue. Open chooses it; all else that differs in a cluster is in packages member and client.
type transport interface {
	// apply makes one change of the catalogue for an administrator, with the conditions of its deletions.
	apply(ctx context.Context, r metadata.Request) ([]object.Result, error)
	// installDrop ends the installation of the deletion of a virtual host.
	installDrop(host string)
	// expire is Queues.Expire.
	expire(ctx context.Context, qs *Queues, access *auth.Access, name string, origin uint64) error
}

// local is the transport of a standalone node.
type local struct {
	editor
	hosts *syncs.KeyLocks
}

// apply makes the guarded changes of a virtual host one at a time. A cluster has claims and client.Store.AwaitDropped for that.
func (h local) apply(ctx context.Context, r metadata.Request) ([]object.Result, error) {
	for _, name := range h.guardedHosts(r) {
		h.hosts.Lock(name)
		defer h.hosts.Unlock(name)
	}
	return h.checkAndSubmit(ctx, r)
}

// guardedHosts returns the virtual hosts, in order, in which a request may lock queues: the lock of another request could end too early.
// It also returns those that the request creates or deletes, since a new one must not be stored before the shards have dropped the old one.
func (h local) guardedHosts(r metadata.Request) (names []string) {
	for i := range r.Changes {
		switch c := &r.Changes[i]; {
		case c.Kind == object.KindVirtualHost:
			names = append(names, c.Name)
		case catalog.HasBuffers(c.Kind):
			names = append(names, c.VirtualHost)
			if o, exists := h.metadata.Get(c.Key); exists {
				for _, k := range catalog.BuffersOf(&o) {
					names = append(names, k.VirtualHost)
				}
			}
		case c.Delete != "" && c.Delete != object.DeleteAlways:
			names = append(names, c.VirtualHost)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// installDrop does not wait for the shards: apply does, while it guards the name.
func (local) installDrop(string) {}

func (local) expire(ctx context.Context, qs *Queues, access *auth.Access, name string, origin uint64) error {
	_, err := qs.Delete(ctx, access, name, origin, false, false)
	return err
}

// forwarded is the transport of a cluster, whose changes the leader of the metadata makes.
type forwarded struct{ editor }

func (h forwarded) apply(ctx context.Context, r metadata.Request) ([]object.Result, error) {
	if err := h.node.AwaitLease(ctx); err != nil {
		return nil, err
	}
	return h.checkAndSubmit(ctx, r)
}

// installDrop waits for the shards. The request reaches those that other members lead only through the installations there.
func (h forwarded) installDrop(host string) { h.awaitDrop(host) }

// expire allows for a client that has returned to another node: a queue with consumers stays, and a queue with x-expires is left to its
// leader, which knows when it was last used.
func (forwarded) expire(ctx context.Context, qs *Queues, access *auth.Access, name string, origin uint64) error {
	if q := qs.Lookup(name); q != nil && q.Spec().Arguments["x-expires"] != nil {
		return nil
	}
	_, err := qs.Delete(ctx, access, name, origin, true, false)
	return err
}
