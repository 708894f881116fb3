package management

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"unsafe"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/audit"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/model/policy"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// AnyOwner is the owner for changes by hand, as those of AMQP clients are: new objects get no owner, and others keep theirs.
const AnyOwner = catalog.Anyone

// AccessFilePrefix begins the names of the global parameters with the text of EMQX's acl.conf. Like the roles that are made from it, the
// text is not for policymakers.
const AccessFilePrefix = "emqx-file:"

// seesObjects returns a function that reports whether the caller may see an object of the catalogue.
func (c *Caller) seesObjects() func(object.Key) bool {
	if c.Has(Monitoring) {
		return func(k object.Key) bool { return !definitions.IsRecord(k) }
	}
	policymaker := c.Has(Policymaker)
	return func(k object.Key) bool {
		switch k.Kind {
		case object.KindVirtualHost:
			return c.sees(k.Name)
		case object.KindUser, object.KindPermission:
			return k.Name == c.User()
		case object.KindExchange, object.KindQueue, object.KindBinding:
			return c.sees(k.VirtualHost)
		case object.KindGlobalParameter:
			return policymaker && !definitions.IsRecord(k) && !strings.HasPrefix(k.Name, AccessFilePrefix)
		case object.KindPolicy, object.KindOperatorPolicy, object.KindLink, object.KindRule:
			return policymaker && c.sees(k.VirtualHost)
		}
		return false
	}
}

// shown returns an object as the caller may have it: only administrators get the hashes and keys of passwords. No caller gets the shared
// access keys of a user, or the secrets of a link or a rule.
func (c *Caller) shown(o object.Object) object.Object {
	o.Authors = nil
	if !c.Has(Administrator) || o.Kind != object.KindUser {
		return WithoutPasswords(o)
	}
	u := catalog.Stored[object.UserSpec](&o)
	if u.SealedKeys == (object.SealedKeys{}) {
		return o
	}
	u.SealedKeys = object.SealedKeys{}
	spec, err := json.Marshal(u)
	if err != nil {
		return WithoutPasswords(o)
	}
	o.Spec = spec
	return o
}

// WithoutPasswords returns an object without the fields from which a password could be guessed, and with the secrets of a link or a rule hidden.
func WithoutPasswords(o object.Object) object.Object {
	if o.Kind != object.KindUser && !o.Kind.HasSecrets() {
		return o
	}
	spec, err := o.Canonical()
	if o.Spec = spec; err != nil {
		o.Spec = []byte("{}")
	}
	return o
}

// Objects lists the objects of the catalogue, or those of Query.Kind. A caller without the tag Monitoring sees its own
// user and permissions, the topology of its virtual hosts, and as a policymaker their policies, links and rules and the global parameters.
func (s *Service) Objects(c *Caller, q Query) (List[object.Object], error) {
	if _, err := s.visibleHosts(c, q.VirtualHost); err != nil {
		return List[object.Object]{}, err
	}
	if q.Kind != "" && !slices.Contains(object.AllKinds, q.Kind) {
		return List[object.Object]{}, errcode.Errorf(errcode.Invalid, "kind %q does not exist; there are %v", q.Kind, object.AllKinds)
	}
	type row = *object.Object
	var rows []row
	all, _ := s.hub.Catalog().List("", q.Kind)
	sees := c.seesObjects()
	shown := slices.DeleteFunc(all, func(o object.Object) bool { return !selects(q.VirtualHost, o.VirtualHost) || !sees(o.Key) })
	if len(shown) < len(all)/2 {
		shown = slices.Clone(shown) // or a short list would hold the memory of all objects
	}
	for i := range shown {
		rows = append(rows, &shown[i])
	}
	t := table[row, object.Object]{
		key: func(o row) (string, string) { return o.VirtualHost, o.Name },
		tie: func(a, b row) int { return a.Compare(b.Key) },
		texts: map[string]func(row) string{
			"kind":  func(o row) string { return string(o.Kind) },
			"vhost": func(o row) string { return o.VirtualHost },
			"name":  func(o row) string { return o.Name },
			"owner": func(o row) string { return o.Owner },
		},
		item:     func(o row) object.Object { return c.shown(*o) },
		rowBytes: unsafe.Sizeof(object.Object{}),
	}
	return t.list(c, rows, q)
}

// Object returns an object of the catalogue. One that the caller may not see does not exist.
func (s *Service) Object(c *Caller, k object.Key) (object.Object, error) {
	if err := s.enter(c, Management); err != nil {
		return object.Object{}, err
	}
	if c.access != nil && c.access.IsDelegated() { // while its source gives no answer, no object may seem to be missing
		if _, err := s.visibleHosts(c, ""); err != nil {
			return object.Object{}, err
		}
	}
	o, ok := s.hub.Catalog().Get(k)
	if !ok || !c.seesObjects()(k) {
		return object.Object{}, errcode.Errorf(errcode.NotFound, "no %s", k)
	}
	return c.shown(o), nil
}

// WithSecrets returns a link or a rule with its secrets, for an administrator's request that copies them. They must reach no response.
func (s *Service) WithSecrets(c *Caller, k object.Key) (object.Object, error) {
	if err := c.Require(Administrator); err != nil {
		return object.Object{}, err
	}
	o, ok := s.hub.Catalog().Get(k)
	if !ok {
		return o, errcode.Errorf(errcode.NotFound, "no %s", k)
	}
	return s.hub.Secrets().Open(o)
}

// Apply is hub.Hub.Apply for a caller. An administrator may make every change. A policymaker may change the policies, links and rules of
// its virtual hosts, with no owner or with AnyOwner; its links and rules act as itself, and it leaves alone the ones that act as an
// administrator. If one change is not permitted, none is made.
func (s *Service) Apply(ctx context.Context, c *Caller, owner string, changes []object.Change, o hub.ApplyOptions) ([]object.Result, error) {
	if err := s.mayApply(c, owner, changes); err != nil { // without enter: the operator applies all the time, and reads no rates
		return nil, err
	}
	if err := c.checkLockout(changes); err != nil {
		return nil, err
	}
	changes = s.withAuthors(c, changes)
	o.KeepGuest = true
	return applyGuarded(ctx, c.actor, &guard{hub: s.hub, owner: owner, changes: changes, options: o, cluster: s.Cluster})
}

// withAuthors returns changes with the authors that the caller gives them, whichever the request has named.
func (s *Service) withAuthors(c *Caller, changes []object.Change) []object.Change {
	changes = slices.Clone(changes)
	isAdministrator := c.Has(Administrator)
	for i := range changes {
		change := &changes[i]
		change.Authors = nil
		if !isAdministrator && change.Kind == object.KindPolicy && change.Delete == "" {
			change.Authors = s.hub.AuthorsOfPolicy(c.access, change.Object)
		}
	}
	return changes
}

// ApplyAs is hub.Hub.Apply with records in the audit log, and with a guard for the messages of links and rules. It checks no caller.
func ApplyAs(ctx context.Context, h *hub.Hub, by audit.Actor, owner string, changes []object.Change, o hub.ApplyOptions) ([]object.Result, error) {
	return applyGuarded(ctx, by, &guard{hub: h, owner: owner, changes: changes, options: o})
}

func applyGuarded(ctx context.Context, by audit.Actor, g *guard) ([]object.Result, error) {
	results, err := g.apply(ctx)
	if !g.options.DryRun {
		by.Applied(g.changes, results, err)
		prepareSources(ctx, g.hub, results)
	}
	return results, err
}

// RefusalIn returns the error of the first change that was not made; nil if all were. Its code is errcode.Precondition for an object with
// another revision or an owner.
func RefusalIn(results []object.Result) error {
	for _, r := range results {
		switch r.Reason {
		case "":
		case object.ReasonChanged, object.ReasonOwned:
			return errcode.Errorf(errcode.Precondition, "%s", r.Message)
		case object.ReasonUnavailable:
			return errcode.Errorf(errcode.Unavailable, "%s", r.Message)
		default:
			return errcode.Errorf(errcode.Invalid, "%s", r.Message)
		}
	}
	return nil
}

// MayApplyAnything returns an error if Apply would refuse every change of the caller.
func (s *Service) MayApplyAnything(c *Caller) error {
	if err := c.Require(Policymaker); err != nil || c.Has(Administrator) {
		return err
	}
	for _, v := range s.hub.VirtualHosts() {
		if _, err := c.in(v.Name()); err == nil {
			return nil
		}
	}
	return errcode.Errorf(errcode.Refused, "user %q needs a permission in a vhost to change its policies", c.User())
}

// MayApply returns an error if Apply would refuse every change of an object by the caller.
func (s *Service) MayApply(c *Caller, k object.Key) error {
	return s.mayApply(c, AnyOwner, []object.Change{{Object: object.Object{Key: k}, Delete: object.DeleteAlways}})
}

func (s *Service) mayApply(c *Caller, owner string, changes []object.Change) error {
	if err := c.Require(Policymaker); err != nil || c.Has(Administrator) {
		return err
	}
	for _, change := range changes {
		if change.Kind != object.KindPolicy && change.Kind != object.KindLink && change.Kind != object.KindRule || change.Adopt != "" || change.Ref != "" || owner != "" && owner != AnyOwner {
			return c.Require(Administrator)
		}
		v, access, err := s.connect(c, change.VirtualHost)
		if err == nil {
			err = mayReplace(s.hub, c.access, change.Key)
		}
		switch {
		case err != nil || change.Delete != "":
		case change.Kind == object.KindPolicy:
			err = v.MayApplyPolicy(access, change.Object)
		default:
			err = MayActAs(c.access, change.Object)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// maxTargets bounds the targets that a preview lists.
const maxTargets = 1000

// PreviewPolicy is a dry run of a policy that also lists the queues and exchanges concerned. It needs the right to apply
// the policy.
func (s *Service) PreviewPolicy(ctx context.Context, c *Caller, r client.PolicyRequest) (out client.PolicyPreview, err error) {
	v, err := s.visibleHost(c, r.VirtualHost)
	if err != nil {
		return out, err
	}
	kind := object.KindPolicy
	if r.Spec.ApplyTo = cmp.Or(r.Spec.ApplyTo, object.ApplyToAll); r.Operator {
		kind = object.KindOperatorPolicy
	}
	o, err := object.New(kind, v.Name(), r.Name, r.Spec)
	if err != nil {
		return out, err
	}
	results, err := s.Apply(ctx, c, AnyOwner, []object.Change{{Object: o}}, hub.ApplyOptions{DryRun: true})
	if err != nil {
		return out, err
	}
	out.Result, out.Targets = results[0], []client.Target{}
	if out.Result.Outcome != object.Refused && out.Result.Outcome != object.Conflict {
		findTargets(&out, v, o)
	}
	return out, nil
}

// findTargets adds the queues and exchanges that a valid policy concerns to a preview.
func findTargets(out *client.PolicyPreview, v *hub.VirtualHost, o object.Object) {
	alone, before, after := new(policy.Set), v.Policies(), v.Policies().Clone()
	alone.Update(o, true)
	after.Update(o, true)
	add := func(kind object.Kind, name string, applies *int, winner func(*policy.Set) string) {
		t := client.Target{Kind: kind, Name: name, Before: winner(before), After: winner(after)}
		switch {
		case t.After == o.Name:
			*applies++
		case winner(alone) == o.Name:
			out.Overridden++
		case t.Before == o.Name:
			out.Released++
		default:
			return
		}
		if len(out.Targets) < maxTargets {
			out.Targets = append(out.Targets, t)
		}
	}
	for _, x := range v.Router().Exchanges() {
		if x.Name != "" && o.Kind == object.KindPolicy {
			add(object.KindExchange, x.Name, &out.Exchanges, func(s *policy.Set) string { return s.Exchange(x.Name, x.Spec.Arguments).Policy })
		}
	}
	queues := v.Queues.Append(nil)
	slices.SortFunc(queues, func(a, b *hub.Queue) int { return strings.Compare(a.Name(), b.Name()) })
	for _, q := range queues {
		add(object.KindQueue, q.Name(), &out.Queues, func(s *policy.Set) string {
			applied := s.Queue(q.Name(), q.Spec().Arguments, nil)
			if o.Kind == object.KindOperatorPolicy {
				return applied.Operator
			}
			return applied.Policy
		})
	}
}

// Import applies definitions over the objects that the broker has, for an administrator. With discard, it also changes links and rules
// whose waiting messages are then lost.
func (s *Service) Import(ctx context.Context, c *Caller, imported *definitions.Imported, o hub.ApplyOptions, discard bool) (client.ImportReport, error) {
	KeepPresent(s.hub, imported)
	return definitions.Apply(imported, o.DryRun, func(changes []object.Change) ([]object.Result, error) {
		for i := range changes {
			changes[i].Discard = discard && catalog.HasBuffers(changes[i].Kind)
		}
		g := &guard{hub: s.hub, owner: AnyOwner, changes: changes, options: o, cluster: s.Cluster, remedy: "import with --discard, or ?discard=true"}
		return applyGuarded(ctx, c.actor, g)
	})
}

// ApplyAtStart is ApplyAs for a file of the configuration. Such a file cannot discard messages, since it would do so at every start.
func ApplyAtStart(ctx context.Context, h *hub.Hub, by audit.Actor, owner string, changes []object.Change) ([]object.Result, error) {
	const remedy = `give them up with "turnstone links delete NAME --discard --force", or "rules delete"; the file applies at the next start`
	return applyGuarded(ctx, by, &guard{hub: h, owner: owner, changes: changes, remedy: remedy})
}

// KeepPresent is definitions.Imported.Keep for the objects that a broker has.
func KeepPresent(h *hub.Hub, imported *definitions.Imported) {
	present, _ := h.Catalog().List("", "")
	imported.Keep(present, func(vhost string) bool {
		v, err := h.VirtualHost(vhost)
		return err == nil && v.Unused()
	})
}
