// Package lifecycle starts, maintains and stops the shards of a node: it recovers them, compacts and scrubs their logs, and examines
// them when they are damaged. The hub calls it.
//
// A start has these stages. Durable state is complete after the third, and nothing is written before the fourth.
//
//	node.Open   scans the journal
//	MakeShards  makes empty shards; the hub then declares the queues of the catalogue
//	Recover     reads the checkpoint and the log of each shard
//	Start       has the shards take proposals; the hub then finishes open transactions
//	Serve       ends open deletions, and starts expiry, dead-lettering and the expiry of unused queues
package lifecycle

import (
	"fmt"
	"runtime/debug"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/node"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/compaction"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// A Store is the shards of a node through their whole life.
type Store struct {
	*client.Store
	metadata  compaction.Owner
	marker    node.ShutdownMarker
	compactor *compaction.Compactor
}

// New returns a store without shards. Metadata runs a question on the goroutine that owns the group of the metadata.
func New(n *node.Node, o shard.Options, metadata compaction.Owner, marker node.ShutdownMarker) *Store {
	return &Store{Store: client.NewStore(n, o), metadata: metadata, marker: marker}
}

// MakeShards makes the shards; see node.Node.SlotLayout.
func (st *Store) MakeShards(stored *slot.Layout, isNew bool) {
	st.Store.MakeShards(stored, isNew)
	st.compactor = compaction.New(compaction.Options{
		Journal: st.Journal(), Groups: st.owners(), Logger: st.Logger(),
		SegmentBytes: func() int64 { return st.Configuration().Storage.SegmentBytes },
	})
}

// owners returns the owners of the metadata's group and of the shards' groups.
func (st *Store) owners() []compaction.Owner {
	all := []compaction.Owner{st.metadata}
	for _, s := range st.Shards() {
		all = append(all, s.AskGroup)
	}
	return all
}

// Recover restores the shards from their checkpoints and logs, and returns how many messages they have. It calls
// adopt when their sessions are known.
func (st *Store) Recover(metadata *raftgroup.Group, adopt func()) (messages int, err error) {
	all, err := st.replay(nil)
	if err != nil {
		return 0, err
	}
	all = append(all, metadata)
	if err := st.Restored(slices.ContainsFunc(all, (*raftgroup.Group).HasPeers)); err != nil {
		return 0, err
	}
	st.saveDecisions()
	if err := st.Groups().RemoveUnfinished(all...); err != nil {
		return 0, fmt.Errorf("recover: %w", err)
	}
	adopt()
	messages = st.FinishRecovery()
	debug.FreeOSMemory() // whole segments were read, and the broker will not need that much memory
	return messages, st.recallDeliveries()
}

// replay makes the groups of the shards from their checkpoints and logs. With onSkip, it passes over entries that cannot be applied.
func (st *Store) replay(onSkip func(group uint32, index uint64, cause any)) (groups []*raftgroup.Group, err error) {
	for _, s := range st.Shards() {
		o := s.GroupOptions()
		if onSkip != nil {
			o.Machine = raftgroup.Tolerant{Machine: s.Shard, OnSkip: func(index uint64, cause any) { onSkip(o.ID, index, cause) }}
		}
		if err := s.Join(st.Groups(), o); err != nil {
			return nil, fmt.Errorf("recover shard %d: %w", s.Number(), err)
		}
		groups = append(groups, s.Group())
	}
	if err := st.Groups().Replay(groups...); err != nil {
		return nil, fmt.Errorf("recover: %w", err)
	}
	return groups, nil
}

// Start starts the shards. It returns when they and the metadata, whose leadership leads signals, take proposals.
// It calls connect as soon as all groups run. A node with peers does not wait: it may never lead.
func (st *Store) Start(leads <-chan struct{}, connect func() error) error {
	st.StartMonitor()
	for _, s := range st.Shards() {
		if err := s.Start(); err != nil {
			return err
		}
	}
	st.Running().Go(st.compactLoop) // ends when the node stops
	if err := connect(); err != nil || st.StartedWithPeers() {
		return err
	}
	waiting := []<-chan struct{}{leads}
	for _, s := range st.Shards() {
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
	st.PublishDue()
	st.StoreTransient()
	err := st.Shutdown(func() {
		st.Disconnect()
		for _, s := range st.Shards() {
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
	orderly, err := st.marker.Take()
	if err != nil {
		return err
	}
	for _, s := range st.Shards() {
		for q := range s.Replica.Queues.All() {
			if q.Session != nil || !orderly || st.StartedWithPeers() { // [MQTT-3.3.1-1]
				q.Items.EndRestore()
			} else {
				q.Items.MaybeDelivered = st.marker.Unsure[q.ID]
			}
		}
	}
	return nil
}

// recordStop writes the file of an orderly stop.
func (st *Store) recordStop() error {
	st.marker.Unsure = make(map[uint64]uint64)
	for _, s := range st.Shards() {
		if !s.IsLeader() { // it does not know what its leader has delivered, and may start without peers
			s.Replica.Queues.MarkMaybeDelivered()
		}
		for q := range s.Replica.Queues.All() {
			if first := q.Items.MaybeDelivered; first > 0 && q.Session == nil && q.Items.Ready() > 0 {
				st.marker.Unsure[q.ID] = first
			}
		}
	}
	return st.marker.Write()
}

// saveDecisions makes checkpoints of the shards whose recovery has decided values of an older version. If one fails, the next start decides again.
func (st *Store) saveDecisions() {
	for _, s := range st.Shards() {
		if s.Replica.HasDecided() {
			st.compactor.CheckpointIf(func(question func(*raftgroup.Group)) bool { // the shard has no goroutine yet
				question(s.Group())
				return true
			}, compaction.Always)
		}
	}
}

// RefuseReplay is deferred by Recover: a panic of a record, or of an entry that cannot be read, becomes the error of the start.
// Such a panic is a bug of this version, and happens at every start. The data directory stays as it is, so that a version without
// the bug finds everything. No record is skipped, since the log holds messages that were confirmed.
func (st *Store) RefuseReplay(err *error) {
	switch v := recover().(type) {
	case nil:
	case raftgroup.Unreadable:
		*err = v.Err
	default:
		if st.Replicas().Replaying() == (state.Position{}) {
			panic(v)
		}
		st.Logger().Error("internal error while the log is replayed; please report it", "place", st.Replicas().Replaying().String(), "panic", v, "stack", string(debug.Stack()))
		*err = fmt.Errorf("internal error in a command of the log (%v): %v; nothing was changed: start the version that wrote it, or a newer one", st.Replicas().Replaying(), v)
	}
}

// Serve is shard.Store.Serve, after the deletions that the catalogue has and the shards lack. With peers the leaders write those.
func (st *Store) Serve() error {
	if !st.StartedWithPeers() {
		if err := st.DropOrphans(); err != nil {
			return err
		}
	}
	st.Store.Serve()
	return nil
}
