package state

import (
	"maps"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/schedule"
)

// Delays has the positions and times of the shard's delayed messages, including the wills that have a time.
type Delays struct {
	replica  *Replica
	schedule schedule.Schedule[Delayed]
	moving   map[Delayed]DelayedEntry // the leader has taken them out of schedule, but the log still has them
	parked   []DelayedEntry           // of moving: the messages that cannot be moved yet
	held     []Delayed                // of moving: the messages that wait for a full backlog, or for another node
	offers   map[Delayed]*Offer       // of the messages of Hold, until they are taken again
}

// An Offer says that the leader has retained a due message, and has given it to the clean sessions and exclusive queues.
type Offer struct {
	Lacking []uint64 // the members whose objects may still lack the message
	// HasObjects is false if the message has had no clean session or exclusive queue so far. Later bindings may then give it to one.
	HasObjects bool
}

// Delayed is a message that waits in the log of a shard.
type Delayed struct {
	Host *Host
	Ref  queue.Ref
}

// count adds the message to the counts of its virtual host n times.
func (d Delayed) count(n int64) {
	d.Host.CountDelayed(n)
	d.countBytes(n)
}

func (d Delayed) countBytes(n int64) { d.Host.waiting.Add(n * int64(d.Ref.Share)) }

// A DelayedEntry is a delayed message with its time.
type DelayedEntry = schedule.Entry[Delayed]

func newDelays(r *Replica) Delays {
	return Delays{replica: r, moving: make(map[Delayed]DelayedEntry), offers: make(map[Delayed]*Offer)}
}

// Len returns how many messages are scheduled.
func (ds *Delays) Len() int { return ds.schedule.Len() }

// Next returns the time of the next scheduled message.
func (ds *Delays) Next() (due int64, ok bool) { return ds.schedule.Next() }

// DropIndex frees the memory that only a replay needs.
func (ds *Delays) DropIndex() { ds.schedule.DropIndex() }

// Take takes a message whose time has come, for the transaction that moves it to its queues. If it is a will that a session could still
// cancel, Take releases the will and returns that session. The caller writes the release.
func (ds *Delays) Take(now int64) (e DelayedEntry, willOf *Session, ok bool) {
	if e, ok = ds.schedule.Take(now); ok {
		ds.moving[e.Value] = e
		willOf = ds.replica.Wills.release(e.Value)
	}
	return e, willOf, ok
}

// DueBytes returns about how many bytes the message has that Take would return; zero if none is due.
func (ds *Delays) DueBytes(now int64) int64 {
	d, _ := ds.schedule.Peek(now)
	return int64(d.Ref.Share)
}

// IsMoving reports whether a message was taken, and no transaction in the log has it yet.
func (ds *Delays) IsMoving(d Delayed) bool {
	_, moves := ds.moving[d]
	return moves
}

// HasDue reports whether messages are due or moving. A held message counts only if it has an offer.
func (ds *Delays) HasDue(now int64) bool {
	due, some := ds.Next()
	return len(ds.moving) > len(ds.held) || ds.HasOffers() || some && due <= now
}

// Park sets a message of Take aside until Unpark, or until the next start.
func (ds *Delays) Park(e DelayedEntry) { ds.parked = append(ds.parked, e) }

// Unpark schedules some parked messages again: their bodies were repaired, or their virtual host was declared.
func (ds *Delays) Unpark(which func(Delayed) bool) {
	ds.parked = slices.DeleteFunc(ds.parked, func(e DelayedEntry) bool {
		if !ds.IsMoving(e.Value) {
			return true // its virtual host was dropped
		}
		if !which(e.Value) {
			return false
		}
		delete(ds.moving, e.Value)
		ds.schedule.Add(e.Due, e.Value)
		return true
	})
	ds.replica.owner.DelaysChanged()
}

// Hold sets a message of Take aside until Resume, or until the next start. It does nothing if the message is no longer moving.
// The offer may be nil.
func (ds *Delays) Hold(d Delayed, o *Offer) {
	if !ds.IsMoving(d) {
		return
	}
	ds.held = append(ds.held, d)
	if o != nil {
		ds.offers[d] = o
	}
}

// HasOffers reports whether messages were held with an offer, and have not been taken again.
func (ds *Delays) HasOffers() bool { return len(ds.offers) > 0 }

// TakeOffer follows Take, and returns the offer with which the message was held; nil for none.
func (ds *Delays) TakeOffer(d Delayed) *Offer {
	o := ds.offers[d]
	delete(ds.offers, d)
	return o
}

// HasHeld reports whether messages of Hold wait.
func (ds *Delays) HasHeld() bool { return len(ds.held) > 0 }

// Resume schedules a virtual host's messages of Hold again, with their former times.
func (ds *Delays) Resume(h *Host) {
	var kept []Delayed
	for _, d := range ds.held {
		if d.Host != h {
			kept = append(kept, d)
		} else if e, moves := ds.moving[d]; moves {
			delete(ds.moving, d)
			ds.schedule.Restore(e)
		}
	}
	ds.held = kept
	ds.replica.owner.DelaysChanged()
}

func (ds *Delays) add(entries ...DelayedEntry) {
	for _, e := range entries {
		ds.schedule.Add(e.Due, e.Value)
	}
	if len(entries) > 0 {
		ds.replica.owner.DelaysChanged()
	}
}

// forget uncounts a message that was moved or discarded.
func (ds *Delays) forget(d Delayed) {
	ds.replica.RemoveLive(d.Ref)
	d.count(-1)
}

// Each calls fn for each message that counts as delayed in its virtual host.
func (ds *Delays) Each(fn func(Delayed)) {
	ds.schedule.Each(fn)
	for d := range ds.moving {
		fn(d)
	}
	for _, w := range ds.replica.Wills.bySession {
		if w.reserved {
			fn(w.Delayed)
		}
	}
	for _, p := range ds.replica.Transactions.Prepared {
		for _, e := range slices.Concat(p.Due, p.delays) {
			fn(e.Value)
		}
	}
}

func (ds *Delays) apply(e entry, rec record.Record) bool {
	switch rec := rec.(type) {
	case *record.Delay:
		ds.delay(e, rec)
	case *record.Due:
		h := ds.replica.hostIn(e, rec.VirtualHost)
		for _, m := range rec.Messages {
			ds.move(DelayedEntry{Due: m.Due, Value: Delayed{h, m.Ref}})
		}
	default:
		return false
	}
	return true
}

func (ds *Delays) delay(e entry, rec *record.Delay) {
	d := DelayedEntry{Due: rec.Due, Value: Delayed{ds.replica.hostIn(e, rec.VirtualHost), rec.Ref(e.index)}}
	if !e.proposed { // otherwise it takes over the count of its publisher
		d.Value.Host.CountDelayed(1)
	}
	d.Value.countBytes(1)
	ds.replica.addLive(d.Value.Ref)
	if part := ds.replica.Transactions.open; part != nil {
		part.delays = append(part.delays, d)
	} else {
		ds.add(d)
	}
}

// move removes a message that the leader has moved to its queues.
func (ds *Delays) move(d DelayedEntry) {
	if !ds.schedule.Has(d.Due, d.Value) {
		return // it was on its way when its virtual host was deleted
	}
	ds.replica.Wills.release(d.Value)
	ds.schedule.Remove(d.Due, d.Value)
	if part := ds.replica.Transactions.open; part != nil {
		part.Due = append(part.Due, d)
	} else {
		ds.forget(d.Value)
	}
}

// capture does nothing: Replica.Snapshot sorts the result of entries later.
func (*Delays) capture(*checkpoint.State) {}

// entries returns the messages outside transactions, in any order.
func (ds *Delays) entries() []DelayedEntry {
	all := slices.AppendSeq(ds.schedule.Entries(), maps.Values(ds.moving))
	for _, w := range ds.replica.Wills.bySession {
		if w.reserved {
			all = append(all, DelayedEntry{Due: w.due, Value: w.Delayed})
		}
	}
	return all
}

func captureDelayed(entries []DelayedEntry) []checkpoint.Delayed {
	all := make([]checkpoint.Delayed, len(entries))
	for i, e := range entries {
		all[i] = checkpoint.Delayed{VirtualHost: e.Value.Host.name, Due: e.Due, Ref: e.Value.Ref}
	}
	return all
}

func (ds *Delays) restore(c *checkpoint.State) error {
	for _, e := range ds.count(c.Delayed) {
		ds.schedule.Add(e.Due, e.Value)
	}
	return nil
}

// count counts the messages of a checkpoint as delayed and live, and returns them.
func (ds *Delays) count(saved []checkpoint.Delayed) []DelayedEntry {
	all := make([]DelayedEntry, len(saved))
	for i, d := range saved {
		h := ds.replica.hostOf(d.VirtualHost)
		all[i] = DelayedEntry{Due: d.Due, Value: Delayed{h, d.Ref}}
		all[i].Value.count(1)
		ds.replica.addLive(d.Ref)
	}
	return all
}

func (ds *Delays) clear(*checkpoint.State) {
	ds.Each(func(d Delayed) { d.count(-1) })
	ds.schedule, ds.parked, ds.held = schedule.Schedule[Delayed]{}, nil, nil
	clear(ds.moving)
	clear(ds.offers)
}

func (ds *Delays) eachRef(_, _ uint64, fn func(queue.Ref)) { ds.Each(func(d Delayed) { fn(d.Ref) }) }

func (ds *Delays) dropHost(_ entry, h *Host) {
	drops := func(e DelayedEntry) bool {
		if e.Value.Host == h {
			ds.forget(e.Value)
		}
		return e.Value.Host == h
	}
	for _, p := range ds.replica.Transactions.Prepared {
		p.delays, p.Due = slices.DeleteFunc(p.delays, drops), slices.DeleteFunc(p.Due, drops)
	}
	ds.held = slices.DeleteFunc(ds.held, func(d Delayed) bool { return d.Host == h })
	maps.DeleteFunc(ds.offers, func(d Delayed, _ *Offer) bool { return d.Host == h })
	maps.DeleteFunc(ds.moving, func(_ Delayed, e DelayedEntry) bool { return drops(e) })
	for _, e := range ds.schedule.Drop(func(d Delayed) bool { return d.Host == h }) {
		ds.replica.Wills.release(e.Value)
		ds.forget(e.Value)
	}
	ds.replica.owner.DelaysChanged()
}
