package publish

import (
	"bytes"
	"math/bits"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/router"
	"github.com/turnstone-mq/turnstone/broker/internal/model/rule"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// Each matching binding with an action gives its destination a changed copy. A copy for an exchange is routed from there, by its
// changed properties. All copies are made before the first one enters the batch, so a message that exceeds a bound has no effect.
// If a filter or an action fails, the unchanged message is set aside at the queues behind its binding.

// Bounds on the copies of one message.
const (
	maxCopies     = 1 << 13
	maxCopyBytes  = 64 << 20 // of the copies after the first
	maxGeneration = 8        // copies of copies
)

// A changedCopy is a message that an action has made, with its destinations.
type changedCopy struct {
	message message.Message
	id      uint64 // of the bindings that it came by
	to      []destination
}

// A copier makes the copies of one message.
type copier struct {
	publisher   *Publisher
	route       *Route
	copies      []*changedCopy
	failed      map[*client.Queue]bool // the queues at which the message is set aside
	made, bytes int
	cost        int // see router.MaxCost
}

// makeCopies runs the actions that a message has met on a route.
func (p *Publisher) makeCopies(r *Route, m *message.Message, e router.Effects[*client.Queue]) ([]*changedCopy, error) {
	original := changedCopy{message: *m}
	if c := &original.message; !c.Owned { // the copies share one payload in memory, and one that is set aside keeps its properties
		c.Properties, c.Payload, c.Owned = bytes.Clone(m.Properties), bytes.Clone(m.Payload), true
	}
	c := copier{publisher: p, route: r, cost: e.Cost, failed: make(map[*client.Queue]bool)}
	err := c.follow(&original, e, nil)
	return c.copies, err
}

// follow handles the effects of a message that has come by the bindings in path.
func (c *copier) follow(from *changedCopy, e router.Effects[*client.Queue], path []uint64) error {
	for _, b := range e.Failed {
		if err := c.setAside(from, b, path); err != nil {
			return err
		}
	}
	if len(e.Copies) == 0 {
		return nil
	}
	return c.copy(from, e.Copies, path)
}

// setAside makes the copy for a binding whose filter or action has failed. A queue that gets the message in another way needs none.
func (c *copier) setAside(from *changedCopy, by router.Copy[*client.Queue], path []uint64) error {
	made := &changedCopy{message: from.message, id: bits.RotateLeft64(from.id, 1) ^ by.ID}
	if err := c.count(&made.message, len(path)); err != nil {
		return err
	}
	matches, _, err := c.match(made, by)
	for _, m := range matches {
		has := func(d destination) bool { return d.Queue == m.Target }
		if c.failed[m.Target] || slices.ContainsFunc(c.route.to, has) {
			continue
		}
		if d, ok := c.publisher.failedFor(m.Target); ok {
			made.to, c.failed[m.Target] = append(made.to, d), true
		}
	}
	c.keep(made)
	return err
}

// copy makes the copies of a message that has come by the bindings in path. It passes no binding twice.
func (c *copier) copy(from *changedCopy, bindings []router.Copy[*client.Queue], path []uint64) error {
	host := c.publisher.host
	var fields rule.Fields
	host.ReadFields(&from.message, &fields)
	for _, b := range bindings {
		if slices.Contains(path, b.ID) {
			continue
		}
		next := &changedCopy{message: from.message, id: bits.RotateLeft64(from.id, 1) ^ b.ID}
		before := fields.Cost()
		changes, ok := b.Rule.Run(&fields)
		c.cost += fields.Cost() - before
		ok = ok && host.Change(&next.message, changes)
		var err error
		if ok {
			err = c.place(next, b, path)
		} else {
			host.Node.Stats().RulesFailed.Add(1)
			err = c.setAside(from, b, path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// count returns an error if another copy exceeds a bound.
func (c *copier) count(m *message.Message, ancestors int) error {
	if c.made++; c.made > 1 {
		c.bytes += m.Size()
	}
	switch {
	case c.cost > router.MaxCost:
		return c.route.refuse(router.ErrTooCostly)
	case c.made > maxCopies, c.bytes > maxCopyBytes, ancestors == maxGeneration:
		return errcode.Errorf(errcode.Invalid, "cannot route a message of exchange '%s': the actions of its bindings may make %d copies of %d bytes in all, and %d may follow one another",
			c.route.Exchange, maxCopies, maxCopyBytes, maxGeneration)
	}
	return nil
}

// place finds the destinations of a copy that a binding has made.
func (c *copier) place(made *changedCopy, by router.Copy[*client.Queue], path []uint64) error {
	if err := c.count(&made.message, len(path)); err != nil {
		return err
	}
	matches, effects, err := c.match(made, by)
	if err != nil {
		return err
	}
	made.to = c.publisher.appendDestinations(nil, c.route, matches)
	c.keep(made)
	return c.follow(made, effects, append(slices.Clip(path), by.ID))
}

// match returns the queues behind a binding for a copy. They are valid until the next call.
func (c *copier) match(made *changedCopy, by router.Copy[*client.Queue]) (_ []router.Match[*client.Queue], e router.Effects[*client.Queue], err error) {
	if by.Exchange == "" {
		return []router.Match[*client.Queue]{{Target: by.Target, Options: router.Options{QoS: router.MaxQoS}}}, e, nil
	}
	p := c.publisher
	found, err := p.ask(by.Exchange, c.route, &made.message, p.host.Attributes(&made.message))
	c.cost += found.Cost
	switch {
	case c.cost > router.MaxCost:
		return nil, e, c.route.refuse(router.ErrTooCostly)
	case err != nil:
		return nil, e, nil //nolint:nilerr // the exchange has just been deleted
	}
	return p.match, found, nil
}

// keep adds a copy to the result if it has destinations.
func (c *copier) keep(made *changedCopy) {
	if len(made.to) > 0 {
		c.copies = append(c.copies, made)
		c.bytes += len(made.to) * destinationBytes
	}
}

// refuse returns the error for a message that cannot be routed.
func (r *Route) refuse(why error) error {
	return errcode.Wrapf(errcode.Invalid, why, "cannot route a message of exchange '%s': %v", r.Exchange, why)
}

// addCopies adds copies to the batch before their original, which is its newest message i. It returns the original's new index, and
// how many copies the destinations take.
func (p *Publisher) addCopies(i int32, copies []*changedCopy, token uint64) (original int32, routed int) {
	m := *p.batch.Message(i)
	if !m.Retain { // otherwise it is staged under that index
		p.batch.RemoveLast()
	}
	if p.skip != nil {
		p.skip = askingOnce(p.skip)
	}
	p.copies = p.batch.BeginCopies()
	for _, c := range copies {
		c.message.Sequencing = message.Unsequenced // a queue may get several copies
		at := p.copies.Add(&c.message, c.id)
		for k := range c.to {
			routed += p.add(at, &c.to[k], token)
		}
	}
	original, p.copies = p.copies.End(&m, token), nil
	return original, routed
}

// askingOnce returns a Publisher.skip that repeats its first answer for a queue. A dead letter's skip notes the queues that get the
// letter, and would keep all further copies from them; the next letter has another skip.
func askingOnce(skip func(*client.Queue) bool) func(*client.Queue) bool {
	answers := make(map[string]bool)
	return func(q *client.Queue) bool {
		if _, asked := answers[q.Name()]; !asked {
			answers[q.Name()] = skip(q)
		}
		return answers[q.Name()]
	}
}
