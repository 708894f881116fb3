package migration

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A phase is how far a migration has come. The empty phase is before it and after it.
type phase string

const (
	phaseLinked    phase = "linked"    // messages follow the consumers
	phaseFinishing phase = "finishing" // messages move to Turnstone
	phaseFinished  phase = "finished"  // the links are being removed and the imports released; there is no way back
	phaseUndoing   phase = "undoing"   // messages move to the old broker
	phaseUndone    phase = "undone"    // the links and the imports are being removed; there is no way back
)

// The values of object.Object.Ref, which say what becomes of an object at the finish.
const (
	refImported  = "imported"  // it is released
	refSuspended = "suspended" // a link of the old broker's own: it is released, and resumed if the old broker no longer has it
	refTemporary = "temporary" // it is deleted
)

// linkPrefix begins the names of a migration's links.
const linkPrefix = "migrate:"

// A state is the value of the migration's global parameter.
type state struct {
	Phase phase `json:"phase"`
	origin
	// DefaultHost is the spec that the default virtual host had, if the migration has changed it.
	DefaultHost json.RawMessage `json:"defaultHost,omitempty"`
	// Resume are the suspended links that the finish resumes.
	Resume []object.Key `json:"resume,omitempty"`
}

// An origin identifies the old broker, and has what later runs need not be told again.
type origin struct {
	Broker  string `json:"broker"`
	LinkURL string `json:"linkURL"`
}

var (
	stateKey    = object.Key{Kind: object.KindGlobalParameter, Name: Owner}
	userKey     = object.Key{Kind: object.KindUser, Name: Owner}
	defaultHost = object.Key{Kind: object.KindVirtualHost, Name: object.DefaultVirtualHost}
)

// An inventory is Turnstone's catalogue.
type inventory struct {
	objects []object.Object // in dependency order
	byKey   map[object.Key]object.Object
	state   state
}

func newInventory(objects []object.Object) (inventory, error) {
	v := inventory{objects: objects, byKey: make(map[object.Key]object.Object, len(objects))}
	for _, o := range objects {
		v.byKey[o.Key] = o
	}
	if o, begun := v.byKey[stateKey]; begun {
		var spec struct{ Value *state }
		if err := json.Unmarshal(o.Spec, &spec); err != nil || spec.Value == nil || o.Owner != Owner ||
			!slices.Contains([]phase{phaseLinked, phaseFinishing, phaseFinished, phaseUndoing, phaseUndone}, spec.Value.Phase) {
			return v, fmt.Errorf("%s is not the state of a migration that this version knows", stateKey)
		}
		v.state = *spec.Value
	}
	return v, nil
}

// owned returns the migration's objects that have one of some refs.
func (v inventory) owned(refs ...string) []object.Object {
	return slices.DeleteFunc(slices.Clone(v.objects), func(o object.Object) bool { return o.Owner != Owner || !slices.Contains(refs, o.Ref) })
}

// hasAdministrator reports whether an internal user can use the admin API.
func (v inventory) hasAdministrator() bool {
	return slices.ContainsFunc(v.objects, func(o object.Object) bool {
		if o.Kind != object.KindUser || o.Key == userKey {
			return false
		}
		spec, err := object.Decode[object.UserSpec](o)
		return err == nil && !spec.Disabled && slices.Contains(spec.Tags, administrator)
	})
}

const administrator = "administrator"

// A plan is what Turnstone needs in order to replace the old broker.
type plan struct {
	origin
	// objects are the old broker's definitions, in dependency order.
	objects []object.Object
	routes  []route
	// hasAllLinks means that objects has all links that the old broker runs now. A configuration file does not prove that.
	hasAllLinks bool
	// notes are about single objects and clients. advice holds for every migration from this kind of broker.
	notes, advice []note
}

// A route is a link from the old broker to Turnstone, without its mode.
type route struct {
	key  object.Key
	spec object.LinkSpec
}

// queueRoute returns the route between the two copies of a queue.
func queueRoute(queue object.Key, old object.LinkEnd) route {
	const maxName, maxHops = 200, 255 // maxHops is the most: the old broker's own shovels may have counted hops, and no message may be rejected
	name := queue.Name
	if len(name) > maxName {
		name = queue.Sum().String()
	}
	old.Queue, old.Predeclared = queue.Name, true
	return route{
		key:  object.Key{Kind: object.KindLink, VirtualHost: queue.VirtualHost, Name: linkPrefix + name},
		spec: object.LinkSpec{User: Owner, MaxHops: maxHops, Source: old, Target: object.LinkEnd{Queue: queue.Name, Predeclared: true}},
	}
}

// in returns the link's spec in a phase. A link of topics always works in both directions.
func (r route) in(p phase) object.LinkSpec {
	s := r.spec
	switch {
	case len(s.Topics) > 0:
	case p == phaseLinked:
		s.Mode = object.LinkFollowConsumers
	case p == phaseFinishing:
		s.Mode = object.LinkMove
	default:
		s.Mode, s.Source, s.Target = object.LinkMove, s.Target, s.Source
	}
	return s
}

// mustNew returns an object with a spec that is plain data.
func mustNew(key object.Key, ref string, spec any) object.Object {
	o, err := object.New(key.Kind, key.VirtualHost, key.Name, spec)
	if err != nil {
		panic(err)
	}
	o.Ref = ref
	return o
}

// withPaused returns a link that is paused or not.
func withPaused(link object.Object, paused bool) (_ object.Object, was bool) {
	spec, err := object.Decode[object.LinkSpec](link)
	if err != nil {
		return link, true // the broker refuses it with the reason
	}
	was, spec.Paused = spec.Paused, paused
	return mustNew(link.Key, link.Ref, spec), was
}

// takingOver returns a suspended link as it runs in place of the old broker's.
func takingOver(link object.Object) object.Object {
	spec, err := object.Decode[object.LinkSpec](link)
	if err != nil {
		return link // the broker refuses it with the reason
	}
	spec.Paused, spec.StandbyFor = false, object.LinkEnd{}
	return mustNew(link.Key, link.Ref, spec)
}

// imports returns the creation of the missing objects, with those that the links need, and notes about the objects that stay as they are.
func (p *plan) imports(present inventory) (changes []object.Change, notes []note) {
	for _, o := range p.objects {
		if o.Key == stateKey || o.Name == Owner && (o.Kind == object.KindUser || o.Kind == object.KindPermission) {
			notes = append(notes, note{o.Key.String(), "not imported, because the migration needs the name: rename it"})
			continue
		}
		if o.Ref = refImported; o.Kind == object.KindLink {
			var wasPaused bool
			if o, wasPaused = withPaused(o, true); !wasPaused {
				o.Ref = refSuspended
			}
		}
		switch was, exists := present.byKey[o.Key]; {
		case !exists:
			changes = append(changes, object.Change{Object: o})
		case o.Kind == object.KindUser && was.Owner != Owner:
			notes = append(notes, note{o.Key.String(), "Turnstone has a user of that name, which keeps its password and its tags: clients that log in with the name need that password"})
		case o.Key == defaultHost && present.state.Phase == "" && isUnused(present):
		default:
			if differences, _ := object.Differences(was, o); len(differences) > 0 { // an invalid spec is refused when the object is missing
				notes = append(notes, note{
					fmt.Sprintf("%s: %s", o.Key, differences[0]), "Turnstone has it with other settings, and keeps them: change it there if the old broker's settings are right",
				})
			}
		}
	}
	for _, o := range p.linkUser() {
		if _, exists := present.byKey[o.Key]; !exists {
			changes = append(changes, object.Change{Object: o})
		}
	}
	return changes, notes
}

// isUnused reports whether the default virtual host has no owner, and no objects apart from permissions.
func isUnused(present inventory) bool {
	host, exists := present.byKey[defaultHost]
	return exists && host.Owner == "" && !slices.ContainsFunc(present.objects, func(o object.Object) bool {
		return o.VirtualHost == object.DefaultVirtualHost && o.Kind != object.KindPermission
	})
}

// linkUser returns the links' user with its permissions. It has no password. As an administrator it reaches loopback addresses, and
// keeps the user id of messages.
func (p *plan) linkUser() []object.Object {
	objects := []object.Object{mustNew(userKey, refTemporary, object.UserSpec{NoPassword: true, Tags: []string{administrator}})}
	hosts := make(map[string]bool)
	for _, r := range p.routes {
		hosts[r.key.VirtualHost] = true
	}
	for _, host := range slices.Sorted(maps.Keys(hosts)) {
		key := object.Key{Kind: object.KindPermission, VirtualHost: host, Name: Owner}
		objects = append(objects, mustNew(key, refTemporary, object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"}))
	}
	return objects
}

// rewrite makes links return also the links that look right, whose hidden password may be an old one.
const rewrite = true

// links returns the changes that give each route its link in a phase. A queue whose import was refused has none, and neither has a
// queue that the old broker has lost.
func (p *plan) links(in phase, present inventory, refusals []object.Result, all bool) (changes []object.Change) {
	refused, wanted := make(map[object.Key]bool), make(map[object.Key]bool)
	for _, r := range refusals {
		refused[r.Key] = true
	}
	for _, r := range p.routes {
		if refused[queueKey(r.key.VirtualHost, r.spec.Target.Queue)] {
			continue
		}
		wanted[r.key] = true
		link := mustNew(r.key, refTemporary, r.in(in))
		was, exists := present.byKey[r.key]
		if exists && in == phaseLinked { // an operator may hold a queue's messages back
			_, paused := withPaused(was, false)
			link, _ = withPaused(link, paused)
		}
		if differences, err := object.Differences(was, link); all || err != nil || len(differences) > 0 {
			changes = append(changes, object.Change{Object: link})
		}
	}
	for _, o := range present.owned(refTemporary) {
		if o.Kind == object.KindLink && !wanted[o.Key] {
			changes = append(changes, deletion(o, object.DeleteAlways))
		}
	}
	return changes
}

// resumable returns the suspended links that the old broker no longer has.
func (p *plan) resumable(present inventory) (keys []object.Key) {
	for _, o := range present.owned(refSuspended) {
		if p.hasAllLinks && !slices.ContainsFunc(p.objects, func(old object.Object) bool { return old.Key == o.Key }) {
			keys = append(keys, o.Key)
		}
	}
	return keys
}

func deletion(o object.Object, on object.Deletion) object.Change {
	c := object.Change{Object: object.Object{Key: o.Key}, Delete: on}
	if o.Kind == object.KindLink {
		spec, _ := object.Decode[object.LinkSpec](o) // the catalogue has checked it
		// These have only copies of messages: the bridge to Mosquitto after its quiet period, and a standby.
		c.Discard = o.Ref == refTemporary && len(spec.Topics) > 0 || len(spec.StandbyFor.URLs) > 0
	}
	return c
}

// removals returns the deletions of the imported objects of a kind. They spare messages, and the objects of others that a deletion
// would take along. The kinds must be removed in reverse dependency order, except that queues go before bindings: a queue that
// stays keeps its bindings.
func removals(present inventory, kind object.Kind) (changes []object.Change) {
	needed := make(map[object.Key]bool)
	for _, o := range present.objects {
		if o.Kind != object.KindPermission { // one of Turnstone's users may have got one with the virtual host
			needed[object.Key{Kind: object.KindVirtualHost, Name: o.VirtualHost}] = true
		}
		if o.Kind != object.KindBinding {
			continue
		}
		b, _ := object.Decode[object.BindingSpec](o) // the catalogue has checked it
		needed[object.Key{Kind: object.KindExchange, VirtualHost: o.VirtualHost, Name: b.Source}] = true
		if b.DestinationType == object.DestinationExchange {
			needed[object.Key{Kind: object.KindExchange, VirtualHost: o.VirtualHost, Name: b.Destination}] = true
		} else if present.byKey[queueKey(o.VirtualHost, b.Destination)].Owner == Owner {
			needed[o.Key] = true
		}
	}
	for _, o := range present.owned(refImported, refSuspended) {
		switch {
		case o.Kind != kind || needed[o.Key]:
		case kind == object.KindQueue || kind == object.KindVirtualHost:
			changes = append(changes, deletion(o, object.DeleteIfEmpty))
		default:
			changes = append(changes, deletion(o, object.DeleteAlways))
		}
	}
	return changes
}

// removalOrder is the order of the calls of removals.
var removalOrder = []object.Kind{
	object.KindLink, object.KindQueue, object.KindBinding, object.KindExchange, object.KindOperatorPolicy, object.KindPolicy, object.KindTopicPolicy,
	object.KindRole, object.KindPermission, object.KindUser, object.KindVirtualHost, object.KindGlobalParameter,
}

// releases returns the changes by which the empty owner takes the imported objects.
func releases(present inventory) (changes []object.Change, notes []note) {
	for _, o := range present.owned(refImported, refSuspended) {
		switch {
		case present.state.Phase == phaseUndone:
			notes = append(notes, note{o.Key.String(), "it stays, because it has messages or is in use by something that stays: delete it if you do not need it"})
		case o.Ref != refSuspended:
		case slices.Contains(present.state.Resume, o.Key):
			o = takingOver(o)
			notes = append(notes, note{o.Key.String(), "it runs in Turnstone from now on"})
		default:
			notes = append(notes, note{o.Key.String(), `it stays paused, because the old broker may still run it: afterwards, type "turnstone links resume NAME"`})
		}
		changes = append(changes, object.Change{Object: object.Object{Key: o.Key, Spec: o.Spec}, Adopt: object.AdoptAny})
	}
	return changes, notes
}

func notesOf(refusals []object.Result) (notes []note) {
	for _, r := range refusals {
		notes = append(notes, note{r.Key.String(), "refused: " + cmp.Or(r.Message, string(r.Reason))})
	}
	return notes
}

// place is an item's index in definitions, which changes from one export to the next.
var place = regexp.MustCompile(`^(\w+)\[\d+\]`)

// notesOfImport returns the notes for the report of an import.
func notesOfImport(skipped, translated []client.Skipped) (notes []note) {
	for _, s := range skipped {
		notes = append(notes, note{place.ReplaceAllString(s.What, "$1"), "not imported: " + s.Why})
	}
	for _, s := range translated {
		notes = append(notes, note{place.ReplaceAllString(s.What, "$1"), "translated: " + s.Why})
	}
	return notes
}
