package state

import (
	"iter"
	"maps"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/model/keyindex"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

// Documents has the positions of the shard's documents. Their values are only in the log.
type Documents struct {
	replica *Replica
	byHost  map[*Host]*keyindex.Index // none is empty
	stored  map[*Host]int64           // the bytes that their documents take in the log
}

// AllDocuments stands for every key in Owner.DocumentChanged.
const AllDocuments = ""

func newDocuments(r *Replica) Documents {
	return Documents{replica: r, byHost: make(map[*Host]*keyindex.Index), stored: make(map[*Host]int64)}
}

// Get returns the entry of a key; zero if it has none.
func (ds *Documents) Get(h *Host, key string) (e keyindex.Entry) {
	if x := ds.byHost[h]; x != nil {
		e, _ = x.Get(key)
	}
	return e
}

// Of returns the index of a virtual host, which the caller must not change; nil if it has no documents in the shard.
func (ds *Documents) Of(h *Host) *keyindex.Index { return ds.byHost[h] }

// All yields the results of Of.
func (ds *Documents) All() iter.Seq2[*Host, *keyindex.Index] { return maps.All(ds.byHost) }

func (ds *Documents) apply(e entry, rec record.Record) bool {
	r, ok := rec.(*record.Document)
	if !ok {
		return false
	}
	h := ds.replica.hostIn(e, r.VirtualHost)
	x := ds.byHost[h]
	if x == nil {
		x = keyindex.New()
		ds.byHost[h] = x
	}
	length, bytes := x.Len(), x.Bytes()
	var old, now keyindex.Entry
	var had bool
	if len(r.Value) == 0 {
		old, had = x.Delete(r.Key)
	} else {
		now = keyindex.Entry{Ref: r.Ref(e.index), Expires: r.Expires}
		old, had = x.Set(r.Key, now)
		ds.replica.addLive(now.Ref)
	}
	if had {
		ds.replica.RemoveLive(old.Ref)
	}
	ds.countStored(h, int64(now.Ref.Share)-int64(old.Ref.Share))
	if h.countDocuments(x.Len()-length, x.Bytes()-bytes); x.Len() == 0 {
		delete(ds.byHost, h)
		delete(ds.stored, h)
	}
	ds.replica.owner.DocumentChanged(h, r.Key)
	return true
}

func (ds *Documents) countStored(h *Host, bytes int64) {
	ds.stored[h] += bytes
	h.stored.Add(bytes)
}

// Len returns how many documents the shard has.
func (ds *Documents) Len() (n int) {
	for _, x := range ds.byHost {
		n += x.Len()
	}
	return n
}

func (ds *Documents) capture(c *checkpoint.State) {
	for h, x := range ds.byHost {
		c.Documents = append(c.Documents, checkpoint.Documents{VirtualHost: h.name, Index: x.Clone()})
	}
}

// documentsPerStep is after how many documents a restore reports progress.
const documentsPerStep = 1 << 14

func (ds *Documents) restore(c *checkpoint.State) error {
	for _, saved := range c.Documents {
		h, x, n, stored := ds.replica.hostOf(saved.VirtualHost), saved.Index.Clone(), 0, int64(0)
		if x.Len() == 0 {
			continue
		}
		ds.byHost[h] = x
		h.countDocuments(x.Len(), x.Bytes())
		for _, e := range x.From("") {
			if n++; n%documentsPerStep == 0 {
				ds.replica.owner.CountStep()
			}
			ds.replica.addLive(e.Ref)
			stored += int64(e.Ref.Share)
		}
		ds.countStored(h, stored)
		ds.replica.owner.DocumentChanged(h, AllDocuments)
	}
	return nil
}

func (ds *Documents) clear(*checkpoint.State) {
	for h := range ds.byHost {
		ds.forget(h)
	}
}

func (ds *Documents) forget(h *Host) {
	x := ds.byHost[h]
	h.stored.Add(-ds.stored[h])
	delete(ds.byHost, h)
	delete(ds.stored, h)
	h.countDocuments(-x.Len(), -x.Bytes())
	ds.replica.owner.DocumentChanged(h, AllDocuments)
}

func (ds *Documents) eachRef(_, _ uint64, fn func(queue.Ref)) {
	for _, x := range ds.byHost {
		for _, e := range x.From("") {
			fn(e.Ref)
		}
	}
}

func (ds *Documents) dropHost(_ entry, h *Host) {
	if x := ds.byHost[h]; x != nil {
		for _, e := range x.From("") {
			ds.replica.RemoveLive(e.Ref)
		}
		ds.forget(h)
	}
}
