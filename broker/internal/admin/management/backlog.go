package management

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link"
	"github.com/turnstone-mq/turnstone/broker/object"
)

const (
	// backlogTimeout is how long one request waits for links and rules to settle the messages that are on their way.
	backlogTimeout  = time.Second
	backlogInterval = 25 * time.Millisecond
)

// CreatedNote is the annotation of a rule that the API of a dialect has made, with the time. Such an API has no word for a rule's user.
const CreatedNote = "created"

// A guard refuses the changes of one request that would lose the messages of links and rules, or shorten a ban, without the caller's
// word. A message that arrives after its check is not lost either: a queue of this broker must be empty when the catalogue makes the
// change, and a link deletes its queue or session at a peer only if that is empty.
type guard struct {
	hub      *hub.Hub
	owner    string
	changes  []object.Change
	options  hub.ApplyOptions
	cluster  *Cluster // nil for a caller that cannot ask the nodes
	remedy   string   // how the caller discards messages, unless it is with object.Change.Discard
	deadline time.Time
}

// apply is hub.Hub.Apply for the changes that the guard allows.
func (g *guard) apply(ctx context.Context) ([]object.Result, error) {
	if !slices.ContainsFunc(g.changes, isGuarded) {
		return g.hub.Apply(ctx, g.owner, g.changes, g.options)
	}
	g.deadline = time.Now().Add(backlogTimeout)
	results := make([]object.Result, len(g.changes))
	var allowed []object.Change
	for i, c := range g.changes {
		var err error
		if results[i], err = g.check(ctx, c); err != nil {
			return nil, err
		}
		if results[i].Reason == "" {
			allowed = append(allowed, g.storable(c, &results[i]))
		} else if catalog.IsAtomic(g.changes) {
			return refuseAll(g.changes, results[i]), nil
		}
	}
	if len(allowed) == 0 {
		return results, nil
	}
	applied, err := g.commit(ctx, allowed)
	if err != nil {
		return nil, err
	}
	for i, checked := range results {
		if checked.Reason != "" {
			continue
		}
		results[i], applied = applied[0], applied[1:]
		if results[i].Reason == "" && checked.Key == results[i].Key {
			results[i].Messages, results[i].Warning = checked.Messages, checked.Warning
		}
	}
	return results, nil
}

// commit makes the changes that have passed their checks. It repeats those for which a message has arrived since, until the deadline.
func (g *guard) commit(ctx context.Context, changes []object.Change) (results []object.Result, err error) {
	discards := make(map[object.Key]bool)
	for i := range changes {
		if changes[i].Kind != object.KindBan {
			discards[changes[i].Key] = changes[i].Discard
		}
		changes[i].Discard = false // the catalogue does not know it
	}
	if g.options.DryRun {
		return g.hub.Apply(ctx, g.owner, changes, g.options)
	}
	g.allowDiscard(ctx, discards, true)
	defer g.allowDiscard(ctx, discards, false)
	options := g.options
	options.IfEmpty = func(c object.Change) []object.Key {
		before, exists := g.hub.Catalog().Get(c.Key)
		if !exists || !catalog.HasBuffers(c.Kind) || discards[c.Key] || c.Delete == "" && !hasReadableSpec(c.Object) {
			return nil
		}
		return link.BuffersAtRisk(g.hub, &before, nextOf(c))
	}
	results, err = g.applyUntilDeadline(ctx, changes, options)
	for _, r := range results {
		if r.Outcome == object.Updated || r.Outcome == object.Deleted {
			delete(discards, r.Key) // its link may not have stopped yet
		}
	}
	return results, err
}

func (g *guard) applyUntilDeadline(ctx context.Context, changes []object.Change, o hub.ApplyOptions) ([]object.Result, error) {
	results, err := g.hub.Apply(ctx, g.owner, changes, o)
	var late []int
	var again []object.Change
	for i, r := range results {
		if r.Reason == object.ReasonNotEmpty && (catalog.HasBuffers(r.Kind) || catalog.IsAtomic(changes)) {
			late, again = append(late, i), append(again, changes[i])
			results[i].Message = g.refusalOf(changes[i], r.Message)
		}
	}
	if len(late) == 0 || !g.pause(ctx) {
		return results, err
	}
	repeated, _ := g.applyUntilDeadline(ctx, again, o) // after an error the refusals stand, and the other changes are made
	for n, r := range repeated {
		results[late[n]] = r
	}
	return results, nil
}

// pause waits before a further attempt, and reports whether there is time for one.
func (g *guard) pause(ctx context.Context) bool {
	return !g.options.DryRun && time.Now().Before(g.deadline) && syncs.Sleep(backlogInterval, ctx.Done())
}

// allowDiscard tells the nodes whether the links that a request discards may delete messages at their peers. A node that does not hear
// of it leaves those messages there.
func (g *guard) allowDiscard(ctx context.Context, discards map[object.Key]bool, isAllowed bool) {
	r := discardRequest{IsAllowed: isAllowed}
	for k, isDiscarded := range discards {
		if isDiscarded && k.Kind == object.KindLink {
			r.Links = append(r.Links, k)
		}
	}
	if g.cluster != nil && len(r.Links) > 0 {
		g.cluster.options.AllowDiscard(r.Links, isAllowed)
		g.cluster.askPeers(ctx, peerRequest{Discard: &r})
	}
}

// A discardRequest has the arguments of Options.AllowDiscard.
type discardRequest struct {
	Links     []object.Key `json:"links"`
	IsAllowed bool         `json:"allowed"`
}

// nextOf returns the object that a change wants; nil for a deletion.
func nextOf(c object.Change) *object.Object {
	if c.Delete != "" {
		return nil
	}
	return &c.Object
}

// refusalOf returns the text for a change that would lose a backlog.
func (g *guard) refusalOf(c object.Change, backlog string) string {
	verb := "change"
	if c.Delete != "" {
		verb = "delete"
	}
	remedy := cmp.Or(g.remedy, verb+" it with discard")
	return fmt.Sprintf("cannot %s %s: %s; let it finish them, stop it and then return, move or purge them, or %s", verb, c.Key, backlog, remedy)
}

// storable returns a change without AsClient and DropWhileAway while a member does not know these fields, so that shovels and bridges can
// be made during an upgrade.
func (g *guard) storable(c object.Change, r *object.Result) object.Change {
	if c.Kind != object.KindLink || !g.hub.Node().AwaitsLevel(feature.Fates) {
		return c
	}
	s, err := object.Decode[object.LinkSpec](c.Object)
	if err != nil || !s.AsClient && s.DropWhileAway == "" {
		return c
	}
	field := "dropWhileAway"
	if s.AsClient {
		field = "asClient"
	}
	s.AsClient, s.DropWhileAway = false, ""
	if plain, err := object.New(c.Kind, c.VirtualHost, c.Name, s); err == nil {
		c.Spec, r.Key, r.Warning = plain.Spec, c.Key, field+" is not stored until all members are upgraded: write the link again then"
	}
	return c
}

func isGuarded(c object.Change) bool {
	return c.Kind == object.KindLink || c.Kind == object.KindRule || c.Kind == object.KindBan || c.Kind == object.KindUser && c.Delete != "" || c.Discard
}

func refuseAll(changes []object.Change, cause object.Result) (results []object.Result) {
	for _, c := range changes {
		cause.Key = c.Key
		results = append(results, cause)
	}
	return results
}

// check returns the refusal of a change, or a result with its toll and its warning. Without those the result has no key.
func (g *guard) check(ctx context.Context, c object.Change) (r object.Result, err error) {
	if !isGuarded(c) {
		return r, nil
	}
	before, exists := g.hub.Catalog().Get(c.Key)
	switch {
	case c.Kind == object.KindBan:
		return g.checkBan(c), nil
	case c.Discard && c.Kind != object.KindLink && c.Kind != object.KindRule:
		return object.Result{Key: c.Key, Outcome: object.Refused, Reason: object.ReasonInvalid, Message: "discard is for links, rules and bans: leave it out"}, nil
	case !exists:
		return r, nil
	case c.Kind == object.KindUser:
		r = g.checkUser(c.Key)
	default:
		r, err = g.checkBacklog(ctx, &before, c)
	}
	if err != nil || r.Outcome != object.Refused {
		return r, err
	}
	c.IfRevision, c.Discard = nil, false
	tried, err := g.hub.Apply(ctx, g.owner, []object.Change{c}, hub.ApplyOptions{DryRun: true})
	if err == nil && (tried[0].Outcome == object.Conflict || tried[0].Reason == object.ReasonInvalid) {
		return tried[0], nil
	}
	return r, err
}

func (g *guard) checkBacklog(ctx context.Context, before *object.Object, c object.Change) (object.Result, error) {
	if c.Delete == "" && !hasReadableSpec(c.Object) {
		return object.Result{}, nil // the catalogue refuses it
	}
	status := func() client.Link {
		if g.cluster == nil {
			return client.Link{}
		}
		return g.cluster.runningLinks()[c.Key]
	}
	for {
		b, err := link.BacklogOf(ctx, g.hub, before, nextOf(c), status)
		r := object.Result{Key: c.Key, Toll: object.Toll{Messages: b.Messages}}
		if err != nil || b.Text == "" || c.Discard {
			return r, err
		}
		if !g.pause(ctx) {
			r.Outcome, r.Reason, r.Message = object.Refused, object.ReasonNotEmpty, g.refusalOf(c, b.Text)
			return r, nil
		}
	}
}

func hasReadableSpec(o object.Object) bool {
	var err error
	if o.Kind == object.KindLink {
		_, err = object.Decode[object.LinkSpec](o)
	} else {
		_, err = object.Decode[object.RuleSpec](o)
	}
	return err == nil && len(o.Spec) > 0
}

// checkUser warns of the links and rules that stop when a user is deleted. It refuses the deletion for a rule of a dialect, whose
// author expects it to outlast the key that has made it.
func (g *guard) checkUser(user object.Key) object.Result {
	var stopped []string
	for _, kind := range []object.Kind{object.KindLink, object.KindRule} {
		all, _ := g.hub.Catalog().List("", kind)
		for i := range all {
			o := &all[i]
			a := actorOf(o)
			if a.user != user.Name || a.isStopped || slices.ContainsFunc(g.changes, func(c object.Change) bool { return c.Key == o.Key }) {
				continue
			}
			if a.isOfDialect {
				return object.Result{Key: user, Outcome: object.Refused, Reason: object.ReasonInUse, Message: fmt.Sprintf(
					"cannot delete user %q: %s acts as that user, and would stop; write the rule again as another user, or disable it", user.Name, o.Key)}
			}
			stopped = append(stopped, o.Key.String())
		}
	}
	if len(stopped) == 0 {
		return object.Result{}
	}
	const maxNamed = 5
	if more := len(stopped) - maxNamed; more > 0 {
		stopped = append(stopped[:maxNamed], fmt.Sprintf("%d more", more))
	}
	return object.Result{Key: user, Warning: "these act as the user, and stop until they get another: " + strings.Join(stopped, ", ")}
}

// An actor is what the spec of a link or a rule says about its user.
type actor struct {
	user                   string
	isStopped, isOfDialect bool
}

func actorOf(o *object.Object) actor {
	if o.Kind == object.KindLink {
		s := catalog.Stored[object.LinkSpec](o)
		return actor{user: s.User, isStopped: s.Paused}
	}
	s := catalog.Stored[object.RuleSpec](o)
	return actor{user: s.User, isStopped: s.Disabled, isOfDialect: s.Annotations[CreatedNote] != ""}
}
