package catalog

import (
	"maps"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// remove plans a deletion. The object's children are deleted with it, even if they have other owners.
func (d *Draft) remove(c object.Change) object.Result {
	if r, ends := d.spare(c); ends {
		return r
	}
	bindings := d.bindings(c.Key)
	if c.Kind == object.KindUser {
		d.pauseLinks(c.Name)
		d.disableRules(c.Name)
	}
	before := d.get(c.Key)
	d.cascade(c.Key)
	d.removeBuffers(before)
	return object.Result{Key: c.Key, Outcome: object.Deleted, Revision: d.revision, Toll: object.Toll{Bindings: bindings}}
}

// spare returns the result of a deletion that deletes nothing. A deletion with an id spares a later object of the same name.
func (d *Draft) spare(c object.Change) (_ object.Result, spared bool) {
	if err := c.Delete.Check(c.Kind); err != nil {
		return refused(c.Key, object.ReasonInvalid, "%v", err), true
	}
	if c.Adopt != "" {
		return refused(c.Key, object.ReasonInvalid, "adopt cannot be used with a deletion"), true
	}
	if c.Kind == object.KindExchange && BuiltIn(c.Name) {
		return refused(c.Key, object.ReasonProtected, "%s is built in and cannot be deleted", c.Key), true
	}
	present := d.objects[c.Key]
	before, hidden := d.get(c.Key), d.hidden(c.Key)
	if before == nil {
		before, hidden = present, d.client == nil && d.transient[c.Key] != nil
	}
	switch {
	case before == nil || hidden || c.ID != 0 && (present == nil || c.ID != present.ID):
		return object.Result{Key: c.Key, Outcome: object.Unchanged}, true
	case d.owner != Anyone && (before.Owner != d.owner || c.Ref != "" && c.Ref != before.Ref):
		return conflict(before), true
	case d.get(c.Key) == nil: // it was deleted with another object of this draft
		return object.Result{Key: c.Key, Outcome: object.Deleted, Revision: d.revision}, true
	case d.owner == object.LinkOwner && d.isQueueOfRule(c.Key): // the rule was made after the broker had found the queue unused
		return refused(c.Key, object.ReasonInUse, "%s belongs to a rule", c.Key), true
	case c.Kind == object.KindVirtualHost && Stored[object.VirtualHostSpec](before).ProtectedFromDeletion:
		return refused(c.Key, object.ReasonProtected, "%s is protected from deletion: apply it without protectedFromDeletion first", c.Key), true
	case c.Delete == object.DeleteIfExpired && !Stored[object.BanSpec](before).Expired(d.with.Now()):
		return refused(c.Key, object.ReasonInUse, "%s has not expired", c.Key), true
	case administrates(before):
		return d.refuseLockout(before, nil)
	case c.Kind == object.KindVirtualHost && c.Delete == object.DeleteIfEmpty:
		if data := d.dataIn(c.Key); data != (object.Data{}) {
			r := refused(c.Key, object.ReasonNotEmpty, "vhost '%s' not empty: it has %s", c.Name, data)
			r.Data = data
			return r, true
		}
	case c.Kind == object.KindExchange && c.Delete == object.DeleteIfUnused:
		if n := d.outOf(c.Key); n > 0 {
			r := refused(c.Key, object.ReasonInUse, "%s has %d bindings: delete them first", c.Key, n)
			r.Bindings = n
			return r, true
		}
	}
	return object.Result{}, false
}

// childrenOf returns the objects that refer to one, in the state or in the draft. The draft may have deleted some.
func (d *Draft) childrenOf(k object.Key) []object.Key {
	return slices.AppendSeq(slices.Clone(d.created[k]), maps.Keys(d.children[k]))
}

// outOf returns how many bindings have an exchange as their source.
func (d *Draft) outOf(exchange object.Key) (n int) {
	for _, k := range d.childrenOf(exchange) {
		if o := d.get(k); o != nil && !d.hidden(k) && k.Kind == object.KindBinding && Stored[object.BindingSpec](o).Source == exchange.Name {
			n++
		}
	}
	return n
}

// bindings returns how many bindings are deleted with an object.
func (d *Draft) bindings(of object.Key) (n int) {
	for _, k := range d.childrenOf(of) {
		if k.Kind == object.KindBinding && d.get(k) != nil && !d.hidden(k) {
			n++
		}
	}
	return n
}

// removeChildren deletes all objects that refer to one.
func (d *Draft) removeChildren(k object.Key) {
	children := d.childrenOf(k)
	slices.SortFunc(children, func(a, b object.Key) int { return b.Compare(a) })
	for _, child := range children {
		if d.get(child) != nil {
			d.cascade(child)
		}
	}
}

// cascade deletes an object after all that refer to it.
func (d *Draft) cascade(k object.Key) {
	d.removeChildren(k)
	o, life := d.get(k), d.lifetime(k)
	d.changed[k] = nil
	d.steps = append(d.steps, step{Delete: &k})
	d.revision++
	if o.Kind == object.KindQueue && life == nil {
		d.queues[o.VirtualHost]--
	}
	d.add(k, -1)
	if o.Kind == object.KindUser {
		delete(d.admins, o.Name)
	}
	d.unbindBuffers(o)
}

// Dependents returns how many objects are deleted with one.
func (s *State) Dependents(k object.Key) int { return len(s.children[k]) }

// Thin returns a first portion of an owner's deletion: the deletions of about n of the exchanges, queues and bindings that it would
// take with it, for Anyone. It returns none if the deletion would be refused. The draft has no changes.
func (d *Draft) Thin(owner string, c object.Change, n int) (portion []object.Change) {
	d.owner = owner
	if _, spared := d.spare(c); spared {
		return nil
	}
	chosen, room := make(map[object.Key]bool), n
	var choose func(parent object.Key)
	choose = func(parent object.Key) {
		for k := range d.children[parent] {
			switch dependents := d.Dependents(k); {
			case room <= 0:
				return
			case !IsTopology(k.Kind) || chosen[k] || d.hidden(k):
			case dependents >= n:
				choose(k)
			default:
				chosen[k], room = true, room-1-dependents
				portion = append(portion, unconditionally(d.objects[k]))
			}
		}
	}
	choose(c.Key)
	return portion
}

// unconditionally returns the deletion of an object that spares a later one of its name.
func unconditionally(o *object.Object) object.Change {
	return object.Change{Object: object.Object{Key: o.Key, ID: o.ID}, Delete: object.DeleteAlways}
}
