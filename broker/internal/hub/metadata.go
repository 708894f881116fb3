package hub

import (
	"context"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// ApplyOptions of Apply.
type ApplyOptions struct {
	DryRun bool // plan, and change nothing
	// KeepGuest keeps guest if the changes create the first users, and no administrator.
	KeepGuest bool
}

// ErrCompacted is returned for a revision whose following changes are no longer kept.
var ErrCompacted = metadata.ErrCompacted

// Apply brings objects to their wanted state, and returns the result of each, in the order of changes. When it returns, they are
// durable and in force. The error concerns all of them. It is one change of the metadata unless it is large; see portion.go.
func (h *Hub) Apply(ctx context.Context, owner string, changes []object.Change, o ApplyOptions) ([]object.Result, error) {
	r := metadata.Request{Owner: owner, Changes: changes, DryRun: o.DryRun}
	if !o.DryRun && (slices.ContainsFunc(changes, isUser) || changesOnlyGuest(changes)) {
		return h.applyToUsers(ctx, r, o.KeepGuest)
	}
	return h.applyInPortions(ctx, r)
}

// Objects returns objects of the catalogue with the revision of the list; an empty owner or kind means all.
func (h *Hub) Objects(owner string, kind object.Kind) ([]object.Object, uint64) {
	return h.metadata.List(owner, kind)
}

// ObjectsIn returns an owner's objects of one kind that are in some of its buckets.
func (h *Hub) ObjectsIn(owner string, kind object.Kind, buckets map[int]bool) ([]object.Object, uint64) {
	return h.metadata.Select(owner, kind, buckets)
}

// Digests returns the digests of an owner's objects by kind, with their revision.
func (h *Hub) Digests(owner string) (map[object.Kind]catalog.Digest, uint64, error) {
	return h.metadata.Digests(owner)
}

// BucketDigests returns the digests of an owner's objects of one kind by bucket, with their revision.
func (h *Hub) BucketDigests(owner string, kind object.Kind) ([]catalog.Digest, uint64, error) {
	return h.metadata.BucketDigests(owner, kind)
}

// Changes returns the changes of metadata after a revision; it waits for one if there is none, until ctx ends (then
// it returns none, without an error). After ErrCompacted the caller must list the objects again.
func (h *Hub) Changes(ctx context.Context, revision uint64) ([]catalog.Change, error) {
	return h.metadata.Changes(ctx, revision)
}

// SkippedCommands returns how many entries of the metadata's log this process has skipped because they cannot be decoded.
func (h *Hub) SkippedCommands() uint64 { return h.metadata.Skipped() }

// Revision returns the revision of the metadata.
func (h *Hub) Revision() uint64 { return h.metadata.Revision() }

// FeatureLevel returns the feature level of the metadata.
func (h *Hub) FeatureLevel() feature.Level { return h.metadata.FeatureLevel() }

// AwaitsLevel reports whether this is one of several members whose cluster has not risen to a feature level yet.
func (h *Hub) AwaitsLevel(level feature.Level) bool { return !h.Alone() && h.FeatureLevel() < level }

// RaiseFeatureLevel raises the feature level, unless it is as high already. Versions that do not support the level cannot
// open the data directory afterwards.
func (h *Hub) RaiseFeatureLevel(ctx context.Context, level feature.Level) error {
	return h.metadata.RaiseFeatureLevel(ctx, level)
}

// OwnerOf returns the owner of an object of the catalogue; empty when it has none, or when there is no such object.
func (h *Hub) OwnerOf(k object.Key) string {
	o, _ := h.metadata.Get(k)
	return o.Owner
}

// Users returns how many users there are, and how many of them are administrators.
func (h *Hub) Users() (all, administrators int) { return h.metadata.Users() }

// runtime is the hub as package metadata sees it.
type runtime struct{ *Hub }

var _ metadata.Runtime = runtime{}

// Lock checks the conditions of the deletions among changes. In a cluster the caller's node has done that.
func (r runtime) Lock(changes []object.Change, dryRun bool) metadata.Locks {
	if r.keeper != nil {
		return &deletionLocks{hub: r.Hub, kept: changes}
	}
	return r.lockForDeletion(changes, dryRun)
}

// Install applies changes of the catalogue to the running broker.
func (r runtime) Install(_ context.Context, changes []catalog.Change) {
	before := r.authority.Generation()
	r.install(changes)
	if r.authority.Generation() != before {
		r.permissionsChanged()
	}
}

// FollowFeatureLevel passes a new feature level on to the shards.
func (r runtime) FollowFeatureLevel() { r.store.FollowFeatureLevel() }

// DeleteUnbound deletes the exchanges that were removed with their last binding.
func (r runtime) DeleteUnbound(hosts []string) error {
	for _, name := range hosts {
		if v, err := r.VirtualHost(name); err == nil {
			if err := v.deleteUnbound(); err != nil {
				return err
			}
		}
	}
	return nil
}
