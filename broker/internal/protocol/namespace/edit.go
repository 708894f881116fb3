package namespace

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Every change reads objects of the catalogue, and then makes one hub.Edit that names their revisions. The loser of a race begins again,
// and so finds the winner's objects.

const (
	maxAttempts = 20
	// retryInterval is how much the pause grows with each attempt. This node may not have the winner's change yet.
	retryInterval = 5 * time.Millisecond
)

// retry repeats a change while it loses races.
func retry(ctx context.Context, change func() error) error {
	for attempt := 1; ; attempt++ {
		err := change()
		if !errors.Is(err, hub.ErrChanged) || attempt == maxAttempts || !syncs.Sleep(time.Duration(attempt)*retryInterval, ctx.Done()) {
			return err
		}
	}
}

func (ns Namespace) edit(ctx context.Context, e hub.Edit) error {
	if e.Recorder = ns.recorder; ns.Access != nil {
		e.Recorder = ns.Access.Recorder()
	}
	return ns.Host.Edit(ctx, e)
}

// stored returns an object of the catalogue. A missing one has only its key.
func (ns Namespace) stored(kind object.Kind, name string) (o object.Object, ok bool) {
	key := object.Key{Kind: kind, VirtualHost: ns.Host.Name(), Name: name}
	o, ok = ns.Hub.Catalog().Get(key)
	o.Key = key
	return o, ok
}

// storedEntity returns the object of an entity.
func (ns Namespace) storedEntity(e *Entity) (object.Object, error) {
	o, ok := ns.stored(e.objectKind(), e.Name)
	switch {
	case ok:
		return o, nil
	case e.Queue != nil && !e.Queue.Spec().Durable:
		return o, errTransient(e.Name)
	}
	return o, ErrNotFound(e.Name)
}

func (e *Entity) objectKind() object.Kind {
	if e.Kind == Topic {
		return object.KindExchange
	}
	return object.KindQueue
}

func (ns Namespace) creation(kind object.Kind, name string, spec any) object.Change {
	return replacement(object.Object{Key: object.Key{Kind: kind, VirtualHost: ns.Host.Name(), Name: name}}, spec)
}

func replacement(o object.Object, spec any) object.Change {
	wanted, err := object.New(o.Kind, o.VirtualHost, o.Name, spec)
	if err != nil {
		panic(fmt.Sprintf("spec of %s is not plain data: %v", o.Key, err))
	}
	return object.Change{Object: wanted, IfRevision: &o.Revision}
}

func deletion(o object.Object) object.Change {
	return object.Change{Object: object.Object{Key: o.Key, ID: o.ID, Spec: o.Spec}, Delete: object.DeleteAlways, IfRevision: &o.Revision}
}

// absence returns the change that only demands that an object does not exist.
func absence(k object.Key) object.Change { return deletion(object.Object{Key: k, Spec: []byte("{}")}) }

// ErrOwned is the cause of the error for a change of an object that has an owner, such as the operator.
var ErrOwned = errors.New("it has an owner")

func checkUnowned(o object.Object) error {
	if o.Owner == "" {
		return nil
	}
	owner := fmt.Sprintf("%q", o.Owner)
	if o.Ref != "" {
		owner += " (" + o.Ref + ")"
	}
	return errcode.Wrapf(errcode.Precondition, ErrOwned, "%s belongs to %s: change or delete it there", o.Key, owner)
}

func errTransient(name string) error {
	return errcode.Errorf(errcode.Precondition, "'%s' is a transient queue, which only the protocol that has declared it can change", name)
}

func invalid(format string, args ...any) error {
	return errcode.Errorf(errcode.Invalid, format, args...)
}
