package queue

import "iter"

// A consumerTree has the consumers of a queue in their order: the highest priority first, and otherwise as they joined. It finds the next
// consumer with a trait without visiting those that lack it, so that no step of a queue takes longer for consumers that have no part in it.
//
// It is a treap (Seidel and Aragon, 1996) whose nodes are the consumers, each with the traits of its subtree, and a list through them
// in the same order. A slice costs a search for every consumer that leaves, and for every message while most consumers are full.
type consumerTree struct {
	root, first *Consumer
	joins       uint64 // numbers the consumers
	len         int
}

// A place is a consumer's part of the tree.
type place struct {
	left, right, next *Consumer
	joined            uint64
	traits, below     traits // its own traits; its subtree's traits, including its own
}

// traits are the sets of consumers that a queue searches.
type traits uint8

const (
	taking    traits = 1 << iota // see takesItems
	selecting                    // see selects
	repeating                    // it may take deliveries that wait to be repeated
	// Awake consumers include all that want an item and may take one. Others stay awake until a search finds them.
	awake
	looking // awake and selecting
	seeking // it wants an exclusive group
)

// before reports whether a consumer precedes another one.
func (c *Consumer) before(o *Consumer) bool {
	return c.priority > o.priority || c.priority == o.priority && c.joined < o.joined
}

// weight is the consumer's rank in the heap: a hash, since a queue has no chance.
func (c *Consumer) weight() uint64 {
	h := c.joined * 0x9e3779b97f4a7c15
	h = (h ^ h>>32) * 0xbf58476d1ce4e5b9
	return h ^ h>>29
}

// subtreeTraits returns the traits of all consumers below a node, which may be nil.
func (c *Consumer) subtreeTraits() traits {
	if c == nil {
		return 0
	}
	return c.below
}

// summed returns a node after its traits or its children have changed.
func (c *Consumer) summed() *Consumer {
	c.below = c.traits | c.left.subtreeTraits() | c.right.subtreeTraits()
	return c
}

// add adds a consumer behind the other consumers of its priority.
func (r *consumerTree) add(c *Consumer) {
	r.joins++
	r.len++
	c.place = place{joined: r.joins, traits: c.traits}
	link := r.linkTo(c)
	c.next, *link = *link, c
	before, behind := split(r.root, c)
	r.root = join(join(before, c.summed()), behind)
}

// remove removes a consumer.
func (r *consumerTree) remove(c *Consumer) {
	r.len--
	*r.linkTo(c) = c.next
	r.root = without(r.root, c)
	c.place = place{}
}

// linkTo returns the link of the list that leads to the place of a consumer.
func (r *consumerTree) linkTo(c *Consumer) **Consumer {
	link := &r.first
	for n := r.root; n != nil; {
		if n.before(c) {
			link, n = &n.next, n.right
		} else {
			n = n.left
		}
	}
	return link
}

// split divides a tree into the consumers before c and the others.
func split(n, c *Consumer) (before, behind *Consumer) {
	switch {
	case n == nil:
		return nil, nil
	case n.before(c):
		n.right, behind = split(n.right, c)
		return n.summed(), behind
	}
	before, n.left = split(n.left, c)
	return before, n.summed()
}

// join is the reverse of split.
func join(before, behind *Consumer) *Consumer {
	switch {
	case before == nil:
		return behind
	case behind == nil:
		return before
	case before.weight() > behind.weight():
		before.right = join(before.right, behind)
		return before.summed()
	}
	behind.left = join(before, behind.left)
	return behind.summed()
}

// without returns a tree without one of its consumers.
func without(n, c *Consumer) *Consumer {
	switch {
	case n == c:
		return join(n.left, n.right)
	case n.before(c):
		n.right = without(n.right, c)
	default:
		n.left = without(n.left, c)
	}
	return n.summed()
}

// mark sets the traits of a consumer.
func (r *consumerTree) mark(c *Consumer, t traits) {
	c.traits = t
	sumTo(r.root, c)
}

func sumTo(n, c *Consumer) {
	switch {
	case n == c:
	case n.before(c):
		sumTo(n.right, c)
	default:
		sumTo(n.left, c)
	}
	n.summed()
}

// from returns the first consumer with a trait that is not before c; nil if there is none, or if c is nil.
func (r *consumerTree) from(c *Consumer, t traits) *Consumer {
	if c == nil || c.traits&t != 0 {
		return c
	}
	return search(r.root, c, t)
}

func search(n, from *Consumer, t traits) *Consumer {
	for ; n.subtreeTraits()&t != 0; n = n.right {
		if n.before(from) {
			continue
		}
		if found := search(n.left, from, t); found != nil {
			return found
		}
		if n.traits&t != 0 {
			return n
		}
	}
	return nil
}

// only returns the consumer of a queue that has exactly one, as most have; otherwise nil. It needs no search.
func (r *consumerTree) only() *Consumer {
	if r.len != 1 {
		return nil
	}
	return r.first
}

// firstWith returns the first consumer with a trait; nil if there is none.
func (r *consumerTree) firstWith(t traits) *Consumer { return r.from(r.first, t) }

// with yields the consumers with a trait. Traits may change meanwhile, but no consumer may leave.
func (r *consumerTree) with(t traits) iter.Seq[*Consumer] {
	return func(yield func(*Consumer) bool) {
		for c := r.firstWith(t); c != nil && yield(c); {
			c = r.from(c.next, t)
		}
	}
}

// all yields the consumers. None may leave meanwhile.
func (r *consumerTree) all() iter.Seq[*Consumer] {
	return func(yield func(*Consumer) bool) {
		for c := r.first; c != nil && yield(c); {
			c = c.next
		}
	}
}
