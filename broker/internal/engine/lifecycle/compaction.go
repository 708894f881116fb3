package lifecycle

import (
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

const compactionInterval = time.Second

// compactLoop frees disk space and removes expired retained messages. It ends when the store stops.
func (st *Store) compactLoop() {
	tick := time.NewTicker(compactionInterval)
	defer tick.Stop()
	for {
		select {
		case <-st.Done():
			return
		case <-tick.C:
		case <-st.Journal().Rolled():
		}
		tick.Reset(st.checkpointInterval())
		st.expireRetained()
		if st.MayCompact() {
			st.compactor.Run()
		}
	}
}

// checkpointInterval returns how soon the node compacts again. A new member waits for a checkpoint of each group.
func (st *Store) checkpointInterval() time.Duration {
	if peers := st.Replication(); peers != nil && new(peers.View()).Adding() {
		return raftgroup.TickInterval
	}
	return compactionInterval
}

// Checkpoint makes a checkpoint of every group, even while entries are on their way to the log.
func (st *Store) Checkpoint() { st.compactor.CheckpointAll() }

// expireRetained has the shards remove expired retained messages, which subscribers no longer see.
func (st *Store) expireRetained() {
	const atOnce = 10_000
	now := st.Now()
	for _, h := range st.Replicas().Hosts() {
		for _, topic := range h.Retained().Due(now, atOnce) {
			st.ShardFor(h.Name(), topic).Post(shard.ExpiryOf(state.Topic{Host: h, Name: topic}, now))
		}
	}
}

// Erase replaces the segments up to a sequence number, and with them the checkpoints and spare files of their time. Zero stands for the
// newest segment, whose number it returns. The work has ended when the journal has none of those segments.
func (st *Store) Erase(through uint64) (uint64, error) {
	through, err := st.Journal().StopReuse(through)
	if err != nil {
		return through, err
	}
	for _, s := range st.Journal().Segments() {
		if s.Sequence <= through {
			st.compactor.Evacuate(s.Sequence)
		}
	}
	return through, nil
}
