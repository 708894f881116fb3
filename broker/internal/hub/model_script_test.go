package hub_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A script takes a queue through its life, with each step on any node, and knows the answer to each. A step returns false if its
// outcome is unknown.
type script struct {
	*model
	rng         *rand.Rand
	home        *site
	declaration hub.QueueDeclaration
	used        []*site
	ready       []string
	consumer    *hub.Consumer
	steps       []string
}

const scriptPrefix = "script-"

// runScripts uses one name again and again, until the state of its queue is unknown.
func (m *model) runScripts(home *site) {
	rng := m.newRand()
	for name := 0; pause(rng, 300, nil) && !m.quiet.Load() && !home.left.Load(); {
		s := &script{model: m, rng: rng, home: home, declaration: hub.QueueDeclaration{
			Name: fmt.Sprint(scriptPrefix, home.id, "-", name), Origin: home.hub.NewOrigin(), Exclusive: rng.IntN(4) == 0,
			Spec: object.QueueSpec{Durable: rng.IntN(2) == 0, AutoDelete: rng.IntN(3) == 0},
		}}
		if !s.run() {
			name++
		}
	}
}

func (s *script) run() bool {
	defer s.home.host.Queues.RemoveExclusive(s.declaration.Origin)
	defer s.closeConsumer()
	steps := []func(*site) bool{s.declare}
	for range s.rng.IntN(8) {
		steps = append(steps, []func(*site) bool{s.declare, s.publish, s.publish, s.count, s.purge, s.deleteIfEmpty}[s.rng.IntN(6)])
	}
	for _, step := range append(steps, s.consume, s.deleteIfUnused, s.delete, s.miss) {
		if at := s.pick(); at == nil || !step(at) {
			return false
		}
	}
	return true
}

// pick returns the site for the next step; nil if one of the earlier ones has left.
func (s *script) pick() *site {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := s.sites[len(s.sites)-1-s.rng.IntN(3)]
	if s.declaration.Exclusive || at.left.Load() {
		at = s.home
	}
	if s.used = append(s.used, at); s.isVoid() {
		return nil
	}
	return at
}

func (s *script) isVoid() bool {
	return slices.ContainsFunc(s.used, func(at *site) bool { return at.left.Load() || at.mayLeave.Load() })
}

// expect compares the outcome of a step with the model's. A queue that is not durable may end with the lease of a node.
func (s *script) expect(at *site, step string, err error, got, want any) bool {
	s.steps = append(s.steps, fmt.Sprint(step, " on ", at.number))
	switch d := s.declaration; {
	case s.isVoid():
	case err == nil && got == want:
		return true
	case s.rough && (errcode.CodeOf(err) == errcode.Unavailable || d.Exclusive || !d.Spec.Durable || d.Spec.AutoDelete && s.consumer != nil):
	default:
		s.violate("%+v after %q: got %v, want %v; error: %v", d, s.steps, got, want, err)
	}
	return false
}

// expectError is expect for a step that must fail.
func (s *script) expectError(at *site, step string, err error, want errcode.Code) bool {
	if errcode.CodeOf(err) == want {
		return s.expect(at, step, nil, want, want)
	}
	return s.expect(at, step, err, errcode.CodeOf(err), want)
}

func (s *script) declare(at *site) bool {
	_, err := at.host.Queues.Declare(context.Background(), at.access, s.declaration)
	return s.expect(at, "declare", err, nil, nil)
}

// find is a passive declaration.
func (s *script) find(at *site) (*hub.Queue, error) {
	d := s.declaration
	d.Passive = true
	return at.host.Queues.Declare(context.Background(), at.access, d)
}

func (s *script) publish(at *site) bool {
	body := fmt.Sprint(s.rng.Uint32())
	s.ready = append(s.ready, body)
	_, err := s.find(at) // a node without a lease may lack the queue
	return s.expect(at, "publish", err, nil, nil) && s.send(at, message.AMQP091, "", s.declaration.Name, durable(body))
}

func (s *script) count(at *site) bool {
	q, err := s.find(at)
	if err != nil || s.rough { // a node without a leader shows the last counts
		return s.expect(at, "find", err, nil, nil)
	}
	return s.expect(at, "count", nil, q.Count().Ready, len(s.ready))
}

func (s *script) purge(at *site) bool {
	q, err := s.find(at)
	purged, want := 0, len(s.ready)
	if s.ready = nil; err == nil {
		purged, err = q.Purge()
	}
	if purged == 0 { // the next leader has repeated the call, and found nothing
		want = 0
	}
	return s.expect(at, "purge", err, purged, want)
}

func (s *script) deleteIf(at *site, unused, empty bool) (int, error) {
	return at.host.Queues.Delete(context.Background(), at.access, s.declaration.Name, s.declaration.Origin, unused, empty)
}

func (s *script) deleteIfEmpty(at *site) bool {
	_, err := s.deleteIf(at, false, true)
	if len(s.ready) > 0 {
		return s.expectError(at, "delete if empty", err, errcode.Precondition)
	}
	return s.expect(at, "delete if empty", err, nil, nil) && s.miss(at) && s.declare(at)
}

func (s *script) consume(at *site) bool {
	got := newSink()
	c, err := at.host.Queues.Consume(at.access, s.declaration.Name, hub.ConsumerOptions{Sink: got, Origin: s.declaration.Origin})
	if s.consumer = c; !s.expect(at, "consume", err, nil, nil) {
		return false
	}
	c.Resume()
	var bodies []string
	s.await(at, "the messages of "+s.declaration.Name, func() bool {
		got.mu.Lock()
		defer got.mu.Unlock()
		bodies = slices.Clone(got.bodies)
		return len(bodies) >= len(s.ready) || got.cancelled || s.isVoid()
	})
	return s.expect(at, "receive", nil, fmt.Sprint(bodies[:min(len(bodies), max(len(s.ready), 1))]), fmt.Sprint(s.ready))
}

func (s *script) deleteIfUnused(at *site) bool {
	if s.rough { // the consumer may have been given up
		return true
	}
	_, err := s.deleteIf(at, true, false)
	return s.expectError(at, "delete if unused", err, errcode.Precondition)
}

func (s *script) closeConsumer() {
	if s.consumer != nil {
		s.consumer.Close()
	}
}

func (s *script) delete(at *site) bool {
	if s.closeConsumer(); s.declaration.Spec.AutoDelete {
		return s.await(at, "the end of "+s.declaration.Name, func() bool {
			_, err := at.host.Queues.Get(s.declaration.Name, s.declaration.Origin) // a declaration would keep it
			return errcode.CodeOf(err) == errcode.NotFound || s.isVoid()
		})
	}
	_, err := s.deleteIf(at, !s.rough, false)
	return s.expect(at, "delete", err, nil, nil)
}

func (s *script) miss(at *site) bool {
	_, err := s.find(at)
	return s.expectError(at, "miss", err, errcode.NotFound)
}

// deleteScriptQueues deletes the queues of the scripts that did not end. Exclusive ones must go by themselves.
func (m *model) deleteScriptQueues() {
	n := m.leaderOf(0)
	for _, q := range n.host.Queues.All() {
		if strings.HasPrefix(q.Name(), scriptPrefix) && !q.Exclusive() {
			_, err := n.host.Queues.Delete(m.Context(), n.access, q.Name(), 1, false, false)
			check(m.T, err)
		}
	}
}

// renew keeps a queue from expiring by passive declarations, until the model is quiet.
func (m *model) renew(s *site) {
	d := hub.QueueDeclaration{Name: fmt.Sprint("expiring-", s.id), Spec: object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-expires": 2000}}}
	for rng := m.newRand(); pause(rng, 1000, nil) && !m.quiet.Load() && !s.left.Load(); {
		_, err := s.host.Queues.Declare(context.Background(), s.access, d)
		d.Passive = !m.failed(s, "declare "+d.Name, err) && !m.rough // an absent node cannot renew it
	}
}
