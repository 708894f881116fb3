package metadata

import (
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// A checkpoint is a block with the catalogue, followed by a block for each further section of the state. A section has the
// form of the entry that sets it: its kind, then its data. The feature level is the first one.

// sections returns the state beside the catalogue; mu is held.
func (m machine) sections() (all [][]byte) {
	all = append(all, featureLevelEntry(m.FeatureLevel()))
	if m.slots != nil {
		all = append(all, slotsEntry(m.slots))
	}
	if r := m.roster.Load(); r != nil {
		all = append(all, rosterEntry(*r))
	}
	return append(all, m.Leases().Append([]byte{kindLeases}))
}

// Capture captures the whole state.
func (m machine) Capture() func(*raftgroup.CheckpointWriter) error {
	m.mu.RLock()
	defer m.mu.RUnlock()
	objects, sections := m.state.View(""), m.sections()
	return func(w *raftgroup.CheckpointWriter) error {
		w.Block(objects.Snapshot())
		for _, section := range sections {
			w.Block(section)
		}
		return nil
	}
}

// Restore replaces the state by one that Capture wrote: at a start, or when a follower gets a snapshot. The catalogue is decoded
// last: the feature level says whether it is readable.
func (m machine) Restore(_ *raftgroup.Group, r *raftgroup.CheckpointReader) error {
	level, objects := m.FeatureLevel(), r.Block()
	var leases visibility.Leases // they change together with the catalogue: a lease stands for the changes before it
	for r.Err() == nil && r.More() {
		if err := m.restoreSection(r.Block(), &leases); err != nil {
			return err
		}
	}
	if err := r.Err(); err != nil {
		return err
	}
	restored := catalog.New()
	if err := restored.Restore(objects); err != nil {
		return err
	}
	m.mu.Lock()
	before := m.state
	m.state, m.hostDeleted = restored, restored.Revision()
	m.revision.Store(restored.Revision())
	m.leases.Store(&leases)
	m.mu.Unlock()
	defer m.progress.Broadcast()
	if m.recovered {
		if m.o.OnSnapshot != nil {
			m.o.OnSnapshot()
		}
		m.updates.add(update{changes: before.ChangesTo(restored), raisesLevel: m.FeatureLevel() > level, snapshot: restored.Revision()})
		m.wakeFollow()
	}
	return nil
}

func (m machine) restoreSection(section []byte, leases *visibility.Leases) (err error) {
	if len(section) == 0 {
		return fmt.Errorf("a section is empty: %w", raftgroup.ErrDamaged)
	}
	switch kind, data := section[0], section[1:]; kind {
	case kindRoster:
		err = m.applyRoster(data, true)
	case kindLeases:
		*leases, err = visibility.DecodeLeases(data)
	default:
		_, err = m.apply(0, kind, data)
	}
	return err
}
