package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// outageWarning is how long an outage lasts before the log has it. Elections end sooner.
const outageWarning = 3 * time.Second

// farewellTimeout is how long a leaving member waits for connections that are still closing.
const farewellTimeout = 300 * time.Millisecond

// watchOutages tells the front ends and the readiness check of a member when it cannot serve.
func (s *Server) watchOutages(ctx context.Context) error {
	if s.peers == nil {
		return nil
	}
	s.reportOutage()      //nolint:errcheck // the loop logs an outage that lasts
	s.running.Go(func() { // ends when ctx does
		var stayedAt time.Time // when the node was last seen not to leave
		for warned := false; syncs.Sleep(raftgroup.TickInterval/2, ctx.Done()); {
			lasted, why := s.reportOutage()
			leaves := errors.Is(why, errLeaving) || errors.Is(why, errSlowDisk)
			if !leaves {
				stayedAt = time.Now()
			}
			s.hub.Node().SetLeaving(leaves && dismiss(s.frontEnds.live(), time.Since(stayedAt)))
			switch {
			case why != nil && lasted >= outageWarning && !warned:
				warned = true
				s.logger.Warn("node cannot serve clients", "error", why)
			case why == nil && warned:
				warned = false
				s.logger.Info("node serves clients again")
			}
		}
	})
	return nil
}

// dismiss reports whether a member that has been leaving for some time is rid of its clients. It cuts the late connections: a request
// that waits for a group which has dropped the node would keep its client until the request times out.
func dismiss(clients []endpoint.Inspectable, leaving time.Duration) bool {
	if leaving < farewellTimeout {
		return len(clients) == 0
	}
	for _, c := range clients {
		if c, ok := c.(interface{ Cut() }); ok {
			c.Cut()
		}
	}
	return true
}

// reportOutage passes the state on, to the front ends first: a node that is ready admits clients.
func (s *Server) reportOutage() (lasted time.Duration, why error) {
	lasted, why = s.findOutage()
	if why == nil { // it has a lease
		s.caughtUp.Store(true)
	}
	if v := s.watchdog.Verdict(); why != nil && v.Stuck > 0 {
		why = errors.New(v.Problem())
	}
	for _, r := range s.frontEnds {
		r.SetOutage(lasted, why)
	}
	s.outage.Store(&why)
	return lasted, why
}

// acceptPauseStep is the pause between two connections for each step of a node's slowdown.
const acceptPauseStep = 25 * time.Millisecond

// acceptPause slows the refusals of a member down while it lacks processor time. Clients that keep reconnecting would otherwise take the
// time that the member needs to end its outage.
func (s *Server) acceptPause() time.Duration {
	if why := s.outage.Load(); why == nil || *why == nil {
		return 0
	}
	return acceptPauseStep * time.Duration(s.hub.Node().OwnSlowdown()-1)
}

// errLeaving sends the clients of a member elsewhere as soon as its removal begins. They would otherwise wait for its lease to end.
var errLeaving = errors.New("it is being removed from its cluster: connect to another member")

// errSlowDisk sends the clients of a member with a slow disk elsewhere. While it had a lease, all declarations would wait for that disk.
var errSlowDisk = errors.New("its disk is much slower than the other members' disks: connect to another member, and check the volume")

// forGood is the duration of an outage that no client should wait for.
const forGood = time.Hour

// findOutage adds three causes to the hub's. The node is leaving, or its disk is slow. Or it has founded a cluster, never had a peer, and another cluster
// expects a member at its address.
// It is most likely that member with an emptied data directory, whose clients would use queues that the real cluster never sees.
func (s *Server) findOutage() (time.Duration, error) {
	if roster := s.hub.Node().Members().Roster; roster.Leaves(s.hub.Node().Member()) || roster.Removed(s.hub.Node().Member()) {
		return forGood, errLeaving
	}
	if v := s.hub.Node().Members(); v.HasSlowDisk(s.hub.Node().Member()) {
		return forGood, errSlowDisk
	}
	other, since := s.peers.currentStranger()
	if since.IsZero() || s.hub.Incarnation() != s.directoryID || s.hub.Node().Members().Roster.Next > membership.First+1 {
		return s.hub.Node().Outage()
	}
	return time.Since(since), fmt.Errorf("it has founded a cluster of its own, but the member at %s of cluster %s expects a member here: "+
		"start this node with --join and an empty data directory, or remove it from that cluster", other.address, other.cluster)
}
