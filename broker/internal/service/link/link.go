// Package link runs the links of the catalogue: shovels, bridges, federation and webhooks, and the rules, which are links too. Package
// server runs a Service on every node.
//
// A link runs on the one node that holds its claim. There it is a run, which has one flow for each direction, or for each federated
// exchange and queue. A flow moves messages from an end.Source to an end.Target; pump.go has its invariants. The packages below this one
// are the ends.
package link

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/dial"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/rule"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// sweepInterval is how often buffers without a link are looked for, beside after each change of the links.
const sweepInterval = time.Minute

// kinds are the kinds of objects that run as links.
var kinds = []object.Kind{object.KindLink, object.KindRule}

func nounOf(k object.Key) string { return strings.ToLower(string(k.Kind)) }

// claimOf returns the name of a link's claim. No client id has a zero.
func claimOf(k object.Key) string { return nounOf(k) + "\x00" + k.Name }

// Options configure New. Only Network is optional.
type Options struct {
	Hub    *hub.Hub
	Fleets *fleet.Service
	Logger *slog.Logger
	// IsConsumed reports whether a queue has a consumer on any node that is no link of queue federation.
	IsConsumed func(ctx context.Context, queue object.Key) bool
	// Network resolves names and connects; its Rules are not used. The zero value is the system's network.
	Network dial.Guard
}

// A Service runs the links that fall to its node. Its methods are safe for concurrent use.
type Service struct {
	options   Options
	wake      end.Signal // a run has ended
	federated federated
	turns     rule.Turns

	// These belong to the goroutine of Run.
	wanted   map[object.Key]*object.Object
	waiting  map[object.Key]time.Time // since when a link has had no holder
	online   []string                 // the members, when they were last looked at
	spreadAt time.Time                // when links return to their preferred nodes; zero if they have
	running  crash.Group

	mu       sync.Mutex // guards the rest
	runs     map[object.Key]*run
	retired  map[object.Key]retired
	discards map[object.Key]discardNote
}

// New returns a service, which runs nothing until Run.
func New(o Options) *Service {
	s := &Service{
		options: o, wake: end.NewSignal(), turns: rule.NewTurns(),
		waiting: make(map[object.Key]time.Time), retired: make(map[object.Key]retired), runs: make(map[object.Key]*run),
		discards: make(map[object.Key]discardNote),
	}
	s.options.Network.Links = s.count
	return s
}

// count returns how many links, rules and flows of federation run on this node.
func (s *Service) count() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return int64(len(s.runs) + s.federated.flows.Taken())
}

// A change is the cause for which a run ends when its link is changed or deleted.
type change struct{ next *object.Object } // nil for a deletion

func (change) Error() string { return "the link was changed" }

// Run runs links until ctx ends, and returns when they have stopped.
func (s *Service) Run(ctx context.Context) {
	defer s.running.Wait()
	changed, sweep := end.NewSignal(), end.NewSignal()
	s.running.Go(func() { s.watch(ctx, changed) }) // ends when ctx does
	s.running.Go(func() { s.sweep(ctx, sweep) })   // ends when ctx does
	for {
		var again <-chan time.Time
		if elsewhere := s.place(ctx); elsewhere {
			again = time.After(placeInterval)
		} else if len(s.wanted) > 0 {
			again = time.After(time.Second) // for the members that come and go
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
			s.load()
			sweep.Raise()
		case <-s.wake:
		case <-again:
		}
	}
}

// watch raises a signal at first, and whenever a link has changed.
func (s *Service) watch(ctx context.Context, changed end.Signal) {
	const pause = 10 * time.Millisecond // many declarations of clients are read at once
	objects := s.options.Hub.Catalog()
	revision := objects.Revision()
	for changed.Raise(); syncs.Sleep(pause, ctx.Done()); {
		changes, err := objects.Changes(ctx, revision)
		if err != nil {
			revision = objects.Revision()
		} else if len(changes) > 0 {
			revision = changes[len(changes)-1].Revision
		}
		if err != nil || slices.ContainsFunc(changes, func(c catalog.Change) bool { return slices.Contains(kinds, c.Object().Kind) }) {
			changed.Raise()
		}
	}
}

// list returns the links and the rules of the catalogue.
func (s *Service) list() (all []object.Object) {
	for _, kind := range kinds {
		some, _ := s.options.Hub.Catalog().List("", kind)
		all = append(all, some...)
	}
	return all
}

func (s *Service) load() {
	links := s.list()
	s.wanted = make(map[object.Key]*object.Object, len(links))
	for i := range links {
		if !catalog.IsHeld(&links[i]) {
			s.wanted[links[i].Key] = &links[i]
		}
	}
	clear(s.waiting)
}

// sweep deletes the empty buffers that no link needs, whenever a signal is raised and from time to time, until ctx ends. The catalogue
// deletes most buffers with their links; see catalog.BuffersOf.
func (s *Service) sweep(ctx context.Context, now end.Signal) {
	ticker := time.NewTicker(sweepInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-now:
		case <-ticker.C:
		}
		if err := s.deleteUnusedBuffers(ctx); err != nil && ctx.Err() == nil {
			s.options.Logger.Warn("cannot delete the queue of a former link", "error", err)
		}
	}
}

func (s *Service) deleteUnusedBuffers(ctx context.Context) error {
	h := s.options.Hub
	if !h.Node().IsMetadataLeader() {
		return nil
	}
	buffers, _ := h.Catalog().List(object.LinkOwner, object.KindQueue)
	links := s.list() // afterwards, so it has the link of each buffer
	used := make(map[object.Key]bool)
	for i := range links {
		for _, k := range catalog.BuffersOf(&links[i]) {
			used[k] = true
		}
	}
	var changes []object.Change
	for _, o := range buffers {
		if !used[o.Key] {
			changes = append(changes, object.Change{Object: o, Delete: object.DeleteIfEmpty})
		}
	}
	if len(changes) == 0 {
		return nil
	}
	results, err := h.Apply(ctx, object.LinkOwner, changes, hub.ApplyOptions{})
	for _, r := range results {
		if r.Reason == object.ReasonNotEmpty {
			s.options.Logger.Warn("the queue of a former link has messages, and stays: move or purge them", "vhost", r.VirtualHost, "queue", r.Name, "messages", r.Messages)
		}
	}
	return err
}

// Status returns the links that this node runs, without their specs.
func (s *Service) Status() (links []client.Link) {
	s.eachHeld(object.KindLink, func(_ *run, l client.Link) { links = append(links, l) })
	return links
}

// eachHeld calls a function with the runs of a kind whose claims this node holds.
func (s *Service) eachHeld(kind object.Kind, visit func(*run, client.Link)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, r := range s.runs {
		if key.Kind != kind {
			continue
		}
		if l, holds := r.status(); holds {
			visit(r, l)
		}
	}
}
