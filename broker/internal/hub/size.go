package hub

import (
	"bytes"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/arguments"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The memory of declared objects is counted in VirtualHost.objects, by those who hold it: an object of the catalogue when it is
// installed, a queue while it has its name, and exchanges and bindings by the router. Global parameters and bans are in Hub.parameters.
// Users are in Hub.users. Virtual hosts themselves are not counted: only administrators make them.

// The memory of the parts of objects, in bytes. TestObjectsCountAsMuchAsTheyHold compares them with the heap.
const (
	queueBytes  = 1536 // in the virtual host and in its shard, without messages
	authorBytes = 64
)

// objectsShare is the part of the budget that the objects of a virtual host may have however full it is. Messages must not keep
// out the consumer's queue, or the policy, that would remove them.
const objectsShare = 64

// storedSize returns the memory of an object of the catalogue, without its running queue, exchange or binding; zero for nil.
func storedSize(o *object.Object) int64 {
	if o == nil {
		return 0
	}
	size := catalog.StoredSize(o)
	for _, author := range o.Authors {
		size += int64(authorBytes + len(author) + auth.Identity(author).MemoryBytes())
	}
	return size
}

// runningSize returns the memory of a running exchange, queue or binding, whose name is its key; zero for other kinds.
func runningSize(kind object.Kind, name string, args object.Arguments) int64 {
	switch kind {
	case object.KindExchange:
		return router.ExchangeSize(name, args)
	case object.KindQueue:
		return queueBytes + int64(len(name)) + args.Size() + queue.PrioritiesSize(arguments.MaxPriority(args))
	case object.KindBinding:
		return router.BindingSize(name, args)
	}
	return 0
}

func queueSize(q *Queue) int64 { return runningSize(object.KindQueue, q.Name(), q.Spec().Arguments) }

// totalSize returns all memory of an object of the catalogue; zero for nil.
func totalSize(o *object.Object) int64 {
	if o == nil {
		return 0
	}
	var args object.Arguments
	switch name := o.Name; {
	case !bytes.Contains(o.Spec, []byte(`"arguments"`)):
		return storedSize(o) + runningSize(o.Kind, name, nil)
	case o.Kind == object.KindExchange:
		args = catalog.Stored[object.ExchangeSpec](o).Arguments
	case o.Kind == object.KindQueue:
		args = catalog.Stored[object.QueueSpec](o).Arguments
	case o.Kind == object.KindBinding:
		args = catalog.Stored[object.BindingSpec](o).Arguments
	}
	return storedSize(o) + runningSize(o.Kind, o.Name, args)
}

// checkRoom returns why the objects of a virtual host may not grow by a size.
func (h *Hub) checkRoom(objects *budget.Account, size int64) error {
	if objects.Used()+size <= h.Budget().Limit()/objectsShare {
		return nil
	}
	return objects.Check(size, "declarations")
}

// admit checks the form and the memory of an exchange, queue or binding that a client is about to create, durable or not.
func (v *VirtualHost) admit(kind object.Kind, name string, args object.Arguments) error {
	if err := catalog.CheckTransient(kind, name, args); err != nil {
		return precondition(err)
	}
	return v.hub.checkRoom(v.objects, newSize(kind, name, args))
}

// newSize returns the most memory that a client's declaration needs, so that the catalogue seldom refuses what admit has not.
func newSize(kind object.Kind, name string, args object.Arguments) int64 {
	return 2*runningSize(kind, name, args) + catalog.ObjectBytes + catalog.ParentBytes
}

// admitBinding is admit for a binding, which is not refused if it exists.
func (xs *Exchanges) admitBinding(b Binding, q *Queue) error {
	if err := catalog.CheckTransient(object.KindBinding, "", b.Arguments); err != nil {
		return precondition(err)
	}
	size := newSize(object.KindBinding, b.Key, b.Arguments)
	if xs.host.objects.Fits(size) || xs.host.router.Has(routerBinding{Source: b.Source, Target: q, ToExchange: b.ToExchange, Exchange: b.Destination, Key: b.Key, Arguments: b.Arguments}) {
		return nil
	}
	return xs.hub.checkRoom(xs.host.objects, size)
}

// Admission returns the check of the memory, and of the work of patterns, that the objects of one draft need together.
func (r runtime) Admission() catalog.Admission {
	steps := make(map[string]int64) // that the draft adds, by virtual host
	return func(before, wanted *object.Object, planned int64) (int64, error) {
		more := patternSteps(wanted) - patternSteps(before)
		if more > 0 {
			if err := r.checkPatternSteps(wanted.VirtualHost, steps[wanted.VirtualHost]+more); err != nil {
				return 0, err
			}
		}
		steps[wanted.VirtualHost] += more
		if wanted.Kind == object.KindVirtualHost {
			return 0, nil
		}
		if wanted.Kind == object.KindUser && (before != nil || slices.Contains(catalog.Stored[object.UserSpec](wanted).Tags, "administrator")) {
			return 0, nil // a full budget must not keep an administrator out, or keep a leaked password in force
		}
		if wanted.Kind == object.KindBan && !catalog.Stored[object.BanSpec](wanted).Automatic {
			return 0, nil // its clients may be what has filled the budget
		}
		if wanted.IsLoginRelease() {
			return 0, nil // the consumers that it admits make room
		}
		growth := totalSize(wanted) - totalSize(before)
		if growth <= 0 {
			return 0, nil
		}
		var objects *budget.Account
		if wanted.Kind == object.KindUser {
			objects = r.users
		} else if !wanted.Kind.InVirtualHost() {
			objects = r.parameters
		} else if v, err := r.VirtualHost(wanted.VirtualHost); err == nil {
			objects = v.objects
		} else { // the draft creates it, too
			objects = r.Budget().Open(budget.Objects, wanted.VirtualHost)
			defer objects.Close()
		}
		return growth, r.checkRoom(objects, planned+growth)
	}
}
