package catalog

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Plan is the result of planning a list of changes.
type Plan struct {
	Results []object.Result // one per change, in the order of the request
	Command []byte          // for Decode; nil when nothing changes
}

// Passwords are the functions that convert a password to its stored forms and verify it.
type Passwords struct {
	Hash func(password string) (string, error) // makes the stored form
	// Keys makes the keys of SCRAM, with the given salts if there are any; it returns none if the broker stores none.
	Keys   func(password string, salts []string) ([]string, error)
	Verify func(hash, password string) bool // reports whether a stored form is that of a password
	Now    func() time.Time
}

// A Draft is the present state with the changes that have been planned so far, which become one command. The state must not change as
// long as the draft is used.
type Draft struct {
	*State
	owner     string
	client    *Client // see For
	with      Passwords
	sealer    Sealer                        // see SealWith
	changed   map[object.Key]*object.Object // nil: deleted
	lifetimes map[object.Key]*Lifetime      // of the transient ones among changed
	created   map[object.Key][]object.Key   // the children among changed that are new, by parent
	queues    map[string]int                // count by virtual host
	newPlaces map[object.Key]int            // what the draft adds to State.places
	admins    map[string]struct{}
	added     map[object.Kind]int // to State.Count; see count
	allowed   feature.Level       // see Allow
	steps     []step
	revision  uint64
	explain   bool // results have the differences, field by field
	reserve   func(object.Key) bool
	admit     Admission
	admitted  int64 // bytes of the planned objects
	strict    Strictness
}

// Plan plans the changes that an owner requests, in the order of Arrange; a refused change does not block the others. The error
// concerns none of the changes: the password could not be hashed.
func (s *State) Plan(owner string, changes []object.Change, with Passwords) (Plan, error) {
	d := s.Draft(with)
	results, err := d.Plan(owner, changes)
	if err != nil {
		return Plan{}, err
	}
	b, err := d.Command()
	return Plan{Results: results, Command: b}, err
}

// Draft returns a draft without changes.
func (s *State) Draft(with Passwords) *Draft {
	return &Draft{
		State: s, with: with,
		changed:   make(map[object.Key]*object.Object),
		lifetimes: make(map[object.Key]*Lifetime),
		created:   make(map[object.Key][]object.Key),
		admit:     func(_, _ *object.Object, _ int64) (int64, error) { return 0, nil },
		queues:    maps.Clone(s.queues),
		admins:    maps.Clone(s.admins),
		allowed:   feature.Supported,
		revision:  s.revision,
	}
}

// Explain adds the differences of each change to the results, field by field.
func (d *Draft) Explain() { d.explain = true }

// Strict sets how arguments of exchanges and queues are checked that the broker does not know; without it, they are kept.
func (d *Draft) Strict(s Strictness) { d.strict = s }

// Reserve sets a function that is called for each exchange and queue that the draft creates. When it returns false,
// a client has a transient one of the name, and the object is refused.
func (d *Draft) Reserve(reserve func(object.Key) bool) { d.reserve = reserve }

// An Admission returns how many bytes an object adds that a draft creates or changes, or why there is no room for them beside the bytes
// that the draft has planned. Before is nil for a new object.
type Admission func(before, wanted *object.Object, planned int64) (growth int64, err error)

// Admit sets the admission; without it, there is room for every object.
func (d *Draft) Admit(a Admission) { d.admit = a }

// takeMemory counts the growth of an object, if there is room for it.
func (d *Draft) takeMemory(before, wanted *object.Object) error {
	growth, err := d.admit(before, wanted, d.admitted)
	if err == nil {
		d.admitted += growth
	}
	return err
}

// Plan adds a list of changes to the draft; see State.Plan. No list may create what an earlier one has deleted. After an error the
// draft has the previous lists, and perhaps a part of this one: it must not be used any more.
func (d *Draft) Plan(owner string, changes []object.Change) ([]object.Result, error) {
	d.owner = owner
	a := Arrange(changes)
	if IsAtomic(changes) {
		return d.planAtomically(a)
	}
	return d.planEach(a)
}

func (d *Draft) planEach(a Arrangement) (_ []object.Result, err error) {
	for _, i := range a.Order {
		if c := a.Changes[i]; c.Delete != "" {
			a.Results[i] = d.remove(c)
		} else if a.Results[i], err = d.want(c); err != nil {
			return nil, err
		}
	}
	return a.Results, nil
}

// Command returns the command for Decode with all changes of the draft; nil when there are none.
func (d *Draft) Command() ([]byte, error) {
	if len(d.steps) == 0 {
		return nil, nil
	}
	b, err := json.Marshal(Command{d.steps})
	if err != nil {
		return nil, fmt.Errorf("encode catalogue command: %w", err)
	}
	return b, nil
}

func refused(k object.Key, reason object.Reason, format string, args ...any) object.Result {
	return object.Result{Key: k, Outcome: object.Refused, Reason: reason, Message: fmt.Sprintf(format, args...)}
}

func conflict(o *object.Object) object.Result {
	r := object.Result{Key: o.Key, Outcome: object.Conflict, Reason: object.ReasonOwned, Owner: o.Owner, Ref: o.Ref, Revision: o.Revision}
	if o.Owner == "" {
		r.Message = fmt.Sprintf("%s has no owner, so this owner cannot delete it: delete it with an empty owner, or apply it first", o.Key)
		return r
	}
	r.Message = fmt.Sprintf("%s belongs to %q: change it there, or delete it there first", o.Key, o.Owner)
	if o.Ref != "" {
		r.Message = fmt.Sprintf("%s belongs to %q (%s): change it there, or delete it there first", o.Key, o.Owner, o.Ref)
	}
	return r
}

func (d *Draft) get(k object.Key) *object.Object {
	if o, ok := d.changed[k]; ok {
		return o
	}
	return d.objects[k]
}

// want plans an object as requested.
func (d *Draft) want(c object.Change) (object.Result, error) {
	o := c.Object
	if reason, err := checkKey(o.Key, d.owner); err != nil {
		return refused(o.Key, reason, "%v", err), nil
	}
	if len(d.owner) > longestName || len(o.Ref) > longestRef {
		return refused(o.Key, object.ReasonInvalid, "owner must not be longer than %d bytes, ref not longer than %d", longestName, longestRef), nil
	}
	if !slices.Contains([]object.Adoption{"", object.AdoptUnowned, object.AdoptAny}, c.Adopt) {
		return refused(o.Key, object.ReasonInvalid, "adopt %q does not exist; there are %s and %s", c.Adopt, object.AdoptUnowned, object.AdoptAny), nil
	}
	if len(o.Spec) == 0 {
		o.Spec = json.RawMessage("{}")
	}
	wanted, err := check(o, d.strict)
	if err != nil {
		return refused(o.Key, object.ReasonInvalid, "%v", err), nil
	}
	up := parents(&wanted)
	for _, p := range up {
		if d.get(p) == nil || d.hidden(p) {
			return refused(o.Key, object.ReasonMissing, "%s refers to %s, which does not exist: create it first, or in the same request", o.Key, p), nil
		}
	}
	if err := d.checkInDraft(&wanted); err != nil {
		return refused(o.Key, object.ReasonInvalid, "%v", err), nil
	}
	if err := cmp.Or(d.checkLevel(&wanted), d.seal(&wanted)); err != nil {
		return refused(o.Key, object.ReasonUnavailable, "%v", err), nil
	}
	before := d.get(o.Key)
	if complete := kinds[o.Kind].complete; complete != nil {
		complete(d, before, &wanted)
	}
	if before == nil || d.hidden(o.Key) {
		return d.create(wanted, up)
	}
	if d.keepsBan(before, &wanted) {
		return banInForce(before, wanted), nil
	}
	return d.update(before, wanted, c.Adopt)
}

// checkInDraft returns why a valid object cannot be stored beside the others.
func (d *Draft) checkInDraft(o *object.Object) error {
	if admit := kinds[o.Kind].admit; admit != nil {
		return cmp.Or(d.checkPlace(o.Key), admit(d, o))
	}
	return d.checkPlace(o.Key)
}

// checkWeight checks that the key of a binding to a consistent-hash exchange is a weight.
func (d *Draft) checkWeight(o *object.Object) error {
	b := Stored[object.BindingSpec](o)
	x := d.get(object.Key{Kind: object.KindExchange, VirtualHost: o.VirtualHost, Name: b.Source})
	if x == nil || Stored[object.ExchangeSpec](x).Type != object.ExchangeConsistentHash {
		return nil
	}
	_, err := object.Weight(b.RoutingKey)
	return err
}

// create plans a new object with its parents.
func (d *Draft) create(o object.Object, up []object.Key) (object.Result, error) {
	if d.owner != Anyone {
		o.Owner = d.owner
	}
	life := d.newLifetime(&o)
	if r, ok := d.room(o.Key); !ok && life == nil {
		return r, nil
	}
	if named := o.Kind == object.KindExchange || o.Kind == object.KindQueue; named && (d.hidden(o.Key) || d.reserve != nil && !d.reserve(o.Key)) {
		return taken(o.Key), nil
	}
	if err := d.takeMemory(nil, &o); err != nil {
		return refused(o.Key, object.ReasonUnavailable, "%v", err), nil
	}
	if o.Kind == object.KindUser {
		if err := d.setPassword(&o, object.UserSpec{}); err != nil {
			return object.Result{}, err
		}
	}
	d.put(o, life)
	for _, p := range up {
		d.created[p] = append(d.created[p], o.Key)
	}
	return object.Result{Key: o.Key, Outcome: object.Created, Revision: d.revision, Differences: d.explained(nil, o)}, nil
}

// room reports whether a virtual host may have one more queue, or the broker one more global parameter.
func (d *Draft) room(k object.Key) (object.Result, bool) {
	if k.Kind == object.KindGlobalParameter && !k.IsLoginRelease() && d.count(k.Kind) >= maxGlobalParameters {
		return refused(k, object.ReasonInvalid, "the broker has %d global parameters, which is the maximum: delete one", maxGlobalParameters), false
	}
	if k.Kind != object.KindQueue {
		return object.Result{}, true
	}
	host := Stored[object.VirtualHostSpec](d.get(object.Key{Kind: object.KindVirtualHost, Name: k.VirtualHost}))
	switch limit := host.MaxQueues; {
	case host.NoQueues && d.owner == Anyone:
		return refused(k, object.ReasonUnavailable, "vhost %q takes no new queues of clients: unset its noQueues", k.VirtualHost), false
	case limit > 0 && d.queues[k.VirtualHost] >= limit:
		return refused(k, object.ReasonUnavailable, "vhost %q has %d queues, as many as its maxQueues allows: delete one or raise maxQueues", k.VirtualHost, limit), false
	}
	return object.Result{}, true
}

func (d *Draft) update(before *object.Object, wanted object.Object, how object.Adoption) (object.Result, error) {
	wanted.Owner = d.owner
	if d.owner == Anyone {
		wanted.Owner, wanted.Ref = before.Owner, before.Ref
	}
	wanted.Authors = authorsAfter(before, &wanted, how)
	adopted := before.Owner != wanted.Owner
	if adopted && before.Owner != "" && how != object.AdoptAny {
		return conflict(before), nil
	}
	// A default type is for clients, which often cannot name one: declarations of other owners are taken literally.
	if err := inequivalent(d.changedInPlace(before, wanted), wanted, Equivalence{Strict: d.strict}); err != nil {
		r := refused(wanted.Key, object.ReasonInequivalent, "%v", err)
		r.Differences, r.Bindings = d.explained(before, wanted), d.bindings(wanted.Key)
		return r, nil
	}
	if d.owner == Anyone && (wanted.Kind == object.KindExchange || wanted.Kind == object.KindQueue) {
		if how == "" || len(before.Authors) == 0 {
			return object.Result{Key: wanted.Key, Outcome: object.Unchanged, Revision: before.Revision}, nil // the first declaration counts
		}
		wanted.Spec = before.Spec
	}
	compared := before
	if IsHeld(before) { // an owner adopts it by declaring it as it was
		compared = new(withHold(*before, IsHeld(&wanted)))
	}
	if wanted.Kind == object.KindQueue && Stored[object.QueueSpec](before).TypeIsDefault {
		compared = new(withTypeIsDefault(*before, d.owner == ""))
		wanted = withTypeIsDefault(wanted, d.owner == "") // an owner must read back what it has written
	}
	if wanted.Kind == object.KindUser {
		if err := d.setPassword(&wanted, Stored[object.UserSpec](before)); err != nil {
			return object.Result{}, err
		}
	}
	if adopted && how == "" && !pristine(before) {
		if differ := differences(compared, wanted); len(differ) > 0 {
			return Differs(before, differ), nil
		}
	}
	if r, refuses := d.refuseLockout(before, &wanted); refuses {
		return r, nil
	}
	if string(before.Spec) == string(wanted.Spec) && !adopted && before.Ref == wanted.Ref && slices.Equal(before.Authors, wanted.Authors) {
		return object.Result{Key: wanted.Key, Outcome: object.Unchanged, Revision: before.Revision}, nil
	}
	if err := d.takeMemory(before, &wanted); err != nil {
		return refused(wanted.Key, object.ReasonUnavailable, "%v", err), nil
	}
	d.put(wanted, d.lifetime(wanted.Key))
	revision := d.revision
	d.removeBuffers(before)
	return object.Result{Key: wanted.Key, Outcome: object.Updated, Revision: revision, Adopted: adopted, Differences: d.explained(before, wanted)}, nil
}

func withTypeIsDefault(queue object.Object, is bool) object.Object {
	spec := Stored[object.QueueSpec](&queue)
	spec.TypeIsDefault = is
	queue.Spec = encode(spec)
	return queue
}

// changedInPlace returns a queue with those of the wanted arguments that can change while it exists; a client's
// declaration changes nothing.
func (d *Draft) changedInPlace(before *object.Object, wanted object.Object) *object.Object {
	if wanted.Kind != object.KindQueue || d.owner == Anyone {
		return before
	}
	spec := Stored[object.QueueSpec](before)
	spec.Arguments = maps.Clone(spec.Arguments)
	maps.DeleteFunc(spec.Arguments, func(name string, _ any) bool { return object.ChangesInPlace(name) })
	for name, v := range Stored[object.QueueSpec](&wanted).Arguments {
		if object.ChangesInPlace(name) {
			if spec.Arguments == nil {
				spec.Arguments = make(object.Arguments)
			}
			spec.Arguments[name] = v
		}
	}
	changed := *before
	changed.Spec = encode(spec)
	return &changed
}

// setPassword replaces the password in a user's spec by its stored forms: the present ones if they are of the same
// password, or if the spec has no password. Keys of SCRAM never outlive their hash. Shared access keys stay unless the spec replaces or
// removes them.
func (d *Draft) setPassword(o *object.Object, present object.UserSpec) (err error) {
	u := Stored[object.UserSpec](o)
	isDeclared := d.owner != "" && d.owner != Anyone && u.Password+u.PasswordHash != ""
	switch {
	case u.NoPassword:
		u.Scram = nil
	case u.Password != "" && present.PasswordHash != "" && d.with.Verify(present.PasswordHash, u.Password):
		u.PasswordHash, u.Scram = present.PasswordHash, present.Scram
		if len(u.Scram) == 0 { // it was set as a hash, or before there were keys
			u.Scram, err = d.with.Keys(u.Password, nil)
		}
	case u.Password != "":
		if u.PasswordHash, err = d.with.Hash(u.Password); err == nil {
			u.Scram, err = d.with.Keys(u.Password, u.SaltsOf(present))
		}
	case len(u.Scram) == 0 && (u.PasswordHash == "" || u.PasswordHash == present.PasswordHash):
		u.PasswordHash, u.Scram = present.PasswordHash, present.Scram
	}
	if err != nil {
		return fmt.Errorf("hash password of user %q: %w", o.Name, err)
	}
	u.Previous = d.previous(u, present)
	if isDeclared && u.OverlapSeconds == 0 { // an owner states the overlap with every password
		u.Previous = nil
	}
	if keys := &u.SealedKeys; !u.NoKeys {
		keys.Primary, keys.Secondary = cmp.Or(keys.Primary, present.SealedKeys.Primary), cmp.Or(keys.Secondary, present.SealedKeys.Secondary)
	}
	u.Password, u.NoPassword, u.OverlapSeconds, u.NoKeys = "", false, 0, false
	o.Spec = encode(u)
	return nil
}

// previous returns the previous password that remains valid: the replaced one, for the overlap, or otherwise the one
// that is still valid.
func (d *Draft) previous(u, present object.UserSpec) *object.PreviousPassword {
	now := d.with.Now()
	switch before := present.Previous; {
	case u.PasswordHash != present.PasswordHash && present.PasswordHash != "" && u.OverlapSeconds > 0:
		return &object.PreviousPassword{Hash: present.PasswordHash, Scram: present.Scram, Until: now.Unix() + u.OverlapSeconds}
	case u.PasswordHash == present.PasswordHash && before != nil && now.Unix() < before.Until:
		return before
	}
	return nil
}

func (d *Draft) put(o object.Object, life *Lifetime) {
	if d.get(o.Key) == nil && o.Kind == object.KindQueue && life == nil {
		d.queues[o.VirtualHost]++
	}
	if d.get(o.Key) == nil {
		d.add(o.Key, 1)
	}
	if d.changed[o.Key] = &o; life != nil {
		d.lifetimes[o.Key] = life
	} else {
		delete(d.lifetimes, o.Key)
	}
	d.steps = append(d.steps, step{Put: &o, Lifetime: life})
	d.revision++
	if o.Kind != object.KindUser {
		return
	}
	delete(d.admins, o.Name)
	if administrates(&o) {
		d.admins[o.Name] = struct{}{}
	}
}

// count returns the number of objects of a kind with the draft's changes.
func (d *Draft) count(kind object.Kind) int { return d.Count(kind) + d.added[kind] }

// add counts an object that the draft creates, or with -1 deletes.
func (d *Draft) add(k object.Key, n int) {
	if d.added == nil {
		d.added = make(map[object.Kind]int)
	}
	d.added[k.Kind] += n
	countPlace(&d.newPlaces, k, n)
}
