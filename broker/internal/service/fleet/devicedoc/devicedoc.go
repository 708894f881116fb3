// Package devicedoc has the documents of devices: JSON objects by device and name, with versions, merging and conditional writes. A device
// need not be in the registry to have documents.
package devicedoc

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/model/jsondoc"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// The collections. Their names are on disk.
const (
	documents = "document"
	deleted   = "deleted" // the last versions of deleted documents
)

const (
	// MaxBytes bounds the body of a document, and MaxDepth the objects and arrays within each other, the body itself included.
	MaxBytes = 64 << 10
	MaxDepth = 16
	// MaxPerDevice bounds the documents of a device, and maxDeleted the names whose versions it remembers.
	MaxPerDevice = 1000
	maxDeleted   = 4 * MaxPerDevice
	// memory is for how long the versions of a deleted document continue, so that a device does not take a new one for stale.
	memory = 48 * time.Hour
)

// ErrTooLarge is the cause of the error for a body beyond its limit.
var ErrTooLarge = errors.New("the document is too large")

// A Document is one version of a device's document. The zero Document is absent.
type Document struct {
	Version uint64 // begins at 1, or higher after a restore
	Time    time.Time
	Body    jsondoc.Value // an object
	// Times has the shape of Body, with the second at which each leaf was set; see jsondoc.Stamp.
	Times jsondoc.Value
}

// A Change is a write or a deletion.
type Change struct {
	Device, Name  string
	Token         string        // of the request
	Patch         jsondoc.Value // as in the Edit; nil for a deletion
	Before, After Document
	Time          time.Time
}

// A Notifier tells clients of changes.
type Notifier interface {
	// NotifyOfDocument adds the messages about a change to its transaction.
	NotifyOfDocument(tx *document.Tx, c *Change)
}

// Documents are those of one virtual host. They are safe for concurrent use.
type Documents struct {
	Store    *document.Store
	Notifier Notifier // nil for none

	offset atomic.Pointer[uint64] // nil until versionOffset has read it
}

// A Target names a document. The empty Name is the device's main document.
type Target struct{ Device, Name string }

// Check returns an error if the target has no valid names.
func (t Target) Check() error {
	if t.Name == "" {
		return registry.CheckName("device", t.Device)
	}
	return cmp.Or(registry.CheckName("device", t.Device), registry.CheckName("document", t.Name))
}

func (t Target) errNotFound() error {
	if t.Name == "" {
		return errcode.Errorf(errcode.NotFound, "device %q has no main document", t.Device)
	}
	return errcode.Errorf(errcode.NotFound, "device %q has no document %q", t.Device, t.Name)
}

func load(tx *document.Tx, name string, offset uint64) Document {
	d, found := tx.Get(documents, name)
	if !found {
		return Document{}
	}
	return Document{Version: d.Version + offset, Time: time.UnixMilli(d.Time).UTC(), Body: d.Body, Times: d.Notes}
}

// Get returns the current version of a document.
func (ds *Documents) Get(ctx context.Context, t Target) (d Document, err error) {
	if err := t.Check(); err != nil {
		return d, err
	}
	offset, err := ds.versionOffset(ctx)
	if err != nil {
		return d, err
	}
	err = ds.Store.View(ctx, t.Device, func(tx *document.Tx) error {
		if d = load(tx, t.Name, offset); d.Body == nil {
			return t.errNotFound()
		}
		return nil
	})
	return d, err
}

// Names returns the names of all documents of a device, in their order.
func (ds *Documents) Names(ctx context.Context, device string) (names []string, err error) {
	if err := (Target{Device: device}).Check(); err != nil {
		return nil, err
	}
	err = ds.Store.View(ctx, device, func(tx *document.Tx) error {
		names = tx.Names(documents, "", 2*MaxPerDevice) // nodes that create documents at the same moment can pass the limit
		return nil
	})
	return names, err
}

// An Edit writes or deletes a document.
type Edit struct {
	Target
	// Patch is an object of at most MaxDepth, which is merged into the document, or with Replace into an empty one.
	Patch   jsondoc.Value
	Replace bool
	// Version, unless it is nil, must be the present version; zero if the document must not exist. Otherwise the error has registry.ErrVersion.
	Version *uint64
	// MaxBytes lowers the limit of the body, unless it is zero.
	MaxBytes int
	// Token is passed on to the Notifier.
	Token string
}

// Write changes or creates a document.
func (ds *Documents) Write(ctx context.Context, e Edit) (*Change, error) {
	if !e.Patch.IsObject() {
		return nil, registry.Invalid("a document must be a JSON object")
	}
	return ds.change(ctx, e, func(tx *document.Tx, c *Change, offset uint64) error {
		version, base := c.Before.Version, c.Before
		if base.Body == nil {
			var err error
			if version, err = create(tx, e.Name); err != nil {
				return err
			}
			version += offset
		}
		if e.Replace {
			base = Document{}
		}
		c.Patch = e.Patch
		c.After = Document{
			Version: version + 1, Time: c.Time, Body: jsondoc.Merge(base.Body, e.Patch), Times: jsondoc.Merge(base.Times, jsondoc.Stamp(e.Patch, c.Time.Unix())),
		}
		if limit := min(cmp.Or(e.MaxBytes, MaxBytes), MaxBytes); len(c.After.Body) > limit {
			return errcode.Wrapf(errcode.Invalid, ErrTooLarge, "the document would have %d bytes, and the limit is %d", len(c.After.Body), limit)
		}
		tx.Put(document.Document{Key: document.Key{Collection: documents, Name: e.Name}, Version: c.After.Version - offset, Body: c.After.Body, Notes: c.After.Times})
		return nil
	})
}

// create admits a new document, and returns the last version that its name has had.
func create(tx *document.Tx, name string) (version uint64, err error) {
	former, existed := tx.Get(deleted, name)
	switch {
	case name == "":
	case len(tx.Names(documents, "", MaxPerDevice)) == MaxPerDevice:
		return 0, errcode.Errorf(errcode.TooMany, "device %q has %d documents already: delete one first", tx.Owner(), MaxPerDevice)
	case !existed && len(tx.Names(deleted, "", maxDeleted)) == maxDeleted:
		return 0, errcode.Errorf(errcode.TooMany, "device %q has deleted %d documents within %v: use one of their names again", tx.Owner(), maxDeleted, memory)
	}
	tx.Remove(deleted, name)
	return former.Version, nil
}

// Delete deletes a document. Of the edit it takes the target, the version and the token.
func (ds *Documents) Delete(ctx context.Context, e Edit) (*Change, error) {
	return ds.change(ctx, e, func(tx *document.Tx, c *Change, offset uint64) error {
		if c.Before.Body == nil {
			return e.errNotFound()
		}
		tx.SetEssential()
		tx.Remove(documents, e.Name)
		tx.PutUntil(document.Document{Key: document.Key{Collection: deleted, Name: e.Name}, Version: c.Before.Version - offset}, c.Time.Add(memory))
		return nil
	})
}

func (ds *Documents) change(ctx context.Context, e Edit, apply func(tx *document.Tx, c *Change, offset uint64) error) (result *Change, err error) {
	if err := e.Check(); err != nil {
		return nil, err
	}
	offset, err := ds.versionOffset(ctx)
	if err != nil {
		return nil, err
	}
	err = ds.Store.Update(ctx, e.Device, func(tx *document.Tx) error {
		c := &Change{Device: e.Device, Name: e.Name, Token: e.Token, Before: load(tx, e.Name, offset), Time: tx.Now()}
		if err := registry.CheckVersion(e.Version, c.Before.Version); err != nil {
			return err
		}
		if err := apply(tx, c, offset); err != nil {
			return err
		}
		if ds.Notifier != nil {
			ds.Notifier.NotifyOfDocument(tx, c)
		}
		tx.OnSuccess(func() { result = c })
		return nil
	})
	return result, err
}

// DeleteAll deletes the documents of a device, one by one.
func (ds *Documents) DeleteAll(ctx context.Context, device string) error {
	names, err := ds.Names(ctx, device)
	for i := 0; err == nil && i < len(names); i++ {
		_, err = ds.Delete(ctx, Edit{Target: Target{device, names[i]}})
		err = registry.IgnoreAbsence(err)
	}
	return err
}
