package hub

import (
	"context"
	"errors"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Every node makes one change of the catalogue at a time, and renews its lease only while it keeps up with them. So the caller's node
// cuts a large change into portions. Each waits its turn behind the changes of other clients, and passes the barrier before the next.

const (
	// maxWhole is the largest change that is made as a whole, in objects; see metadata.Store.Weight.
	maxWhole = 1000
	// portionSize is the size of the portions of a larger one.
	portionSize = 100
)

// applyInPortions applies a request of any size, and returns the result of each change.
func (h editor) applyInPortions(ctx context.Context, r metadata.Request) ([]object.Result, error) {
	if catalog.IsAtomic(r.Changes) {
		return h.applyAtomically(ctx, r)
	}
	a := catalog.Arrange(r.Changes)
	portions := [][]int{a.Order}
	if h.metadata.Weight(a.Changes...) > maxWhole && !r.DryRun { // a later portion of a dry run would miss the objects of the earlier ones
		a.DeleteLast()
		portions = a.Portions(portionSize, h.metadata.Weight)
	}
	done := 0
	for _, portion := range portions {
		r.Changes = make([]object.Change, len(portion))
		for i, at := range portion {
			r.Changes[i] = a.Changes[at]
			r.Changes[i].ID = 0 // the id of an object which the caller has listed means nothing
		}
		results, err := h.applyPortion(ctx, r)
		if err != nil {
			return nil, afterPortions(err, done)
		}
		for i, at := range portion {
			a.Results[at] = results[i]
		}
		ctx, done = context.WithoutCancel(ctx), done+len(portion)
	}
	return a.Results, nil
}

// atomicKinds are the kinds whose changes the catalogue decides alone, without the locks of queues and names.
var atomicKinds = []object.Kind{object.KindUser, object.KindPermission, object.KindRole, object.KindRule, object.KindGlobalParameter}

// applyAtomically applies a request that must not be cut.
func (h editor) applyAtomically(ctx context.Context, r metadata.Request) ([]object.Result, error) {
	isUnfit := func(c object.Change) bool {
		return !slices.Contains(atomicKinds, c.Kind) || c.Delete != "" && c.Delete != object.DeleteAlways
	}
	if len(r.Changes) > maxWhole || slices.ContainsFunc(r.Changes, isUnfit) {
		return nil, errcode.Errorf(errcode.Invalid, "a request with ifRevision may have %d changes of the kinds %v, and no deletion on a condition", maxWhole, atomicKinds)
	}
	r.Changes = slices.Clone(r.Changes)
	for i := range r.Changes {
		r.Changes[i].ID = 0 // as in applyInPortions
	}
	return h.transport.apply(ctx, r)
}

func (h editor) applyPortion(ctx context.Context, r metadata.Request) ([]object.Result, error) {
	tolls, err := h.thin(ctx, r)
	if err != nil {
		return nil, err
	}
	results, err := h.transport.apply(ctx, r)
	for i := range results {
		if t, thinned := tolls[results[i].Key]; thinned && results[i].Outcome == object.Deleted {
			results[i].Bindings += t.Bindings
			results[i].Data.GroupStates = max(results[i].Data.GroupStates, t.Data.GroupStates)
			results[i].Messages, results[i].Consumers = max(results[i].Messages, t.Messages), max(results[i].Consumers, t.Consumers)
		}
	}
	return results, err
}

// thin precedes a request. Where an unconditional deletion would take more than maxWhole objects with it, it deletes most of them in
// portions, and returns the toll of that. A conditional deletion is never cut: if it is refused, it must have changed nothing.
func (h editor) thin(ctx context.Context, r metadata.Request) (tolls map[object.Key]object.Toll, err error) {
	for _, c := range r.Changes {
		if c.Delete != object.DeleteAlways || r.DryRun || h.metadata.Dependents(c.Key) <= maxWhole {
			continue
		}
		if tolls == nil {
			tolls = make(map[object.Key]object.Toll)
		}
		if tolls[c.Key], err = h.deleteDependents(ctx, r, c); err != nil {
			return nil, err
		}
	}
	return tolls, nil
}

func (h editor) deleteDependents(ctx context.Context, r metadata.Request, c object.Change) (t object.Toll, err error) {
	if err := h.node.AwaitLease(ctx); err != nil { // an old catalogue may allow a deletion that the leader refuses
		return t, err
	}
	if v, err := h.VirtualHost(c.Name); err == nil && c.Kind == object.KindVirtualHost {
		t = v.losses()
	}
	// Clients may declare objects as fast as they go, so the first count limits the portions.
	for done, all := 0, h.metadata.Dependents(c.Key); done < all && h.metadata.Dependents(c.Key) > portionSize; {
		portion := h.metadata.Thin(r, c, portionSize)
		if len(portion) == 0 {
			break
		}
		results, err := h.node.Submit(ctx, h.clientRequest(portion...))
		if err != nil {
			return t, afterPortions(err, done)
		}
		for _, result := range results {
			if t.Bindings += result.Bindings; result.Kind == object.KindBinding && result.Outcome == object.Deleted {
				t.Bindings++
			}
		}
		ctx, done = context.WithoutCancel(ctx), done+len(portion)
	}
	return t, nil
}

// afterPortions returns the error of a portion that follows a number of changes.
func afterPortions(err error, done int) error {
	if done == 0 || errors.Is(err, errcode.ErrClosed) {
		return err
	}
	return errcode.Wrapf(errcode.Unavailable, err, "%d changes are made; repeat the request for the others, of which the next failed: %v", done, err)
}
