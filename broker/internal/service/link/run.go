package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/dial"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/rule"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

const (
	// reviewInterval is how often a run checks its user, its allowed networks and its federated exchanges and queues.
	reviewInterval = 250 * time.Millisecond
	// removeTimeout bounds the removal of what one end of a deleted link has kept at its peer.
	removeTimeout = 5 * time.Second
)

// errLost ends a run whose claim another node may have. Its flows stop at once.
var errLost = errors.New("this node has lost contact with the other members")

// errRulesChanged starts a run's flows again, so that no connection outlasts the rule that allowed it.
var errRulesChanged = errors.New("the configuration has changed")

// A run is one revision of a link on this node, from the attempt at its claim until the release.
type run struct {
	Options
	object    *object.Object
	spec      object.LinkSpec
	unopened  error // why the secrets of the spec are still hidden
	host      *hub.VirtualHost
	stop      context.CancelCauseFunc
	stopped   <-chan struct{} // closed by stop
	ended     chan struct{}
	federated *federated
	own       progress                          // of what precedes the flows
	discards  func(o, next *object.Object) bool // is Service.takeDiscard

	// These are nil for a link, apart from the turns.
	rule   *object.RuleSpec
	counts *rule.Counts
	turns  rule.Turns

	// These belong to the run's goroutine, and do not change while it has flows.
	access   *auth.Access
	rules    dial.Rules
	maxBytes int64     // of a message
	ends     []end.End // of the flows that ran last
	removed  bool      // they have tidied up after the deletion of the link
	isDone   bool      // a link of mode object.LinkOnce has moved its messages
	claim    *hub.Claim

	mu    sync.Mutex // guards the rest
	holds bool
	flows map[flowKey]*flow
}

func newRun(options Options, o *object.Object) *run {
	r := &run{Options: options, object: o, ended: make(chan struct{}), flows: make(map[flowKey]*flow)}
	opened, err := options.Hub.Secrets().Open(*o)
	r.unopened = err
	if r.spec, r.rule = specOf(&opened); r.rule != nil {
		r.counts = rule.NewCounts(r.rule)
	}
	r.Logger = r.Logger.With(slog.String("vhost", o.VirtualHost), slog.String(nounOf(o.Key), o.Name))
	r.own.begin(r.Logger, nounOf(o.Key))
	return r
}

// start begins a run.
func (s *Service) start(ctx context.Context, v *hub.VirtualHost, o *object.Object) *run {
	r := newRun(s.options, o)
	r.host, r.federated, r.turns, r.discards = v, &s.federated, s.turns, s.takeDiscard
	ctx, r.stop = context.WithCancelCause(ctx)
	r.stopped = ctx.Done()
	s.running.Go(func() { // ends when ctx does, or without the claim
		defer s.wake.Raise()
		defer close(r.ended)
		defer r.stop(nil)
		r.hold(ctx)
	})
	return r
}

// Stop fails the run after a panic. It implements crash.Owner.
func (r *run) Stop(cause error) {
	crash.Log(r.Logger, "link stops because of an internal error; please report it", cause)
	r.own.fail(cause)
}

// hold serves the link under its claim until ctx ends.
func (r *run) hold(ctx context.Context) {
	claim, err := r.host.Claim(ctx, claimOf(r.object.Key), hub.ClaimOptions{Try: true, Serves: true, Yield: func(lost bool) {
		if lost {
			r.stop(errLost)
		}
	}})
	if err != nil {
		syncs.Sleep(placeInterval, ctx.Done()) // another node has it, or the cluster has no leader
		return
	}
	defer claim.Release()
	r.claim = claim
	r.mu.Lock()
	r.holds = true
	r.mu.Unlock()
	for pause := (end.Backoff{Longest: r.spec.Retry()}); ; {
		if err := r.serve(ctx); err != nil && ctx.Err() == nil && !errors.Is(err, errRulesChanged) {
			r.own.fail(err)
		}
		if !syncs.Sleep(pause.Next(), ctx.Done()) {
			break
		}
		if r.hasKeyNow() {
			return // the next run has the secrets
		}
	}
	if c, ok := errors.AsType[change](context.Cause(ctx)); ok {
		if c.next == nil && r.access == nil && len(r.spec.Source.URLs)+len(r.spec.Target.URLs) > 0 {
			r.Logger.Warn("link is deleted without a connection to its peer: delete its queue or session there, if it has one")
		}
		r.tidy(r.ends, c.next, r.isDone || r.discards(r.object, c.next))
		r.removed = c.next == nil && r.ends != nil
	}
}

// hasKeyNow reports whether the secrets that the run could not open can be opened now.
func (r *run) hasKeyNow() bool {
	if r.unopened == nil {
		return false
	}
	_, err := r.Hub.Secrets().Open(*r.object)
	return err == nil
}

// mayAct reports whether no other node can have the link, and else stops the run. A node without a lease waits here for the next
// one, with which it learns whether it still has the claim.
func (r *run) mayAct() bool {
	holds := r.Hub.Node().AwaitLeaseUntil(r.stopped) == nil && r.claim.Err() == nil
	if !holds {
		r.stop(errLost)
	}
	return holds
}

// serve runs the link's flows until ctx ends, or something fails that they all need.
func (r *run) serve(ctx context.Context) error {
	defer crash.Contain(r)
	access, err := r.login()
	if err != nil {
		return err
	}
	r.access = access
	r.rules, r.maxBytes = r.currentRules(), r.Hub.Limits().MessageBytes
	defer func() { r.ends = r.stopFlows(func(flowKey) bool { return true }) }()
	if r.spec.Mode == object.LinkFederate {
		r.federated.links.Add(1)
		defer r.federated.links.Add(-1)
	}
	follow := r.planner()
	for generation := uint64(0); ; {
		if now := r.Hub.Authority().Generation(); now != generation {
			if err := r.review(); err != nil {
				return err
			}
			generation = now
		}
		r.own.settle(follow(ctx))
		if r.isFinished() {
			return r.deleteLink(ctx)
		}
		if !syncs.Sleep(reviewInterval, ctx.Done()) {
			return nil
		}
	}
}

// login returns the rights of the link's user.
func (r *run) login() (*auth.Access, error) {
	if r.unopened != nil {
		return nil, r.unopened
	}
	inquiry := r.Hub.Authority().Inquire(r.spec.User, r.object.VirtualHost, "")
	if inquiry.Refused != nil {
		return nil, fmt.Errorf("the %s cannot act as user %q: %w", r.own.noun, r.spec.User, inquiry.Refused)
	}
	access := r.Hub.Authority().AccessOf(inquiry.Access.Identity(), r.object.VirtualHost, "")
	if access == nil {
		return nil, fmt.Errorf("the %s cannot act as user %q: there is no such internal user", r.own.noun, r.spec.User)
	}
	return access, nil
}

func (r *run) currentRules() dial.Rules {
	return dial.Rules{Networks: r.Hub.Configuration().Links.AllowedNetworks, Administrator: slices.Contains(r.access.Tags(), catalog.TagAdministrator)}
}

// review returns an error if the flows no longer have the user and the rules that they began with.
func (r *run) review() error {
	access, err := r.login()
	if err != nil {
		return err
	}
	if now := r.currentRules(); access.Identity() != r.access.Identity() || r.access.Revoked() || r.Hub.Limits().MessageBytes != r.maxBytes ||
		now.Administrator != r.rules.Administrator || !slices.Equal(now.Networks, r.rules.Networks) {
		return errRulesChanged
	}
	for _, f := range r.currentFlows() {
		f.recheck()
	}
	return nil
}

func (r *run) currentFlows() []*flow {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Values(r.flows))
}

func (r *run) startFlow(ctx context.Context, f *flow) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.flows[f.key] = f
	f.start(ctx)
}

// stopFlows stops some flows, and returns their ends, which are closed.
func (r *run) stopFlows(which func(flowKey) bool) (ends []end.End) {
	flows := slices.DeleteFunc(r.currentFlows(), func(f *flow) bool { return !which(f.key) })
	for _, f := range flows {
		if f.stop(nil); f.key.direction == object.LinkForward || f.opposite == nil {
			ends = append(ends, f.from, f.to)
		}
	}
	for _, f := range flows {
		f.running.Wait()
	}
	for _, e := range ends {
		e.Close()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, f := range flows {
		if delete(r.flows, f.key); r.spec.Mode == object.LinkFederate {
			r.federated.flows.Release(r.object.VirtualHost)
		}
		r.own.inherit(f.progress.snapshot())
	}
	return ends
}

// tidy removes what ends have kept at their peers, as far as the link's next revision does not want it. Next is nil if there is none.
// Without discard, a queue or a session that has messages stays.
func (r *run) tidy(ends []end.End, next *object.Object, discard bool) {
	defer crash.Contain(r)
	for _, e := range ends {
		var err error
		ctx, cancel := context.WithTimeout(context.Background(), removeTimeout)
		if remover, ok := e.(end.Remover); ok && next == nil {
			err = remover.Remove(ctx, discard)
		} else if reviser, ok := e.(end.Reviser); ok && next != nil {
			err = reviser.Revise(ctx, &newRun(r.Options, next).spec, discard)
		}
		cancel()
		e.Close()
		if errors.Is(err, end.ErrNotEmpty) {
			r.Logger.Warn("the link's former queue or session stays at its peer: make the link again to move its messages, or delete it there", "error", err)
		} else if err != nil {
			r.Logger.Warn("cannot remove the link's former queue, binding or session at its peer: delete it there", "error", err)
			return
		}
	}
}

func (r *run) isFinished() bool {
	return r.spec.Mode == object.LinkOnce && slices.ContainsFunc(r.currentFlows(), func(f *flow) bool { return f.finished.Load() })
}

// deleteLink deletes a link that has done its work, and waits for the end of the run. It must not move messages a second time.
func (r *run) deleteLink(ctx context.Context) error {
	r.isDone = true // its mode asks for no further messages
	gone := object.Change{Object: object.Object{Key: r.object.Key, ID: r.object.ID}, Delete: object.DeleteAlways}
	for pause := (end.Backoff{Longest: r.spec.Retry()}); ; {
		results, err := r.Hub.Apply(ctx, catalog.Anyone, []object.Change{gone}, hub.ApplyOptions{})
		if err == nil && results[0].Reason != "" {
			err = errors.New(results[0].Message)
		}
		if err == nil {
			l, _ := r.status()
			r.Logger.Info("link has moved its messages, and is deleted", "moved", l.Moved)
			<-ctx.Done()
			return nil
		}
		if r.own.fail(fmt.Errorf("cannot delete the finished link: %w", err)); !syncs.Sleep(pause.Next(), ctx.Done()) {
			return nil
		}
	}
}

// status returns the link's status, and whether this node holds its claim.
func (r *run) status() (l client.Link, holds bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	l = client.Link{
		VirtualHost: r.object.VirtualHost, Name: r.object.Name, Revision: r.object.Revision, Node: r.Hub.Node().NodeName(),
		LinkProgress: r.own.snapshot(), Flows: []client.LinkFlow{},
	}
	for key, f := range r.flows {
		p := f.progress.snapshot()
		l.Flows = append(l.Flows, client.LinkFlow{Direction: key.direction, Exchange: key.exchange, Queue: key.queue, LinkProgress: p})
		include(&l.LinkProgress, p)
	}
	slices.SortFunc(l.Flows, func(a, b client.LinkFlow) int {
		return cmp.Or(cmp.Compare(a.Direction, b.Direction), cmp.Compare(a.Queue, b.Queue), cmp.Compare(a.Exchange, b.Exchange))
	})
	if r.spec.Paused {
		l.State = client.LinkPaused
	}
	return l, r.holds
}
