package metadata

import (
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/slot"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// An entry of the log begins with its kind. The kinds are written to disk: never renumber them.
const (
	kindCommand      byte = 1 // a command of package catalog
	kindRoster       byte = 2 // a membership.Roster
	kindFeatureLevel byte = 3 // level uvarint
	kindSlots        byte = 5 // a slot.Layout
	kindLease        byte = 6 // the record of a visibility.Lease
	kindLeases       byte = 7 // all visibility.Leases; only a section of checkpoints
	kindCalls        byte = 8 // length uvarint, a JSON list of Receipt, a command
	kindMarked       byte = 9 // level uvarint, a command; as a section of checkpoints only the level. It is only read
)

func commandEntry(command []byte) []byte { return append([]byte{kindCommand}, command...) }

// machine is the store as the state machine of its group.
type machine struct{ *Store }

// Apply applies an entry of the log.
func (m machine) Apply(e raftgroup.Entry, proposed any) {
	defer m.progress.Broadcast()
	level := m.FeatureLevel()
	applied, err := m.apply(e.Index, e.Data[0], e.Data[1:])
	if m.skips(e.Index, err) {
		return
	}
	if err != nil {
		panic(raftgroup.Unreadable{Err: fmt.Errorf("metadata entry %d: %w", e.Index, err)}) // otherwise the plan that made it would have failed
	}
	u := update{changes: applied, raisesLevel: m.FeatureLevel() > level}
	switch {
	case e.Data[0] == kindLease: // nothing to install
	case m.awaits(proposed):
		m.updates.add(u)
		m.answer(nil)
	case m.recovered:
		m.updates.add(u)
		m.wakeFollow()
	default:
		m.rememberPolicies(e.Index, applied)
	}
}

// awaits reports whether a caller still waits for the proposal with a tag.
func (m machine) awaits(tag any) bool { return m.awaited != nil && tag == m.awaited }

// apply applies the data of an entry, and returns its changes of objects.
func (m machine) apply(index uint64, kind byte, data []byte) ([]catalog.Change, error) {
	switch kind {
	case kindCommand:
		command, err := m.decode(data)
		if err != nil {
			return nil, err
		}
		return m.applyCommand(command), nil
	case kindMarked:
		_, command, err := cutLevel(data)
		if err != nil || len(command) == 0 {
			return nil, err
		}
		return m.apply(index, kindCommand, command)
	case kindCalls:
		return m.applyCalls(data)
	case kindRoster:
		return nil, m.applyRoster(data, false)
	case kindFeatureLevel:
		return nil, m.applyFeatureLevel(data)
	case kindSlots:
		m.mu.Lock()
		defer m.mu.Unlock()
		var err error
		m.slots, err = slot.Decode(data)
		return nil, err
	case kindLease:
		return nil, m.applyLease(index, data)
	}
	return nil, fmt.Errorf("kind %d is unknown: %w", kind, feature.ErrNewer)
}

// Dropped notifies the caller that its change was not made.
func (m machine) Dropped(proposed any, err error) {
	if m.awaits(proposed) {
		m.answer(m.awaited.refusal(err))
	} else if refused, ok := proposed.(leaseProposal); ok {
		refused()
	}
}
