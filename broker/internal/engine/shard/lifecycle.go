package shard

import (
	"fmt"
	"runtime/debug"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/watchdog"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// A start has these stages. Durable state is complete after the third, and nothing is written before the fourth.
//
//	node.Open   scans the journal
//	MakeShards  makes empty shards; the hub then declares the queues of the catalogue
//	Recover     reads the checkpoint and the log of each shard
//	Start       has the shards take proposals; the hub then finishes open transactions
//	Serve       ends open deletions, and starts expiry, dead-lettering and the leases of unused queues

// MakeShards makes the shards; see node.Node.SlotLayout.
func (st *Store) MakeShards(stored *slot.Layout, isNew bool) {
	st.slots = st.SlotLayout(stored, isNew)
	for i := range st.slots.Shards() {
		st.shards = append(st.shards, newShard(st, i))
	}
	st.compactor = st.newCompactor()
	st.connect()
}

// Recover restores the shards from their checkpoints and logs, and returns how many messages they have. It calls
// adopt when their sessions are known.
func (st *Store) Recover(metadata *raftgroup.Group, adopt func()) (messages int, err error) {
	all := []*raftgroup.Group{metadata}
	for _, s := range st.shards {
		if err := s.Join(st.Groups(), s.groupOptions()); err != nil {
			return 0, fmt.Errorf("recover shard %d: %w", s.number, err)
		}
		all = append(all, s.Group())
	}
	if err := st.Groups().Replay(all[1:]...); err != nil {
		return 0, fmt.Errorf("recover: %w", err)
	}
	st.withPeers = slices.ContainsFunc(all, (*raftgroup.Group).HasPeers)
	for _, s := range st.shards {
		if st.withPeers {
			s.follow()
		}
		s.listClients()
		if err := s.readRetained(); err != nil {
			return 0, fmt.Errorf("recover shard %d: %w", s.number, err)
		}
	}
	st.saveDecisions()
	if err := st.Groups().RemoveUnfinished(all...); err != nil {
		return 0, fmt.Errorf("recover: %w", err)
	}
	adopt()
	messages = st.finishRecovery()
	debug.FreeOSMemory() // whole segments were read, and the broker will not need that much memory
	return messages, st.recallDeliveries()
}

// Start starts the shards. It returns when they and the metadata, whose leadership leads signals, take proposals.
// It calls connect as soon as all groups run. A node with peers does not wait: it may never lead.
func (st *Store) Start(leads <-chan struct{}, connect func() error) error {
	st.StartMonitor()
	for _, s := range st.shards {
		if err := s.Group().Start(); err != nil {
			return err
		}
		s.started.Store(true)
		st.running.Go(func() { // ends when close closes its inbox
			watchdog.Label(s.Name())
			s.Run()
		})
	}
	st.running.Go(st.compactLoop) // ends when the node stops
	if err := connect(); err != nil || st.withPeers {
		return err
	}
	waiting := []<-chan struct{}{leads}
	for _, s := range st.shards {
		waiting = append(waiting, s.Leads())
	}
	for _, leads := range waiting {
		if err := st.AwaitLeadership(leads); err != nil {
			return err
		}
	}
	return nil
}

// Close stops the shards: accepted operations become durable. It returns when all goroutines of Running have returned;
// before ends those that do not watch Done.
func (st *Store) Close(before func()) error {
	if st.serving {
		for _, s := range st.shards {
			s.nextDue.Fire() // for wills of connections that have just ended
		}
	}
	err := st.Shutdown(func() {
		st.subscribers.close()
		for _, s := range st.shards {
			s.Close()
		}
		before()
	})
	if err != nil {
		return err
	}
	if err := st.recordStop(); err != nil { // nothing is lost: messages count as redelivered
		st.Logger().Warn("cannot record the orderly stop: all messages will count as redelivered", "error", err)
	}
	return nil
}

// recallDeliveries marks items of queues that may have been delivered before the start.
func (st *Store) recallDeliveries() error {
	orderly, err := st.options.Marker.Take()
	if err != nil {
		return err
	}
	for _, s := range st.shards {
		for _, q := range s.queues {
			if q.session != nil || !orderly || st.withPeers { // [MQTT-3.3.1-1]
				q.state.EndRestore()
			} else {
				q.state.RestoreMaybeDelivered(st.options.Marker.Unsure[q.id])
			}
		}
	}
	return nil
}

// recordStop writes the file of an orderly stop.
func (st *Store) recordStop() error {
	st.options.Marker.Unsure = make(map[uint64]uint64)
	for _, s := range st.shards {
		if s.following.Load() { // it does not know what its leader has delivered, and may start without peers
			s.markMaybeDelivered()
		}
		for _, q := range s.queues {
			if first := q.state.MaybeDelivered(); first > 0 && q.session == nil && q.state.Ready() > 0 {
				st.options.Marker.Unsure[q.id] = first
			}
		}
	}
	return st.options.Marker.Write()
}
