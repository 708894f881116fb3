package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/test/cluster/brokers"
)

// previousLevel is the highest feature level of the version before this one.
const previousLevel = 7

// A scenario is a fixed schedule, with the clients and checks of every round.
type scenario struct {
	script, judge func(*round) error
	size          int  // of the cluster; zero for three nodes
	upgrade       bool // an older version founds the cluster
}

var scenarios = map[string]scenario{
	"churn":             {script: (*round).churn},
	"cpu-quota":         {script: (*round).cpuQuota, size: 5},
	"last-voter":        {script: (*round).lastVoter},
	"wrong-disks":       {script: (*round).wrongDisks},
	"slow-parts":        {script: (*round).slowParts, judge: (*round).judgeWindows},
	"rolling-restart":   {script: (*round).rollingRestart},
	"rolling-upgrade":   {script: (*round).rollingUpgrade, upgrade: true},
	"stopped-router":    {script: (*round).stoppedRouter},
	"force-new-cluster": {script: (*round).forceNewCluster},
}

func runScenario(ctx context.Context, p plan, name string) error {
	s, ok := scenarios[name]
	if !ok {
		return fmt.Errorf("no scenario is called %q: there are %s", name, names(scenarios))
	}
	p.size, p.script, p.judge = cmp.Or(s.size, 3), s.script, s.judge
	if s.upgrade {
		p.old = &brokers.Version{Level: previousLevel}
		if *oldBinary != "" {
			p.old = &brokers.Version{Binary: *oldBinary}
		}
	}
	result, err := p.run(ctx)
	if err != nil {
		return err
	}
	return result.report(p.output)
}

// churnTime is the length of the scenario churn, and the time in which every kind of churn must replace a member.
const churnTime = 10 * time.Second

// churn lets the clients work, and kills one node after most of the time.
func (r *round) churn() error {
	return steps(
		func() error { return r.sleep(churnTime * 7 / 10) },
		r.awaitAnswers,
		func() error {
			n := r.one()
			r.note("kill", "%v", n)
			r.cluster.Fail(n)
			n.Kill()
			return n.Start()
		},
		func() error { return r.sleep(churnTime * 3 / 10) },
	)
}

// lastVoter shrinks the cluster to one member and kills all nodes as soon as that one reports the end of the change. It must start
// without asking the others for votes.
func (r *round) lastVoter() error {
	all, last := r.cluster.Members(), r.one()
	r.note("shrink", "%v to %v", all, last)
	return steps(
		func() error { return r.cluster.Want(r.ctx, []*brokers.Node{last}) },
		func() error {
			return brokers.Await(r.ctx, "shrink", func(ctx context.Context) error {
				view, err := last.Admin.Members(ctx)
				if err == nil && (!view.Settled || len(view.Members) > 1) {
					err = fmt.Errorf("the members are %+v", view)
				}
				return err
			})
		},
		func() error {
			r.note("kill", "%v, and start %v alone", all, last)
			r.cluster.Fail(all...)
			last.Kill()
			for _, n := range all {
				n.Kill()
			}
			return last.Start()
		},
		r.recover,
		r.publish,
	)
}

// publish checks that a message is confirmed.
func (r *round) publish() error { return r.clients.Store(r.ctx, 1) }

// awaitLog waits until the latest process of a node has logged a text.
func (r *round) awaitLog(n *brokers.Node, text string) error {
	return brokers.Await(r.ctx, fmt.Sprintf("find %q in the log of %v", text, n), func(context.Context) error {
		log, err := n.Log()
		if err == nil && !strings.Contains(log, text) {
			err = errors.New("it is not there")
		}
		return err
	})
}

// wrongDisks starts a member on an old copy of its disk, on the disk of another cluster, and on an empty one. It must be told
// why it is refused, and the clients of the others must not notice.
func (r *round) wrongDisks() error {
	n := r.one()
	return steps(
		func() error { return r.oldDisk(n) },
		func() error { return r.foreignDisk(n) },
		func() error {
			r.note("empty-disk", "%v starts without --join, and then with it", n)
			n.Kill()
			return errors.Join(n.Erase(), n.Restart(brokers.Launch{Founder: true, MayFail: true}))
		},
		func() error { return r.awaitLog(n, "--join") },
		func() error { return r.rejoin(n) },
	)
}

func (r *round) oldDisk(n *brokers.Node) error {
	old := filepath.Join(r.dir, "old.data")
	r.cluster.Fail(n)
	n.Kill()
	return steps(
		func() error { return errors.Join(n.CopyDisk(old), n.Start()) },
		r.recover,
		func() error { return r.sleep(2 * time.Second) },
		func() error {
			r.note("old-disk", "%v", n)
			r.cluster.Fail(n)
			n.Kill()
			return errors.Join(n.RestoreDisk(old), n.Start())
		},
		func() error { return r.awaitLog(n, "old copy") },
		r.recover, // it sets the copy aside and joins as a new member
	)
}

func (r *round) foreignDisk(n *brokers.Node) error {
	foreign, stranger, members := filepath.Join(r.dir, "foreign.data"), r.cluster.Spares()[0], r.cluster.Members()
	r.note("foreign-disk", "%v", n)
	r.cluster.Fail(n)
	r.cluster.Assume(brokers.Without(members, n)...) // clients must not publish to the other cluster
	defer r.cluster.Assume(members...)
	defer n.Kill()
	n.Kill()
	return steps(
		func() error { return stranger.Restart(brokers.Launch{Founder: true, Stranger: true}) },
		func() error { return stranger.AwaitReady(r.ctx) },
		func() error {
			stranger.Kill()
			return errors.Join(stranger.CopyDisk(foreign), n.RestoreDisk(foreign), n.Restart(brokers.Launch{Stranger: true, MayFail: true}))
		},
		func() error { return r.awaitLog(n, "another cluster") },
	)
}

// rollingRestart restarts one member after the other, as an upgrade does. An eviction in the middle must wait for its turn.
// Then a member returns as a version that cannot read the cluster's data.
func (r *round) rollingRestart() error {
	nodes := r.some(3)
	return steps(
		func() error { return r.restart(nodes[0], r.startMembers) },
		func() error {
			return r.restart(nodes[1], func() error { return errors.Join(r.awaitSafeToStop(nodes[0], false), r.startMembers()) })
		},
		func() error { return r.restart(nodes[0], r.startMembers) },
		func() error { return r.restart(nodes[2], func() error { return r.oldVersion(nodes[2]) }) },
	)
}

// rollingUpgrade upgrades one member after the other, and takes back the first upgrade once. With the last one the cluster
// raises its feature level, and serves through the loss of a node.
func (r *round) rollingUpgrade() error {
	nodes := r.some(3)
	install := func(n *brokers.Node, v brokers.Version) func() error {
		return func() error {
			r.note("install", "%+v on %v", v, n)
			n.Install(v)
			return steps(func() error { return r.restart(n, n.Start) }, func() error { return r.sleep(time.Second) })
		}
	}
	var present brokers.Version
	keepsMessages := func() error { return r.refusesToDeleteMessages(nodes[0]) }
	return steps(
		install(nodes[0], present), install(nodes[0], *r.old),
		install(nodes[0], present), keepsMessages, install(nodes[1], present), keepsMessages, install(nodes[2], present),
		func() error { return r.sleep(2 * time.Second) },
		func() error { return r.takeDown("kill", r.some(1), (*brokers.Node).Kill) },
	)
}

// stoppedRouter stops a node that has routed messages and awaits their commit, and subscribes through another. The stopped node
// reads the messages that its clients send from then on before it hears of the subscription. It must deliver those that it confirms.
func (r *round) stoppedRouter() error {
	for _, n := range r.some(2) {
		if err := steps(func() error { return r.subscribeWithout(n) }, r.recover); err != nil {
			return err
		}
	}
	return nil
}

func (r *round) subscribeWithout(n *brokers.Node) error {
	r.note("stop", "%v, whose peers are slow, and subscribe through another node", n)
	r.cluster.Fail(n)
	r.delayLinksTo(n, lag)
	defer r.delayLinksTo(n, 0)
	settle := func() error { return r.sleep(time.Second) }
	return steps(
		settle,
		func() error {
			n.Freeze()
			defer n.Thaw()
			return steps(func() error { return r.clients.Subscribe(r.ctx, brokers.Without(r.cluster.Members(), n)[0]) }, settle)
		},
		settle,
	)
}

// restart stops a member when it says that this is safe, runs a function that starts it, and waits for the recovery.
func (r *round) restart(n *brokers.Node, start func() error) error {
	return steps(
		func() error { return r.awaitSafeToStop(n, true) },
		func() error {
			r.note("term", "%v", n)
			r.cluster.Fail(n)
			n.Terminate()
			return n.AwaitExit()
		},
		start,
		r.recover,
	)
}

func (r *round) awaitSafeToStop(n *brokers.Node, want bool) error {
	return brokers.Await(r.ctx, fmt.Sprintf("get safe=%t from %v", want, n), func(ctx context.Context) error {
		answer, err := n.Admin.SafeToStop(ctx)
		if err == nil && answer.Safe != want {
			err = fmt.Errorf("it answers %+v", answer)
		}
		return err
	})
}

// oldVersion starts a stopped member as an older version, with its data and without, and then as the present one.
func (r *round) oldVersion(n *brokers.Node) error {
	old := brokers.Launch{MayFail: true}
	n.Install(brokers.Version{Level: previousLevel})
	r.note("old-version", "%v", n)
	return steps(
		func() error { return n.Restart(old) },
		func() error { return r.awaitLog(n, "feature level") },
		n.AwaitExit,
		func() error { return errors.Join(n.Erase(), n.Restart(old)) },
		func() error { return r.awaitObstacle(n, "upgrade") },
		func() error {
			n.Install(brokers.Version{})
			return n.Restart(brokers.Launch{})
		},
	)
}

// awaitMember waits until another member's view of a node meets a condition.
func (r *round) awaitMember(n, observer *brokers.Node, goal string, holds func(client.Member) bool) error {
	return brokers.Await(r.ctx, goal, func(ctx context.Context) error {
		view, err := observer.Admin.Members(ctx)
		if err == nil && !slices.ContainsFunc(view.Members, func(m client.Member) bool { return m.Name == n.Name && holds(m) }) {
			err = fmt.Errorf("the members are %+v", view)
		}
		return err
	})
}

func (r *round) awaitObstacle(n *brokers.Node, text string) error {
	return r.awaitMember(n, brokers.Without(r.cluster.Members(), n)[0], fmt.Sprintf("find %q in the obstacle of %v", text, n),
		func(m client.Member) bool { return strings.Contains(m.Obstacle, text) })
}

// forceNewCluster loses two of three members for good, one after the other, so that the third has every confirmed message.
// It must wait for the operator, and then grow into a cluster again.
func (r *round) forceNewCluster() error {
	nodes := r.some(3)
	last := nodes[2]
	lose := func(n *brokers.Node, wait time.Duration) error {
		r.note("kill", "%v for good", n)
		r.cluster.Fail(n)
		n.Kill()
		return r.sleep(wait)
	}
	return steps(
		func() error { return lose(nodes[0], 2*time.Second) },
		func() error {
			return r.awaitMember(last, nodes[1], "let "+last.Name+" catch up", func(m client.Member) bool { return m.Lease && m.LagBytes == 0 })
		},
		func() error { return lose(nodes[1], 5*time.Second) },
		func() error {
			if last.CheckReady(r.ctx) == nil {
				return fmt.Errorf("%v is ready without a majority", last)
			}
			r.note("force-new-cluster", "%v", last)
			r.clients.ExpectRaise()
			last.Terminate()
			return last.AwaitExit()
		},
		func() error { return last.ForceNewCluster(r.ctx) },
		r.startMembers,
		r.recover,
		r.publish,
		func() error { return r.cluster.Want(r.ctx, r.grown(3)) },
	)
}
