package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
	"github.com/turnstone-mq/turnstone/test/cluster/brokers"
)

const (
	// cpuShare is the part of a processor that each node has in the scenario cpu-quota. It is less than the usual heartbeats need.
	cpuShare = 0.03
	// settledTime is for how long a cluster must keep its leaders and leases to count as settled.
	settledTime = 20 * time.Second
)

// cpuQuota puts the cluster under a quota, and then gives the churn its usual time: the quota leaves it too little.
func (r *round) cpuQuota() error {
	return steps(r.settleUnderQuota, r.recover, func() error { return r.sleep(churnTime) })
}

// settleUnderQuota throttles all nodes, and restarts one in order. The cluster must settle while the quota lasts.
func (r *round) settleUnderQuota() error {
	members, n := r.cluster.Members(), r.one()
	r.note("cpu-quota", "%v have %.0f %% of a processor each", members, 100*cpuShare)
	r.cluster.Fail(members...)
	for _, m := range members {
		defer m.Throttle(cpuShare)()
	}
	err := steps(
		func() error { return r.sleep(5 * time.Second) },
		func() error {
			r.note("term", "%v", n)
			n.Terminate()
			return n.AwaitExit()
		},
		n.Start,
	)
	if err != nil {
		return err
	}
	defer n.Throttle(cpuShare)()
	return steps(
		func() error { return n.AwaitReady(r.ctx) },
		func() error { return r.awaitSettled(brokers.Without(members, n)[0]) },
	)
}

// awaitSettled waits until all members have had a lease and the same leaderships for settledTime, as one of them sees it.
func (r *round) awaitSettled(observer *brokers.Node) error {
	before, since := "", time.Now()
	return brokers.Await(r.ctx, "settle", func(ctx context.Context) error {
		view, err := observer.Admin.Members(ctx)
		if err = errors.Join(err, poll.Sleep(ctx, time.Second)); err != nil { // each request takes from the observer's quota
			return err
		}
		log, err := observer.Log()
		now := fmt.Sprintf("%d lost leases", strings.Count(log, "has lost its lease"))
		for _, m := range view.Members {
			now += fmt.Sprintf(", %s leads %v", m.Name, m.Leads)
			if !m.Lease {
				since = time.Now()
			}
		}
		if now != before {
			before, since = now, time.Now()
		}
		if err == nil && time.Since(since) < settledTime {
			return fmt.Errorf("only for %v: %s", time.Since(since).Round(time.Second), now)
		}
		fmt.Fprintln(r.output, "  settled:", now)
		return err
	})
}
