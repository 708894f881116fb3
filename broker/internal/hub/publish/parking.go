package publish

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/deadletter"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/publish/batch"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// A dead letter for a clean session or an exclusive queue whose node is away is parked, so that the queue's other letters go on. Its attempt
// lasts until that node returns or is given up. As a pending letter it would lose its place in the order.

// A parking has the parked letters of a queue.
type parking struct {
	letters []deadletter.Letter // guarded by deadLetter.mu; in their order
	more    chan struct{}       // has a value after deadLetter.Publish

	// Only the goroutine of deadLetter.work uses these.
	until  batch.Stall // of the first letter
	stalls batch.Stalls
}

// park parks the letters that must wait for a node, and returns the others.
func (d *deadLetter) park(letters []deadletter.Letter, dead []Dead, e message.Encoding) ([]deadletter.Letter, []Dead) {
	lot := d.parking
	if homes := d.host.State.Store().Ephemerals(); lot == nil && (homes == nil || !homes.AnyAway()) || syncs.Closed(d.host.Closing) {
		return letters, dead
	}
	if lot == nil {
		lot = &parking{more: make(chan struct{}, 1)}
	}
	p, series := d.routeAll(slices.Clone(letters), dead, e, nil)
	waits := p.batch.FindStalled(series, &lot.stalls)
	p.discard()
	d.mu.Lock()
	defer d.mu.Unlock()
	n := 0
	for i := range letters {
		why, isStalled := waits[i]
		if !isStalled {
			letters[n], dead[n] = letters[i], dead[i]
			n++
			continue
		}
		if d.parking == nil {
			d.parking, lot.until = lot, why
		}
		lot.letters = append(lot.letters, letters[i])
	}
	return letters[:n], dead[:n]
}

// unparkLocked puts the parked letters before all others if their wait is over.
func (d *deadLetter) unparkLocked() {
	if lot := d.parking; lot != nil && (lot.until.IsOver() || syncs.Closed(d.host.Closing)) {
		d.letters, d.parking = append(lot.letters, d.letters...), nil
	}
}

// await waits until the parked letters may be sent, further letters come, or closing is closed.
func (lot *parking) await(closing <-chan struct{}) {
	select {
	case <-lot.until.Over:
	case <-lot.more:
	case <-closing:
	}
}
