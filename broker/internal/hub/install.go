package hub

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/metadata"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/model/rule"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// install applies changes of the catalogue to the running broker. After the deadline, policies are matched in the background;
// zero is no deadline.
func (r runtime) install(changes []catalog.Change, deadline time.Time) {
	r.authority.Expect(changes)
	policies := make(pendingPolicies)
	for _, c := range changes {
		if c.After != nil && catalog.IsTopology(c.After.Kind) {
			policies.follow(deadline) // a new queue or exchange begins with their settings
		}
		r.reportInstallation(c, r.installChange(c, policies))
		r.authority.Update(c)
		r.metadata.CountChangeStep()
	}
	policies.follow(deadline)
}

// reportInstallation logs an error. The catalogue checked the change: the remaining errors are races with transient objects of the
// same name.
func (r runtime) reportInstallation(c catalog.Change, err error) {
	if err != nil && !r.stopping() {
		r.logger.Error("cannot apply metadata change", "revision", c.Revision, "error", err)
	}
}

func (r runtime) installChange(c catalog.Change, policies pendingPolicies) error {
	o := c.Object()
	if c.IsRenewal() && slices.Equal(c.Before.Authors, c.After.Authors) {
		return nil
	}
	switch o.Kind {
	case object.KindVirtualHost:
		return r.installHost(c)
	case object.KindUser:
		r.users.Add(storedSize(c.After) - storedSize(c.Before))
		return nil // package auth reads it
	case object.KindGlobalParameter, object.KindBan:
		r.parameters.Add(storedSize(c.After) - storedSize(c.Before))
		return nil
	}
	v, err := r.VirtualHost(o.VirtualHost)
	if err != nil {
		if c.After == nil {
			return nil // it was deleted with its virtual host
		}
		return err
	}
	v.objects.Add(storedSize(c.After) - storedSize(c.Before))
	if o.Kind.IsOfFleet() {
		v.documents.Declare(o.Key, c.After)
	}
	switch o.Kind {
	case object.KindExchange:
		v.directory.follow(c)
		return v.Exchanges.install(c, o)
	case object.KindQueue:
		v.directory.follow(c)
		return v.Queues.install(c, o)
	case object.KindBinding:
		return v.Exchanges.installBinding(c, o)
	case object.KindTopicPolicy, object.KindPolicy, object.KindOperatorPolicy:
		policies[v] = append(policies[v], c)
		v.patternSteps.Add(patternSteps(c.After) - patternSteps(c.Before))
	case object.KindTrace:
		v.installTrace(c)
	case object.KindRule:
		v.eventDemand.set(o.Key, eventsOfRule(c.After)...)
	}
	return nil
}

func (r runtime) installHost(c catalog.Change) error {
	if c.After == nil {
		r.removeHost(c)
		r.transport.installDrop(c.Before.Name)
		return nil
	}
	spec, err := object.Decode[object.VirtualHostSpec](*c.After)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	v := r.hosts[c.After.Name]
	if v == nil {
		v = r.newHost(c.After.Name, c.After.ID)
		r.hosts[c.After.Name] = v
	}
	v.eventDemand.set(c.After.Key, spec.Events...)
	v.publishers.SetKeepsDots(spec.TopicMapping.KeepsDots())
	return nil
}

// removeHost removes a virtual host, and has the shards drop its data; see awaitDrop.
func (r runtime) removeHost(c catalog.Change) {
	name, dropped := c.Before.Name, make(chan struct{})
	r.mu.Lock()
	v := r.hosts[name]
	if v == nil {
		r.mu.Unlock()
		return
	}
	delete(r.hosts, name)
	r.drops[name] = dropped
	r.mu.Unlock()
	v.objects.Close()
	v.state.Remove()
	wait := v.state.Drop()
	r.running.Go(func() { // ends when its queues and sessions are gone
		r.reportInstallation(c, wait())
		r.mu.Lock()
		delete(r.drops, name)
		r.mu.Unlock()
		close(dropped)
		v.end()
	})
}

// awaitDrop returns when the logs have no data of a deleted virtual host that a new one of its name would get.
func (h *Hub) awaitDrop(name string) {
	h.mu.RLock()
	dropped := h.drops[name]
	h.mu.RUnlock()
	if dropped != nil {
		<-dropped
	}
}

// end removes all objects of a deleted virtual host.
func (v *VirtualHost) end() {
	queues := v.Queues.Append(nil)
	for _, q := range queues {
		v.Queues.remove(q)
	}
	v.producers.EndAll()
	v.sessions.EndAll()
}

func (xs *Exchanges) install(c catalog.Change, o *object.Object) error {
	spec, err := object.Decode[object.ExchangeSpec](*o)
	if err != nil {
		return err
	}
	switch {
	case c.After == nil:
		xs.postChange(c, func(r *routerTable) error {
			if now, there := r.Exchange(o.Name); !there || !xs.hub.node.Catalogues(now.Durable) && c.Lifetime == nil {
				return nil // it was deleted with its last binding
			}
			return r.Delete(o.Name, false)
		})
	case c.Before == nil:
		xs.expect(spec)
		xs.postChange(c, func(r *routerTable) error { return r.Declare(o.Name, spec) })
		xs.setAuthor(o.Name, o.Author())
		xs.followPolicies(o.Name, spec)
	default:
		xs.host.router.Post(func(r *routerTable) { r.SetArguments(o.Name, spec.Arguments) })
		if o.Author() != c.Before.Author() {
			xs.setAuthor(o.Name, o.Author())
			xs.followPolicies(o.Name, spec)
		}
	}
	return nil
}

// postChange changes the router for a change of the catalogue. The changes of all other virtual hosts wait meanwhile, so it does
// not wait for the router.
func (xs *Exchanges) postChange(c catalog.Change, change func(*routerTable) error) {
	xs.host.router.Post(func(r *routerTable) { runtime{xs.hub}.reportInstallation(c, change(r)) })
}

func (qs *Queues) install(c catalog.Change, o *object.Object) error {
	spec, err := object.Decode[object.QueueSpec](*o)
	if err != nil {
		return err
	}
	q := qs.Lookup(o.Name)
	if q != nil && q.Ephemeral() != nil && c.After != nil {
		q = nil // addDeclared takes its name
	}
	switch {
	case c.After == nil && q != nil && q.Identity() == c.Before.ID:
		qs.removeBy(q, (*Queue).StartEnd)
	case c.After != nil && q == nil:
		qs.addDeclared(o, spec, c.Lifetime)
	case c.After != nil && c.Before == nil:
		return fmt.Errorf("queue %q in vhost %q exists as a transient queue of a client", o.Name, qs.host.Name())
	case c.After != nil: // its object has changed
		before := queueSize(q)
		q.SetSpec(spec)
		qs.setAuthors(q, o.Authors)
		qs.host.objects.Add(queueSize(q) - before)
		qs.configure(q)
	}
	return nil
}

// addDeclared makes the running queue of an object. In a cluster each lives in a shard, and stays there when the node starts
// without peers: the log of the shard has its id.
func (qs *Queues) addDeclared(o *object.Object, spec object.QueueSpec, life *catalog.Lifetime) {
	logged := qs.hub.node.Catalogues(spec.Durable) || qs.hub.metadata.HasRoster()
	identity := shard.Identity{Declared: true, ID: o.ID, Durable: logged}
	if life != nil {
		identity.Exclusive = life.Origin
	}
	q := qs.newQueue(o.Name, spec, identity)
	qs.mu.Lock()
	qs.outrankLocked(qs.byName[o.Name]) // an ephemeral queue that the leader of the metadata did not know
	qs.addLocked(q)
	qs.setAuthors(q, o.Authors)
	qs.mu.Unlock()
	qs.host.router.Post(func(r *routerTable) { r.AddQueue(o.Name, q) })
	q.Unwrap().Removal().BeginExpiry() // or VirtualHost.serve does
}

func (xs *Exchanges) installBinding(c catalog.Change, o *object.Object) error {
	b, err := object.Decode[object.BindingSpec](*o)
	if err != nil {
		return err
	}
	if invalid := rule.Check(b.Arguments); invalid != nil && c.After != nil { // an older version has stored it
		xs.hub.logger.Warn("binding matches no message, because its filter or action is invalid: replace it", "vhost", xs.host.Name(), "exchange", b.Source, "destination", b.Destination, "error", invalid)
	}
	if b.DestinationType == object.DestinationExchange {
		xs.postChange(c, func(r *routerTable) error {
			if c.After == nil {
				r.UnbindExchange(b.Source, b.Destination, b.RoutingKey, b.Arguments)
				return nil
			}
			isNew, err := r.BindExchange(b.Source, b.Destination, b.RoutingKey, b.Arguments)
			if !isNew || len(o.Authors) > 0 {
				xs.setAuthors(r, routerBinding{Source: b.Source, ToExchange: true, Exchange: b.Destination, Key: b.RoutingKey, Arguments: b.Arguments}, o.Authors)
			}
			return err
		})
		return nil
	}
	q := xs.host.Queues.Lookup(b.Destination)
	switch {
	case q == nil && c.After == nil:
		return nil // it was removed with its queue
	case q == nil:
		return fmt.Errorf("binding of missing queue %q", b.Destination)
	}
	xs.postChange(c, func(r *routerTable) error {
		if c.After == nil {
			r.Unbind(b.Source, q, b.RoutingKey, b.Arguments)
			return nil
		}
		isNew, err := r.Bind(b.Source, q, b.RoutingKey, b.Arguments)
		if !isNew || len(o.Authors) > 0 {
			xs.setAuthors(r, routerBinding{Source: b.Source, Target: q, Key: b.RoutingKey, Arguments: b.Arguments}, o.Authors)
		}
		return err
	})
	return nil
}

// declare applies one declaration of a client; the object then has no owner.
func (h editor) declare(ctx context.Context, record auth.Recorder, k object.Key, spec any, authors []string) error {
	o, err := object.New(k.Kind, k.VirtualHost, k.Name, spec)
	if err != nil {
		return err
	}
	c := object.Change{Object: o}
	c.Authors = h.storable(authors)
	if len(authors) == 0 { // an administrator takes an existing object over from its authors
		c.Adopt = object.AdoptUnowned
	}
	return h.applyOne(ctx, record, c)
}

// undeclare deletes one object for a client.
func (h editor) undeclare(ctx context.Context, record auth.Recorder, kind object.Kind, vhost, name string, d object.Deletion) error {
	return h.applyOne(ctx, record, deletion(kind, vhost, name, d))
}

func deletion(kind object.Kind, vhost, name string, d object.Deletion) object.Change {
	o := object.Object{Key: object.Key{Kind: kind, VirtualHost: vhost, Name: name}, Spec: json.RawMessage("{}")}
	return object.Change{Object: o, Delete: d}
}

// undeclareQueue deletes the object of a queue, but not a later one of the same name. The queue is locked, unless there is no condition.
func (h editor) undeclareQueue(ctx context.Context, q *Queue, c shard.Condition) error {
	if c == (shard.Condition{}) {
		return outcome(h.applyForClient(ctx, deletionOfQueue(q)))
	}
	return outcome(h.submitIf(ctx, h.clientRequest(deletionOfQueue(q)), []premise{{queue: q, condition: c}}))
}

func deletionOfQueue(q *Queue) object.Change {
	c := deletion(object.KindQueue, q.VirtualHost(), q.Name(), object.DeleteAlways)
	c.ID = q.Identity()
	return c
}

func (h editor) applyOne(ctx context.Context, record auth.Recorder, c object.Change) error {
	results, err := h.applyForClient(ctx, c)
	recordChange(record, c, results, err)
	return outcome(results, err)
}

func (h editor) applyForClient(ctx context.Context, changes ...object.Change) ([]object.Result, error) {
	r := h.clientRequest(changes...)
	if _, err := h.thin(ctx, r); err != nil {
		return nil, err
	}
	return h.node.Submit(ctx, r)
}

func (h editor) clientRequest(changes ...object.Change) metadata.Request {
	return metadata.Request{Owner: clientOwner, Changes: changes, Client: true}
}

// outcome returns the error of an application with one change.
func outcome(results []object.Result, err error) error {
	if err != nil {
		return err
	}
	r := results[0]
	if r.Outcome != object.Refused && r.Outcome != object.Conflict {
		return nil
	}
	codes := map[object.Reason]errcode.Code{
		object.ReasonMissing: errcode.NotFound, object.ReasonInequivalent: errcode.Precondition, object.ReasonNotEmpty: errcode.Precondition,
		object.ReasonInUse: errcode.Precondition, object.ReasonProtected: errcode.Refused, object.ReasonInvalid: errcode.Precondition,
		object.ReasonUnavailable: errcode.Unavailable, object.ReasonOwned: errcode.Precondition, object.ReasonDiffers: errcode.Precondition,
	}
	return &errcode.Error{Code: codes[r.Reason], Text: strings.TrimSuffix(r.Message, ".")}
}

// clientOwner makes changes on behalf of clients: the objects that they declare have no owner, and they may delete the
// objects that they may configure, also an owner's objects; the owner sees that in the change stream.
const clientOwner = catalog.Anyone
