package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/httpapi"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// An expulsion is the end of a node's membership: it was removed, or its data are damaged or an old copy. The server stops, and another
// one waits until the cluster adds the node again. To end the process instead would only make its supervisor restart it, with the same result.
type expulsion struct {
	cause   error
	cluster string
}

func (e *expulsion) Error() string { return e.cause.Error() }

// removed reports whether the cluster has removed the node. Otherwise it still wants it.
func (e *expulsion) removed() bool {
	var r *replication.Refusal
	return errors.As(e.cause, &r) && r.Reason == replication.Removed
}

const (
	// foundingDelay is how long a node with an empty data directory listens for an existing cluster before it founds one. Members redial
	// more often than that.
	foundingDelay = time.Second
	// handOverTimeout is how long a stop waits for other members to take the node's leaderships.
	handOverTimeout = 3 * time.Second
)

func (s *Server) joins() bool {
	return s.options.Config.Cluster.Joins(s.peers.name) || s.expelled != nil
}

// checkFounding keeps a member that has lost its data directory from founding a second cluster beside its own.
func (s *Server) checkFounding(ctx context.Context) error {
	if s.peers == nil || s.joins() {
		return nil
	}
	if _, err := os.Stat(filepath.Join(s.options.Config.DataDir, journalFolder)); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if other, heard := s.peers.awaitStranger(ctx, foundingDelay); heard {
		return fmt.Errorf("data directory %s is empty, and the member at %s of cluster %s expects a member at %s: start this node with --join",
			s.options.Config.DataDir, other.address, other.cluster, s.peers.address)
	}
	return ctx.Err()
}

// peerOptions returns the hub's options for a member, nil for a single node. The end of ctx ends the wait to be added.
func (s *Server) peerOptions(ctx context.Context) *hub.Peers {
	if s.peers == nil {
		return nil
	}
	c := s.options.Config.Cluster
	p := &hub.Peers{
		Name: s.peers.name, Address: s.peers.address, Transport: s.peers, Join: s.joins(), Cluster: c.ID, MaxLagBytes: c.MaxLagBytes,
		Cancel: ctx.Done(), OnWait: s.announceWait, OnExpelled: func(cause error) { s.end(&expulsion{cause: cause}) },
	}
	if s.expelled != nil {
		p.Rejoin, p.Cluster = true, cmp.Or(s.expelled.cluster, c.ID)
	}
	return p
}

// announceWait tells the log and health checks that the node waits to be added. For the service manager it has started: the wait has no limit.
func (s *Server) announceWait(rejoins bool) {
	add := fmt.Sprintf("turnstone members add %s=%s", s.peers.name, s.peers.address)
	why := "node waits until a cluster adds it: if it replaces a member at the same address, that happens by itself; otherwise, on a member, run " +
		add + " with all other new nodes"
	const byItself = "it sets them aside and joins again by itself when the other members have a quorum"
	handler := httpapi.Waiting
	switch e := s.expelled; {
	case e == nil && rejoins: // the start has found damage, and logged it
		why = "node cannot use its data; " + byItself
	case e == nil:
	case e.removed():
		why, handler = "node was removed from its cluster: stop it, or add it again with "+add, httpapi.Removed
	default:
		why = fmt.Sprintf("node cannot use its data (%v); %s", e, byItself)
	}
	s.api.Set(handler(s.options.Version, why))
	s.metricsOnly.Set(httpapi.NotReady(s.options.Version, why))
	s.notify(true)
	s.logger.Info("waiting to join a cluster", append([]any{"reason", why}, s.addresses()...)...)
}

// awaitRoster waits until the node has the catalogue of its cluster, and finds itself in the roster. Until then no listener for clients
// is open, and the admin API answers that the node is unavailable.
func (s *Server) awaitRoster(ctx context.Context) error {
	if s.peers == nil {
		return nil
	}
	c, id := s.options.Config.Cluster, s.hub.Incarnation()
	if c.ID != "" && c.ID != id {
		return fmt.Errorf("data directory %s belongs to cluster %s, and cluster.id is %s: correct that key, or start with an empty directory", s.options.Config.DataDir, id, c.ID)
	}
	s.peers.setCluster(id)
	s.api.Set(httpapi.NotReady(s.options.Version, "node is starting: it waits for the metadata of its cluster"))
	if err := s.hub.Node().AwaitCatalogue(ctx); err != nil {
		return err
	}
	s.running.Go(func() { // ends when ctx does
		if s.hub.Node().AwaitMetadata(ctx) {
			s.caughtUp.Store(true)
		}
	})
	if err := await(ctx, func() bool { _, listed := s.hub.Node().Members().Roster.Member(s.hub.Node().Member()); return listed }); err != nil {
		return err
	}
	own, _ := s.hub.Node().Members().Roster.Member(s.hub.Node().Member())
	s.logger.Info("node is a member of a cluster", "cluster", id, "name", own.Name, "member", own.Number)
	if c.Name != "" && c.Name != own.Name {
		s.logger.Warn("cluster.name (--name) has no effect: a member keeps the name under which it was added", "cluster.name", c.Name, "name", own.Name)
	}
	if own.Address != s.peers.address {
		s.logger.Warn("the cluster knows this node by another address", "address", own.Address, "remedy", fmt.Sprintf("turnstone members add %s=%s", own.Name, s.peers.address))
	}
	return nil
}

// hasCaughtUp reports whether the node has had the catalogue of its cluster at some time since its start.
func (s *Server) hasCaughtUp() bool { return s.caughtUp.Load() || s.hub.Node().Alone() }

// await returns when a condition on the state of the cluster holds, which changes with its ticks, or when ctx has ended.
func await(ctx context.Context, holds func() bool) error {
	for !holds() {
		if !syncs.Sleep(raftgroup.TickInterval/2, ctx.Done()) {
			return ctx.Err()
		}
	}
	return nil
}

// available reports whether the node has a lease, and all shards a leader.
func (s *Server) available() bool {
	_, err := s.hub.Node().Outage()
	return err == nil
}

// handOver passes the node's leaderships to other members, so that its stop causes no election.
func (s *Server) handOver() {
	if s.peers == nil {
		return
	}
	s.hub.Node().HandOver(true)
	ctx, cancel := context.WithTimeout(context.Background(), handOverTimeout)
	defer cancel()
	if await(ctx, func() bool { v := s.hub.Node().Members(); return !v.CanHandOver(s.hub.Node().Member()) }) != nil {
		s.logger.Warn("node stops although it still leads groups: the other members elect new leaders", "waited", handOverTimeout)
	}
}

// maxPace is the longest time between two clients that a stopping member disconnects.
const maxPace = 10 * time.Millisecond

// disperse disconnects the clients of a stopping member one after the other, within a time, so that the other members do not get
// them all at once.
func (s *Server) disperse(within time.Duration) {
	if s.hub.Node().Alone() {
		return
	}
	clients, began := s.frontEnds.live(), time.Now()
	for i, c := range clients {
		if !s.available() { // they gain nothing by staying
			return
		}
		time.Sleep(time.Until(began.Add(time.Duration(i) * min(maxPace, within/time.Duration(len(clients))))))
		c.Stop(endpoint.ErrShutdown)
	}
}
