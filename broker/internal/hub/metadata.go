package hub

import (
	"context"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// ApplyOptions of Apply.
type ApplyOptions struct {
	DryRun bool // plan, and change nothing
	// KeepGuest keeps guest if the changes create the first users, and no administrator.
	KeepGuest bool
	// IfEmpty, unless it is nil, returns the queues that must be empty for a change, or else it is refused with object.ReasonNotEmpty.
	// They refuse messages until the change is made, as for object.DeleteIfEmpty. It must not wait.
	IfEmpty func(object.Change) []object.Key
}

// ErrCompacted is returned for a revision whose following changes are no longer kept.
var ErrCompacted = metadata.ErrCompacted

// HoldLinks keeps all links and rules from running until each is written again without its field held. The node must lead the metadata.
func (h *Hub) HoldLinks(ctx context.Context) error { return h.metadata.HoldLinks(ctx) }

// Apply brings objects to their wanted state, and returns the result of each, in the order of changes. When it returns, they are
// durable and in force. The error concerns all of them. It is one change of the metadata unless it is large; see portion.go.
func (h *Hub) Apply(ctx context.Context, owner string, changes []object.Change, o ApplyOptions) ([]object.Result, error) {
	if !slices.ContainsFunc(changes, func(c object.Change) bool { return c.Kind.IsOfFleet() }) || catalog.IsAtomic(changes) { // see atomicKinds
		return h.editor().applyChecked(ctx, owner, changes, o)
	}
	fleets := h.fleets.Load()
	if fleets == nil {
		return nil, errcode.Errorf(errcode.Unavailable, "the registries of devices have not started: try again")
	}
	if err := h.node.AwaitLease(ctx); err != nil { // for the objects that this node has
		return nil, err
	}
	return (*fleets).Apply(ctx, owner, changes, o.DryRun, func(checked []object.Change) ([]object.Result, error) {
		return h.editor().applyChecked(ctx, owner, checked, o)
	})
}

// applyChecked is Hub.Apply behind the checks of Fleets.
func (h editor) applyChecked(ctx context.Context, owner string, changes []object.Change, o ApplyOptions) ([]object.Result, error) {
	changes, err := h.Secrets().prepare(changes)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(changes, isUser) {
		if changes, err = keyring(h).seal(changes); err != nil {
			return nil, err
		}
	}
	r := metadata.Request{Owner: owner, Changes: changes, DryRun: o.DryRun, IfEmpty: o.IfEmpty}
	var results []object.Result
	if !o.DryRun && (slices.ContainsFunc(changes, isUser) || changesOnlyGuest(changes)) {
		results, err = h.applyToUsers(ctx, r, o.KeepGuest)
	} else {
		results, err = h.applyInPortions(ctx, r)
	}
	if err == nil && !o.DryRun {
		err = h.bindVirtualTopics(ctx, results)
	}
	if err == nil && !o.DryRun {
		err = h.awaitPolicyRounds(ctx, results)
	}
	return results, err
}

// A Catalog shows the declared objects of a broker; see metadata.Store. They change through Hub.Apply.
type Catalog interface {
	Get(k object.Key) (object.Object, bool)
	List(owner string, kind object.Kind) ([]object.Object, uint64)
	In(vhost string, kind object.Kind) []*object.Object
	Select(owner string, kind object.Kind, buckets map[int]bool) ([]object.Object, uint64)
	Digests(owner string) (map[object.Kind]catalog.Digest, uint64, error)
	BucketDigests(owner string, kind object.Kind) ([]catalog.Digest, uint64, error)
	Changes(ctx context.Context, revision uint64) ([]catalog.Change, error)
	Users() (all, administrators int)
	Revision() uint64
	Skipped() uint64
	HadPlainSecrets() bool
	FeatureLevel() feature.Level
	RaiseFeatureLevel(ctx context.Context, level feature.Level) error
}

// Catalog returns the declared objects.
func (h *Hub) Catalog() Catalog { return h.metadata }

// An editor is the hub as it changes its catalogue, for administrators and for clients.
type editor struct{ *Hub }

func (h *Hub) editor() editor { return editor{h} }

// OwnerOf returns the owner of an object of the catalogue; empty when it has none, or when there is no such object.
func (h *Hub) OwnerOf(k object.Key) string {
	o, _ := h.metadata.Get(k)
	return o.Owner
}

// runtime is the hub as package metadata sees it.
type runtime struct{ *Hub }

var _ metadata.Runtime = runtime{}

// Install applies changes of the catalogue to the running broker.
func (r runtime) Install(_ context.Context, changes []catalog.Change) {
	before := r.authority.Generation()
	var deadline time.Time
	if r.metadata.FeatureLevel() >= feature.Fates { // the request of an older member would not wait for a round in the background
		deadline = time.Now().Add(followTimeout)
	}
	r.install(changes, deadline)
	if r.authority.Generation() != before {
		r.ReviewRights()
	}
}

// FollowFeatureLevel passes a new feature level on to the shards and the queues.
func (r runtime) FollowFeatureLevel() {
	r.store.FollowFeatureLevel()
	r.followFeatureLevel()
}

// DeleteUnbound deletes the exchanges that were removed with their last binding.
func (r runtime) DeleteUnbound(hosts []string) error {
	for _, name := range hosts {
		if v, err := r.VirtualHost(name); err == nil {
			if err := v.Exchanges.deleteUnbound(); err != nil {
				return err
			}
		}
	}
	return nil
}
