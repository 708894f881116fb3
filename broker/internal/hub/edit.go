package hub

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// An Edit is a client's change of durable exchanges, queues and bindings that is made as a whole or not at all.
type Edit struct {
	// Changes all have an IfRevision. With revision zero, a wanted object must also have no namesake (see package catalog), and a deletion
	// only demands that there is no such object.
	Changes []object.Change
	// InPlace lets the changes alter exchanges and queues, and fails for objects with an owner. Without it, a wanted exchange or queue
	// that exists stays as it is.
	InPlace  bool
	Recorder auth.Recorder // may be nil
}

// ErrChanged is the cause of the error of an edit that expects another revision of an object, or refers to an object that is gone.
var ErrChanged = errors.New("an object has changed")

// Edit makes an edit within the limits of the virtual host. The caller has checked the permissions.
func (v *VirtualHost) Edit(ctx context.Context, e Edit) error {
	r, deletions := metadata.Request{Owner: clientOwner, Changes: e.Changes}, metadata.Request{Owner: clientOwner}
	if e.InPlace {
		r.Owner = ""
	}
	for _, c := range e.Changes {
		switch isNew := *c.IfRevision == 0; {
		case isNew && c.Delete == "" && c.Kind == object.KindQueue:
			if err := v.Queues.checkRoom(c.Name); err != nil {
				return err
			}
		case !isNew && c.Delete != "":
			deletions.Changes = append(deletions.Changes, c)
		}
	}
	if _, err := v.hub.editor().thin(ctx, deletions); err != nil {
		return err
	}
	results, err := v.hub.node.Submit(ctx, r)
	e.record(results, err)
	if err == nil && slices.Contains([]object.Reason{object.ReasonChanged, object.ReasonMissing}, results[0].Reason) {
		return errcode.Wrap(errcode.Unavailable, "other clients change the same objects: try again", ErrChanged)
	}
	return outcome(results, err)
}

// record writes the changes that an edit has made, or may have made, into the audit log.
func (e Edit) record(results []object.Result, err error) {
	if e.Recorder == nil {
		return
	}
	for i, c := range e.Changes {
		wanted := object.Created
		if c.Delete != "" {
			wanted = object.Deleted
		} else if *c.IfRevision != 0 {
			wanted = object.Updated
		}
		isCondition := wanted == object.Deleted && *c.IfRevision == 0 || wanted == object.Updated && !e.InPlace
		if isCondition || err == nil && results[i].Outcome != wanted {
			continue
		}
		kind := strings.ToLower(string(c.Kind))
		var details []any
		if c.Kind != object.KindBinding {
			details = append(details, kind, c.Name)
		}
		if c.Kind == object.KindBinding || c.Delete == "" {
			details = append(details, "spec", c.Spec)
		}
		recordAttempt(e.Recorder, err, kind+" "+string(wanted), details...)
	}
}

// A Named is an exchange of the catalogue, or a queue that is not exclusive.
type Named struct {
	Name      string
	Queue     *Queue           // nil for an exchange
	Arguments object.Arguments // without policies; they must not be changed
}

// FindAnyCase returns the exchange or queue with a name, or else a durable one with the name in another case. An exchange comes before a
// queue. It checks no permission. In a cluster no node contradicts the result afterwards.
func (v *VirtualHost) FindAnyCase(ctx context.Context, name string) (n Named, ok bool, err error) {
	if err := v.hub.node.AwaitLease(ctx); err != nil {
		return n, false, err
	}
	n, revision, ok := v.lookUpAnyCase(name)
	return n, ok, v.hub.node.AwaitVisibleAt(ctx, revision)
}

// lookUpAnyCase is FindAnyCase that does not wait. The revision is zero unless it has found an object of the catalogue.
func (v *VirtualHost) lookUpAnyCase(name string) (n Named, revision uint64, ok bool) {
	o, declared := v.hub.metadata.GetAnyCase(v.Name(), name)
	if declared && o.Kind == object.KindExchange {
		if spec, ok := v.router.Exchange(o.Name); ok {
			return Named{Name: o.Name, Arguments: spec.Arguments}, o.Revision, true
		}
		return n, 0, false // it is not in force yet
	}
	if declared {
		name = o.Name
	}
	if q := v.Queues.Lookup(name); q != nil && !q.Exclusive() {
		return Named{Name: name, Queue: q, Arguments: q.Spec().Arguments}, o.Revision, true
	}
	return n, 0, false
}

// IsTaken reports whether a queue or an exchange has a name, be it transient or built in, or a durable one has it in another case.
func (v *VirtualHost) IsTaken(name string) bool {
	_, isExchange := v.router.Exchange(name)
	_, _, found := v.lookUpAnyCase(name)
	return found || isExchange || v.Queues.Lookup(name) != nil
}
