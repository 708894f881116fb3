// Package lastvalue keeps the last values that the devices of a registry have sent, by name.
//
// A node notes a value in memory, and writes all values of a device into one document: before it confirms a message, or else once in
// writeInterval. Its own readers see a value at once, and readers on other nodes see it after that write.
package lastvalue

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// collection has a document for each device. Its name is on disk.
const collection = "last-value"

const (
	// Lifetime is for how long a value is kept.
	Lifetime = 7 * 24 * time.Hour
	// MaxNames and maxBytes bound the values of a device. The oldest ones make room. In JSON they stay below document.MaxBytes.
	MaxNames = 64
	maxBytes = 160 << 10

	// maxUnwrittenBytes bounds the values that wait on a node.
	maxUnwrittenBytes = 32 << 20
	writeInterval     = time.Second
	writers           = 32 // their transactions share the fsyncs
	stopTimeout       = 2 * time.Second
)

// A Value is immutable. The names of the fields are on disk.
type Value struct {
	Name    string    `json:"name"`
	Format  string    `json:"format,omitempty"`
	Time    time.Time `json:"time"`
	Payload []byte    `json:"payload"`
}

func (v Value) size() int {
	const overhead, escaped = 128, 5
	return overhead + escaped*(len(v.Name)+len(v.Format)) + len(v.Payload)
}

func sizeOf(values []Value) (n int) {
	for _, v := range values {
		n += v.size()
	}
	return n
}

// newest returns the values that are kept of some lists, the newest first. Of equally new ones, an earlier list has the newer.
func newest(now time.Time, lists ...[]Value) []Value {
	all := slices.Concat(lists...)
	slices.SortStableFunc(all, func(a, b Value) int { return b.Time.Compare(a.Time) })
	kept, room := all[:0], maxBytes
	for _, v := range all {
		if slices.ContainsFunc(kept, func(k Value) bool { return k.Name == v.Name }) {
			continue
		}
		if room -= v.size(); room < 0 || len(kept) == MaxNames || now.Sub(v.Time) >= Lifetime {
			break
		}
		kept = append(kept, v)
	}
	clear(all[len(kept):])
	return kept
}

// Values are those of one virtual host. They are safe for concurrent use.
type Values struct {
	Registry *registry.Registry
	Writer   *Writer
}

// Note sets a value of a device. It copies the payload, and does not wait. The value is not stored unless the device is in the registry.
func (vs *Values) Note(device, name, format string, payload []byte) {
	vs.Writer.add(owner{vs, device}, Value{Name: name, Format: format, Time: time.Now().UTC(), Payload: bytes.Clone(payload)})
}

// Store writes the noted values of a device now. After an outage they stay noted.
func (vs *Values) Store(device string) { vs.Writer.write(context.Background(), owner{vs, device}) }

// Of returns the values of a device, in the order of their names.
func (vs *Values) Of(ctx context.Context, device string) (values []Value, err error) {
	unwritten := vs.Writer.unwritten(owner{vs, device}) // first, or a value could be on its way between the two
	err = vs.Registry.Devices.Store.View(ctx, device, func(tx *document.Tx) error {
		if !vs.isRegistered(tx) {
			return vs.Registry.Devices.ErrNotFound(device)
		}
		values = newest(tx.Now(), unwritten, load(tx))
		return nil
	})
	slices.SortFunc(values, func(a, b Value) int { return strings.Compare(a.Name, b.Name) })
	return values, err
}

// Delete removes the values of a device.
func (vs *Values) Delete(ctx context.Context, device string) error {
	vs.Writer.forget(owner{vs, device})
	return vs.Registry.Devices.Store.Update(ctx, device, func(tx *document.Tx) error {
		tx.SetEssential()
		tx.Remove(collection, "")
		return nil
	})
}

func (vs *Values) isRegistered(tx *document.Tx) bool {
	_, found := tx.Get(vs.Registry.Devices.Collection, "")
	return found
}

func load(tx *document.Tx) (values []Value) {
	tx.Load(collection, "", &values)
	return values
}

// An owner is a device in a virtual host.
type owner struct {
	in     *Values
	device string
}

func (o owner) write(ctx context.Context, values []Value) error {
	return o.in.Registry.Devices.Store.Update(ctx, o.device, func(tx *document.Tx) error {
		if all := newest(tx.Now(), values, load(tx)); len(all) > 0 && o.in.isRegistered(tx) {
			tx.SaveUntil(collection, "", all, all[0].Time.Add(Lifetime))
		}
		return nil
	})
}

// A Writer has the values that a node has not written yet. All virtual hosts share it. It is safe for concurrent use.
type Writer struct {
	// Dropped counts the values for which there was no room, in memory or in the documents.
	Dropped atomic.Uint64

	noted chan struct{} // has room for one signal

	mu      sync.Mutex
	waiting map[owner][]Value // guarded by mu; a list is replaced, and never changed
	bytes   int               // guarded by mu
}

// NewWriter returns a writer that the caller must Run.
func NewWriter() *Writer {
	return &Writer{noted: make(chan struct{}, 1), waiting: make(map[owner][]Value)}
}

func (w *Writer) add(o owner, v Value) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := w.waiting[o]
	after, room := append(make([]Value, 0, len(before)+1), v), maxBytes-v.size()
	for _, old := range before {
		if old.Name == v.Name {
			continue
		}
		if room -= old.size(); room < 0 || len(after) == MaxNames {
			break
		}
		after = append(after, old)
	}
	if v.size() > maxBytes || w.bytes+sizeOf(after)-sizeOf(before) > maxUnwrittenBytes {
		w.Dropped.Add(1)
		return
	}
	w.setLocked(o, after)
	w.signal()
}

func (w *Writer) signal() {
	syncs.Offer(w.noted, struct{}{})
}

func (w *Writer) setLocked(o owner, values []Value) {
	w.bytes += sizeOf(values) - sizeOf(w.waiting[o])
	if w.waiting[o] = values; len(values) == 0 {
		delete(w.waiting, o)
	}
}

func (w *Writer) unwritten(o owner) []Value {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.waiting[o]
}

func (w *Writer) forget(o owner) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.setLocked(o, nil)
}

// Run writes values until ctx ends, and then those that still wait.
func (w *Writer) Run(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-w.noted:
			w.writeAll(ctx)
			syncs.Sleep(writeInterval, ctx.Done())
		case <-ctx.Done():
		}
	}
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	w.writeAll(last)
}

func (w *Writer) writeAll(ctx context.Context) {
	w.mu.Lock()
	owners := slices.Collect(maps.Keys(w.waiting))
	w.mu.Unlock()
	var running crash.Group
	defer running.Wait()
	var taken atomic.Int64
	for range min(writers, len(owners)) {
		running.Go(func() { // ends when all are taken
			for i := taken.Add(1); i <= int64(len(owners)) && ctx.Err() == nil; i = taken.Add(1) {
				w.write(ctx, owners[i-1])
			}
		})
	}
}

// write writes the values of a device. They stay after an outage, and so does a list that has changed meanwhile.
func (w *Writer) write(ctx context.Context, o owner) {
	values := w.unwritten(o)
	if len(values) == 0 {
		return
	}
	switch err := o.write(ctx, values); {
	case ctx.Err() != nil, errcode.CodeOf(err) == errcode.Unavailable:
		w.signal()
		return
	case err != nil:
		w.Dropped.Add(uint64(len(values)))
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if now := w.waiting[o]; len(now) > 0 && &now[0] == &values[0] {
		w.setLocked(o, nil)
	}
}
