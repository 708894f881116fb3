package management

import (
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

// A guard refuses the changes of one request that would lose the messages of links and rules without the caller's word. A message that
// arrives after its check counts as published after the change.
type guard struct {
	hub      *hub.Hub
	owner    string
	changes  []object.Change
	options  hub.ApplyOptions
	running  func() map[object.Key]client.Link // nil for a caller that cannot ask the nodes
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
			c.Discard = false // the catalogue does not know it
			allowed = append(allowed, g.storable(c, &results[i]))
		} else if catalog.IsAtomic(g.changes) {
			return refuseAll(g.changes, results[i]), nil
		}
	}
	if len(allowed) == 0 {
		return results, nil
	}
	applied, err := g.hub.Apply(ctx, g.owner, allowed, g.options)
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

// storable returns a change without AsClient while a member does not know that field, so that shovels can be made during an upgrade.
func (g *guard) storable(c object.Change, r *object.Result) object.Change {
	if c.Kind != object.KindLink || !g.hub.Node().AwaitsLevel(feature.Fates) {
		return c
	}
	s, err := object.Decode[object.LinkSpec](c.Object)
	if err != nil || !s.AsClient {
		return c
	}
	s.AsClient = false
	if plain, err := object.New(c.Kind, c.VirtualHost, c.Name, s); err == nil {
		c.Spec, r.Key, r.Warning = plain.Spec, c.Key, "asClient is not stored until all members are upgraded: write the link again then"
	}
	return c
}

func isGuarded(c object.Change) bool {
	return c.Kind == object.KindLink || c.Kind == object.KindRule || c.Kind == object.KindUser && c.Delete != "" || c.Discard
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
	case c.Discard && c.Kind != object.KindLink && c.Kind != object.KindRule:
		return object.Result{Key: c.Key, Outcome: object.Refused, Reason: object.ReasonInvalid, Message: "discard is for links and rules: leave it out"}, nil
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
	next, verb := &c.Object, "change"
	if c.Delete != "" {
		next, verb = nil, "delete"
	} else if !hasReadableSpec(c.Object) {
		return object.Result{}, nil // the catalogue refuses it
	}
	status := func() client.Link {
		if g.running == nil {
			return client.Link{}
		}
		return g.running()[c.Key]
	}
	for {
		b, err := link.BacklogOf(ctx, g.hub, before, next, status)
		r := object.Result{Key: c.Key, Toll: object.Toll{Messages: b.Messages}}
		if err != nil || b.Text == "" || c.Discard {
			return r, err
		}
		if g.options.DryRun || time.Now().After(g.deadline) || !syncs.Sleep(backlogInterval, ctx.Done()) {
			r.Outcome, r.Reason = object.Refused, object.ReasonNotEmpty
			r.Message = fmt.Sprintf("cannot %s %s: %s; let it finish them, stop it and then return, move or purge them, or %[1]s it with discard", verb, c.Key, b.Text)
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
