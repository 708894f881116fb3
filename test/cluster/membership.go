package main

import (
	"errors"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/test/cluster/brokers"
)

// change changes the members of a healthy cluster and waits for the end. Sometimes a member that stays is killed on the way.
func (r *round) change(kind string, nodes []*brokers.Node) error {
	if err := r.recover(); err != nil {
		return err
	}
	before := r.cluster.Members()
	r.note(kind, "%v to %v", before, nodes)
	if err := r.cluster.Want(r.ctx, nodes); err != nil {
		return err
	}
	if r.random.IntN(3) == 0 {
		if err := r.killDuringChange(before, nodes); err != nil {
			return err
		}
	}
	return r.recover()
}

func (r *round) killDuringChange(before, after []*brokers.Node) error {
	victim := pick(r, brokers.Without(before, brokers.Without(before, after...)...)...)
	if err := r.sleep(r.between(0, 3*time.Second)); err != nil {
		return err
	}
	if len(before) == 1 {
		r.cluster.Fail(after...)
	}
	return r.takeDown("kill", []*brokers.Node{victim}, (*brokers.Node).Kill)
}

// grown returns the members and as many spare nodes as a size needs.
func (r *round) grown(size int) []*brokers.Node {
	return slices.Concat(r.cluster.Members(), r.cluster.Spares())[:size]
}

// resize changes from three members to five, or from five to three.
func (r *round) resize() error {
	if len(r.cluster.Members()) == 5 {
		return r.change("resize", r.some(3))
	}
	return r.change("resize", r.grown(5))
}

// leaveOne has a cluster of one member work for a while, and then grow to three.
func (r *round) leaveOne() error {
	if len(r.cluster.Members()) > 1 {
		return nil
	}
	return steps(
		func() error { return r.sleep(r.between(2*time.Second, 5*time.Second)) },
		func() error { return r.change("grow", r.grown(3)) },
	)
}

func (r *round) shrinkToOne() error {
	return steps(
		func() error { return r.change("shrink", r.some(1)) },
		func() error { return r.sleep(time.Second) },
		func() error { return r.change("resize", r.grown(3)) },
	)
}

func (r *round) replace() error {
	return r.change("replace", append(r.some(len(r.cluster.Members())-1), pick(r, r.cluster.Spares()...)))
}

// emptyDisk gives a member an empty disk, with which it joins again. No other fault may follow before it has.
func (r *round) emptyDisk() error {
	if err := r.recover(); err != nil {
		return err
	}
	n := r.one()
	r.note("empty-disk", "%v", n)
	return r.rejoin(n)
}

func (r *round) rejoin(n *brokers.Node) error {
	r.cluster.Fail(n)
	n.Kill()
	if err := errors.Join(n.Erase(), n.Start()); err != nil {
		return err
	}
	return r.recover()
}
