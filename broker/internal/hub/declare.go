package hub

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// QueueDeclaration is a request for a queue. With an empty name the broker makes one up.
type QueueDeclaration struct {
	Name      string
	Spec      object.QueueSpec
	Exclusive bool
	Passive   bool
	// Implicit means that the front end has chosen the name, for a subscription or a temporary destination of the client. The client then
	// needs no permission on that name.
	Implicit bool
	Origin   uint64 // the declaring connection
	Gone     func() // for a new transient queue: called after its removal. It must not call the hub

	authors   []string
	generated bool // the broker has made the name up
}

// declareAttempts is how often a declaration makes a queue that other clients delete at once, before it fails.
const declareAttempts = 100

// Declare creates a queue unless it exists as declared, and returns it. One that is about to be removed counts
// as gone, so that the returned queue stays until there is another reason to remove it.
func (qs *Queues) Declare(ctx context.Context, access *auth.Access, d QueueDeclaration) (*Queue, error) {
	q, err := qs.declare(ctx, access, d)
	if err != nil || d.Passive {
		return q, err
	}
	if err := qs.takeOver(ctx, access, q); err != nil {
		return nil, err
	}
	return q, qs.BindVirtualTopic(ctx, access, q.Name(), d.Origin)
}

func (qs *Queues) declare(ctx context.Context, access *auth.Access, d QueueDeclaration) (*Queue, error) {
	d.Spec.Arguments = catalog.WithoutUndefinedType(d.Spec.Arguments)
	d.generated = !d.Passive && d.Name == ""
	if d.generated {
		d.Name = "amq.gen-" + randomName()
	}
	if !d.Passive {
		if !d.Implicit {
			if err := access.Configure(auth.OnQueue, d.Name); err != nil {
				return nil, err
			}
		}
		qs.hub.Stats().Churn.QueuesDeclared.Add(1)
	}
	for attempt := 0; ; attempt++ {
		q, err := qs.declared(ctx, access, d)
		if q != nil || err != nil {
			return q, err
		}
		if d.Passive || d.generated && attempt > 0 || attempt == declareAttempts {
			return nil, qs.host.notFound("queue", d.Name)
		}
		if err := qs.mayMake(access, d); err != nil {
			return nil, err
		}
		if queueForwards(d.Spec.Arguments, "x-") {
			d.authors = forwardersOf(access)
		}
		if q, err := qs.make(ctx, access.Recorder(), d); q != nil || err != nil {
			return q, err
		}
	}
}

// mayMake returns why a client may not make the queue of a declaration.
func (qs *Queues) mayMake(access *auth.Access, d QueueDeclaration) error {
	if !d.generated && strings.HasPrefix(d.Name, "amq.") {
		return errcode.Errorf(errcode.Refused, "queue name '%s' contains reserved prefix 'amq.*'", d.Name)
	}
	if err := qs.mayDeadLetter(access, d.Name, d.Spec.Arguments); err != nil {
		return err
	}
	if err := qs.mayReadVirtualTopic(access, d.Name); err != nil {
		return err
	}
	if err := qs.checkRoom(d.Name); err != nil {
		return err
	}
	return qs.host.admit(object.KindQueue, d.Name, d.Spec.Arguments)
}

// checkRoom checks whether the virtual host may have one more queue. The catalogue checks the durable ones again;
// transient queues, which it does not know, are counted only here.
func (qs *Queues) checkRoom(name string) error {
	spec := qs.hub.hostSpec(qs.host.Name())
	if spec.NoQueues {
		return errcode.Errorf(errcode.TooMany, "cannot declare queue '%s' in vhost '%s': its noQueues is set", name, qs.host.Name())
	}
	qs.mu.RLock()
	n := len(qs.byName) - qs.replies
	if q := qs.byName[name]; q != nil && q.Ephemeral().Home().Away() { // a declaration seizes it
		n--
	}
	qs.mu.RUnlock()
	if spec.MaxQueues > 0 && n >= spec.MaxQueues {
		return errcode.Errorf(errcode.TooMany, "cannot declare queue '%s' in vhost '%s': queue limit in vhost '%s' (%d) is reached", name, qs.host.Name(), qs.host.Name(), spec.MaxQueues)
	}
	return nil
}

// declared returns the queue of a declaration, or nil if there is none, and renews its x-expires.
func (qs *Queues) declared(ctx context.Context, access *auth.Access, d QueueDeclaration) (*Queue, error) {
	if d.Passive {
		if err := maySeeQueue(access, d.Name); err != nil {
			return nil, err
		}
	}
	for {
		q, err := qs.search(ctx, d.Name, d.Origin)
		if errcode.CodeOf(err) == errcode.Locked && !d.Passive {
			if err := qs.seize(ctx, access, d, err); err != nil {
				return nil, err
			}
			continue
		}
		if q == nil {
			return nil, err
		}
		var differs error
		if !d.Passive {
			differs = equivalent(q, d, qs.host.equivalence())
		}
		exists := q.Redeclare
		if differs != nil {
			exists = q.Exists
		}
		switch there, err := exists(); {
		case err != nil:
			return nil, err
		case there && differs != nil:
			return nil, differs
		case there:
			return q, nil
		}
		qs.awaitCatalogue(q)
	}
}

// declareOwn returns a queue that the broker itself needs, and makes it as a durable one if there is none.
func (qs *Queues) declareOwn(name string) (*Queue, error) {
	if q := qs.Lookup(name); q != nil {
		return q, nil
	}
	_, err := qs.make(context.Background(), nil, QueueDeclaration{Name: name, Spec: object.QueueSpec{Durable: true}})
	return qs.Lookup(name), err
}

// make makes a queue unless there is one of its name. If it returns neither a queue nor an error, the caller looks for it.
func (qs *Queues) make(ctx context.Context, record auth.Recorder, d QueueDeclaration) (*Queue, error) {
	durable := d.Spec.Durable && !d.Exclusive
	_, named := d.Spec.Arguments[object.QueueType]
	if durable {
		d.Spec.Arguments = catalog.WithDefaultType(d.Spec, qs.hub.hostSpec(qs.host.Name()).DefaultQueueType)
	} else {
		record = nil
	}
	_, typed := d.Spec.Arguments[object.QueueType]
	d.Spec.TypeIsDefault = typed && !named && qs.hub.metadata.FeatureLevel() >= feature.Fates
	if node := qs.hub.store.Ephemerals(); node != nil && d.Exclusive {
		return qs.makeEphemeral(ctx, node, d)
	}
	if qs.hub.node.Catalogues(durable) {
		return qs.makeInCatalogue(ctx, record, d)
	}
	return qs.makeUnannounced(d)
}

// makeUnannounced is make for a queue that only this process knows.
func (qs *Queues) makeUnannounced(d QueueDeclaration) (*Queue, error) {
	q, err := qs.makeInMemory(d, nil)
	if q != nil {
		q.Unwrap().Removal().BeginExpiry()
	}
	return q, err
}

// makeInMemory makes a queue that no log has, unless there is one of its name. Announce is nil unless the queue is ephemeral,
// and is called under the lock that gives the queue its name.
func (qs *Queues) makeInMemory(d QueueDeclaration, announce func(*Queue)) (*Queue, error) {
	if err := catalog.CheckQueue(d.Spec, qs.hub.strictness()); err != nil {
		return nil, precondition(err)
	}
	var identity shard.Identity
	if announce == nil { // otherwise the declaration may yet fail
		identity.OnRemoved = d.Gone
	}
	if d.Exclusive {
		identity.Exclusive = d.Origin
	}
	seen := qs.host.policyChanges.Load()
	q := qs.newQueue(d.Name, d.Spec, identity)
	faster := false // another connection has declared it meanwhile
	qs.claimName(object.KindQueue, d.Name, func() {
		if faster = qs.byName[d.Name] != nil; faster {
			return
		}
		if announce != nil {
			announce(q)
		}
		qs.addLocked(q)
		qs.setAuthors(q, d.authors)
		qs.host.router.Post(func(r *routerTable) { r.AddQueue(d.Name, q) })
	})
	if faster {
		return nil, nil
	}
	if qs.host.policyChanges.Load() != seen { // followPolicies may have missed the queue
		qs.configure(q)
	}
	return q, nil
}

// makeInCatalogue is make for a queue that is an object of the catalogue.
func (qs *Queues) makeInCatalogue(ctx context.Context, record auth.Recorder, d QueueDeclaration) (*Queue, error) {
	o, err := object.New(object.KindQueue, qs.host.Name(), d.Name, d.Spec)
	if err != nil {
		return nil, err
	}
	o.Authors = qs.hub.storable(d.authors)
	r := qs.hub.editor().clientRequest(object.Change{Object: o})
	results, err := qs.hub.node.Submit(ctx, r)
	recordChange(record, object.Change{Object: o}, results, err)
	switch {
	case err != nil:
		return nil, err
	case results[0].Outcome == object.Created:
		return qs.created(d, results[0].Revision), nil
	case results[0].Reason == object.ReasonInequivalent, qs.Lookup(d.Name) != nil: // another client has declared it meanwhile
		return nil, nil
	}
	return nil, outcome(results, nil)
}

// created returns the queue with an id, which a declaration has made. If another client has deleted it already, it returns one
// that has ended: making it again would let one declaration take effect twice.
func (qs *Queues) created(d QueueDeclaration, id uint64) *Queue {
	q := qs.Lookup(d.Name)
	if q == nil || q.Identity() != id || !qs.confirm(q, d.Gone) {
		q = qs.host.state.NewQueue(d.Name, d.Spec, shard.Identity{OnRemoved: d.Gone})
		q.End()
	}
	return q
}

func randomName() string {
	var b [16]byte
	rand.Read(b[:])
	return base64.RawURLEncoding.EncodeToString(b[:])
}
