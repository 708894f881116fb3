// Package divergence chooses the parts of a shard's state that are compared with a replica's state after an entry. Package check
// does the comparison, in tests only.
package divergence

import (
	"cmp"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// A Scope lists the parts of a shard's state that an entry names. Transactions and watermarks are in every scope.
type Scope struct {
	Items     map[uint64]Runs // by queue
	Clients   map[uint64]bool // sessions with their wills, and producers
	Dedup     map[record.DedupKey]bool
	Topics    map[Topic]bool // of retained messages
	Documents map[Topic]bool // with their keys as names
	Delayed   map[checkpoint.Delayed]bool
	Claims    map[record.ClaimName]bool

	wills []record.ResolveWill
}

// A Topic is a topic in a virtual host.
type Topic struct{ VirtualHost, Name string }

// Runs are item IDs. The runs of a finished scope are sorted and do not overlap.
type Runs []record.Run

// Overlap reports whether one of the IDs from first to last is among the runs.
func (r Runs) Overlap(first, last uint64) bool {
	i, _ := slices.BinarySearchFunc(r, first, func(run record.Run, id uint64) int { return cmp.Compare(run.Last, id) })
	return i < len(r) && r[i].First <= last
}

func (r Runs) merged() (all Runs) {
	slices.SortFunc(r, func(a, b record.Run) int { return cmp.Compare(a.First, b.First) })
	for _, run := range r {
		if n := len(all) - 1; n >= 0 && run.First <= all[n].Last+1 {
			all[n].Last = max(all[n].Last, run.Last)
		} else {
			all = append(all, run)
		}
	}
	return all
}

// ScopeOf returns the scope of an entry; nil if the entry concerns the whole state. Before returns a scope of the state before
// the entry: the records of transactions and wills do not repeat what they refer to.
func ScopeOf(index uint64, entry []byte, before func(*Scope) *checkpoint.State) (*Scope, error) {
	s := &Scope{
		Items: make(map[uint64]Runs), Clients: make(map[uint64]bool), Dedup: make(map[record.DedupKey]bool),
		Topics: make(map[Topic]bool), Documents: make(map[Topic]bool),
		Delayed: make(map[checkpoint.Delayed]bool), Claims: make(map[record.ClaimName]bool),
	}
	whole := false
	err := record.Each(entry, func(rec record.Record) { whole = !s.add(index, rec) || whole })
	if err != nil || whole {
		return nil, err
	}
	s.addReferred(before(&Scope{Clients: s.Clients}))
	for id, runs := range s.Items {
		s.Items[id] = runs.merged()
	}
	return s, nil
}

// add adds the parts that a record names. It returns false if there is no list of them.
func (s *Scope) add(index uint64, rec record.Record) bool {
	switch rec := rec.(type) {
	case *record.Claim:
		s.Claims[rec.ClaimName] = true
	case *record.Seizure:
		s.Claims[rec.ClaimName] = true
	case *record.Release:
		s.Claims[rec.ClaimName] = true
	case *record.Prepare, *record.Prepared, *record.Decide, *record.Abort, *record.Resolve, *record.Forget:
	case *record.Watermark, *record.MaybeDelivered: // the last one changes no digest
	case *record.Enqueue:
		for i := range rec.Items {
			s.addItem(rec.Items[i].Queue, rec.Items[i].Item.ID)
		}
	case *record.Settle:
		s.addRuns(rec.Queue, rec.Runs...)
	case *record.Receive:
		s.addRuns(rec.Queue, rec.Runs...)
	case *record.Reject:
		s.addRuns(rec.Queue, rec.Runs...)
	case *record.Dead:
		s.addRuns(rec.Queue, rec.Runs...)
	case *record.Return:
		for _, it := range rec.Items {
			s.addItem(rec.Queue, it.ID)
		}
	case *record.Annotate:
		for _, id := range rec.Items {
			s.addItem(rec.Queue, id)
		}
	case *record.SetAside:
		for _, it := range rec.Items {
			s.addItem(rec.Queue, it.ID)
		}
	case *record.Bury:
		s.addRuns(rec.Queue, rec.Runs...)
		s.addRuns(record.SubQueueID(rec.Queue), rec.Runs...)
	case *record.GroupState:
		s.addRuns(rec.Queue)
	case *record.Seen:
		s.addRuns(rec.Queue)
	case *record.ForgetSeen:
		s.addRuns(rec.Queue)
	case *record.Count:
		s.addRuns(rec.Queue)
	case *record.InUse:
		s.addRuns(rec.Queue)
	case *record.DeleteQueue:
		s.addRuns(rec.Queue, allItems)
		s.addRuns(record.SubQueueID(rec.Queue), allItems)
	case *record.Dedup:
		s.Dedup[rec.DedupKey] = true
	case *record.DedupShare:
		s.Dedup[rec.DedupKey] = true
	case *record.Complete:
		for _, id := range rec.Messages {
			s.Dedup[record.DedupKey{Producer: rec.Producer, MessageID: id}] = true
		}
	case *record.Retain:
		s.Topics[Topic{rec.VirtualHost, rec.Message.Topic()}] = true
	case *record.Document:
		s.Documents[Topic{rec.VirtualHost, rec.Key}] = true
	case *record.Delay:
		s.Delayed[checkpoint.Delayed{VirtualHost: rec.VirtualHost, Due: rec.Due, Ref: rec.Ref(index)}] = true
	case *record.Due:
		for _, m := range rec.Messages {
			s.Delayed[checkpoint.Delayed{VirtualHost: rec.VirtualHost, Due: m.Due, Ref: m.Ref}] = true
		}
	case *record.Session:
		s.Clients[rec.State.QueueID] = true
	case *record.ChangeSession:
		s.Clients[rec.State.QueueID] = true
	case *record.EndSession:
		s.Clients[rec.State.QueueID] = true
		s.addRuns(rec.State.QueueID, allItems)
	case *record.KeepWill:
		s.Clients[rec.Queue] = true
	case *record.ResolveWill:
		s.Clients[rec.Queue], s.wills = true, append(s.wills, *rec)
	case *record.Owner:
		s.Clients[rec.ID] = true
	case *record.Producer:
		s.Clients[rec.ID] = true
	case *record.EndProducer:
		s.Clients[rec.ID] = true
	default:
		return false
	}
	return true
}

func (s *Scope) addItem(queue, id uint64) { s.addRuns(queue, record.Run{First: id, Last: id}) }

func (s *Scope) addRuns(queue uint64, runs ...record.Run) {
	s.Items[queue] = append(s.Items[queue], runs...)
}

var allItems = record.Run{First: 1, Last: 1 << 63}

// addReferred adds the contents of prepared transactions, and the delayed messages that wills are or become.
func (s *Scope) addReferred(before *checkpoint.State) {
	for _, p := range before.Parts {
		for _, q := range p.Queues {
			for _, it := range slices.Concat(q.Enqueued, q.Settled) {
				s.addItem(q.Queue, it.ID)
			}
		}
	}
	for _, p := range slices.Concat(before.DueInParts, before.DelayedInParts, []checkpoint.PartMessages{{Messages: before.Delayed}}) {
		for _, d := range p.Messages {
			s.Delayed[d] = true
		}
	}
	refs := make(map[uint64]queue.Ref)
	for _, w := range before.Wills {
		refs[w.Queue] = w.Ref
	}
	for _, w := range s.wills {
		s.Delayed[checkpoint.Delayed{VirtualHost: w.VirtualHost, Due: w.Due, Ref: refs[w.Queue]}] = true
	}
}
