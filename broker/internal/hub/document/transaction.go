package document

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/shardrpc"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/publish/batch"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// A Tx is one attempt of a transaction on the documents of an owner. It sees its own changes, except in Names. It keeps its first
// error, which then is the result of the transaction; until then, documents that cannot be read seem absent.
type Tx struct {
	ctx     context.Context
	store   *Store
	shard   client.Documents
	owner   string
	now     int64
	current bool // the replica has caught up
	err     error

	seen      map[Key]*entry
	edit      shardrpc.Edit
	added     int64 // bytes of new keys
	grown     int64 // bytes by which the documents grow
	onSuccess func()
}

// An entry is a document as the transaction has it.
type entry struct {
	Document
	exists    bool
	isCovered bool // by an object
	write     int  // its index in the edit's writes, plus one; zero for none
}

// Owner returns the owner of the transaction's documents.
func (tx *Tx) Owner() string { return tx.owner }

// Now returns the time of the attempt, which its changes get.
func (tx *Tx) Now() time.Time { return time.UnixMilli(tx.now).UTC() }

// Fail makes an error the result of the transaction, unless it has one.
func (tx *Tx) Fail(err error) { tx.err = cmp.Or(tx.err, err) }

func (tx *Tx) catchUp() {
	if !tx.current {
		tx.current = true
		tx.Fail(tx.shard.Shard.Store().CatchUp(tx.ctx, tx.shard.Shard))
	}
}

func (tx *Tx) entry(collection, name string) *entry {
	key := Key{collection, tx.owner, name}
	if e := tx.seen[key]; e != nil {
		return e
	}
	e := &entry{Document: Document{Key: key}}
	if cover, found := tx.store.declared.cover(key); cover.by != nil {
		e.Body, e.exists, e.isCovered = cover.body, found, true
	} else if tx.err == nil {
		var condition shardrpc.Condition
		e.Document, condition, e.exists, tx.err = read(tx.shard, key)
		tx.edit.Conditions = append(tx.edit.Conditions, condition)
	}
	if tx.seen == nil {
		tx.seen = make(map[Key]*entry)
	}
	tx.seen[key] = e
	return e
}

// Get returns a document. If there is none, the result has only its key.
func (tx *Tx) Get(collection, name string) (_ Document, found bool) {
	e := tx.entry(collection, name)
	return e.Document, e.exists
}

// Names returns up to limit names in a collection, from one on. A document that is added meanwhile causes no conflict.
func (tx *Tx) Names(collection, from string, limit int) []string {
	if tx.catchUp(); tx.err != nil {
		return nil
	}
	prefix := Key{Collection: collection, Owner: tx.owner}.String()
	names, err := tx.shard.Keys(prefix, prefix+from, limit)
	for i := range names {
		names[i] = names[i][len(prefix):]
	}
	tx.Fail(err)
	return names
}

// Put stores a document of the owner with the transaction's time. The caller sets its version.
func (tx *Tx) Put(d Document) { tx.PutUntil(d, time.Time{}) }

// PutUntil is Put for a document that disappears at a time. The zero time is never.
func (tx *Tx) PutUntil(d Document, expires time.Time) {
	if size := len(d.Body) + len(d.Notes); size > MaxBytes {
		tx.Fail(errcode.Errorf(errcode.Invalid, "a document of %d bytes is larger than the limit of %d", size, MaxBytes))
		return
	}
	e := tx.entry(d.Collection, d.Name)
	d.Key, d.Time = e.Key, tx.now
	w := shardrpc.DocumentWrite{Key: d.String(), Value: d.value()}
	if !expires.IsZero() {
		w.Expires = max(1, expires.Unix())
	}
	if !e.exists {
		tx.added += int64(len(w.Key))
		tx.grown += int64(len(w.Key))
	}
	tx.grown += int64(len(d.Body) + len(d.Notes) - len(e.Body) - len(e.Notes))
	e.Document, e.exists = d, true
	tx.write(e, w)
}

// Remove removes a document, if there is one.
func (tx *Tx) Remove(collection, name string) {
	if e := tx.entry(collection, name); e.exists {
		tx.grown -= int64(len(e.Body) + len(e.Notes))
		e.Document, e.exists = Document{Key: e.Key}, false
		tx.write(e, shardrpc.DocumentWrite{Key: e.String()})
	}
}

// Mark adds or removes an empty document, whose key is an entry of an index.
func (tx *Tx) Mark(collection, name string, on bool) {
	if d, found := tx.Get(collection, name); on && !found {
		tx.Put(d)
	} else if !on {
		tx.Remove(collection, name)
	}
}

func (tx *Tx) write(e *entry, w shardrpc.DocumentWrite) {
	if e.isCovered { // without a condition, so that it must not be written even if the object has just gone
		tx.Fail(cmp.Or(tx.store.CheckUndeclared(e.Key), error(shardrpc.ErrConflict)))
	}
	if e.write == 0 {
		tx.edit.Writes = append(tx.edit.Writes, w)
		e.write = len(tx.edit.Writes)
	}
	tx.edit.Writes[e.write-1] = w
}

// Load decodes the JSON of a document into a value, and reports whether there is such a document.
func (tx *Tx) Load(collection, name string, into any) (found bool) {
	d, found := tx.Get(collection, name)
	if found {
		tx.Fail(d.Decode(into))
	}
	return found
}

// Decode decodes the JSON of the body into a value.
func (d *Document) Decode(into any) error {
	if err := json.Unmarshal(d.Body, into); err != nil {
		return fmt.Errorf("decode %s %q: %w", d.Collection, d.Owner, err)
	}
	return nil
}

// Save stores a value in JSON, as the next version of a document.
func (tx *Tx) Save(collection, name string, value any) {
	tx.SaveUntil(collection, name, value, time.Time{})
}

// SaveUntil is to Save what PutUntil is to Put.
func (tx *Tx) SaveUntil(collection, name string, value any, expires time.Time) {
	d, _ := tx.Get(collection, name)
	body, err := json.Marshal(value)
	d.Body, d.Version = body, d.Version+1
	tx.Fail(err)
	tx.PutUntil(d, expires)
}

// Notify publishes a message of the broker with QoS 1, if the transaction succeeds. The message is in the log with the changes, so that
// no failover separates them. Payload is called only if the topic has subscribers.
func (tx *Tx) Notify(topic string, payload func() []byte) {
	tx.NotifyWith(topic, Trail(tx.ctx), payload)
}

// NotifyWith is Notify for a message with properties of MQTT 5.
func (tx *Tx) NotifyWith(topic string, properties []byte, payload func() []byte) {
	if h := tx.store.host; tx.err == nil && h.HasSubscribers(topic) {
		m := h.OwnMessage(topic, payload())
		m.Properties = properties
		tx.edit.Notices = append(tx.edit.Notices, m)
	}
}

// SetEssential has the changes stored also while the disk or the memory is short. It is for changes that take a right away or make room.
func (tx *Tx) SetEssential() { tx.edit.Essential = true }

// OnSuccess sets a function that is called if this attempt succeeds. A large result that is passed on by it takes no memory between attempts.
func (tx *Tx) OnSuccess(fn func()) { tx.onSuccess = fn }

// needsTurn reports whether the attempt has to be one of the store's few large ones.
func (tx *Tx) needsTurn() bool { return tx.err == nil && !tx.edit.Essential && tx.edit.IsLarge() }

// finish ends an attempt whose function has returned an outcome. The error is shardrpc.ErrConflict if another attempt is needed.
func (tx *Tx) finish(outcome error) error {
	switch {
	case tx.err != nil:
		return tx.err
	case outcome == nil && len(tx.edit.Writes) > 0:
		return tx.commit()
	case !tx.current && len(tx.edit.Conditions) > 0 && tx.shard.Shard.Store().Forwards():
		return shardrpc.ErrConflict // no leader has checked what it has read
	}
	if len(tx.edit.Conditions) > 1 {
		if hold, err := tx.shard.Hold(tx.edit.Conditions); !hold {
			return cmp.Or(err, error(shardrpc.ErrConflict))
		}
	}
	if outcome != nil || len(tx.edit.Notices) == 0 {
		return outcome
	}
	return tx.publish()
}

// publish publishes the notices of a transaction without changes. They need the log only to stay behind earlier ones.
func (tx *Tx) publish() error {
	switch behind, err := tx.shard.HasNotices(); {
	case err != nil:
		return err
	case behind:
		return tx.commit()
	}
	if err := tx.admitNotices(); err != nil {
		return err
	}
	return tx.store.host.PublishOwn(tx.ctx.Done(), tx.edit.Notices...)
}

// admit returns an error if the virtual host has no room for the changes, and waits for room for the notices.
func (tx *Tx) admit() error {
	h := tx.store.host
	if limit := h.Node.Limits().DocumentLimit(); tx.grown > 0 && h.State.DocumentBytes()+tx.grown > limit {
		return errcode.Errorf(errcode.TooMany, "the documents of vhost '%s' would exceed the %d bytes that limits.documentBytes allows", h.Name(), limit)
	}
	if tx.added > 0 {
		if err := h.State.CheckDocumentMemory(tx.added); err != nil {
			return err
		}
	}
	return tx.admitNotices()
}

// admitNotices waits for room for the notices. A rule does not wait, since the messages that it has yet to settle may be what fills the memory.
func (tx *Tx) admitNotices() error {
	if len(tx.edit.Notices) == 0 {
		return nil
	}
	h := tx.store.host
	if err := h.CheckBacklogs(tx.edit.Notices); err != nil {
		return err
	}
	if Trail(tx.ctx) != nil {
		return batch.AdmitAtOnce(h.State)
	}
	return h.AdmitOwn(tx.ctx.Done())
}

func (tx *Tx) commit() error {
	if !tx.edit.Essential {
		if err := tx.admit(); err != nil {
			return err
		}
	}
	if len(tx.edit.Writes) > 0 {
		state := tx.store.host.State
		if err := state.BeginWrite(); err != nil {
			return err
		}
		defer state.EndWrite()
	}
	err := tx.shard.Edit(tx.ctx, &tx.edit)
	if err == nil && len(tx.edit.Writes) > 0 {
		tx.store.totals.Commits.Add(1)
	}
	return err
}
