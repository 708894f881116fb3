package devicedoc

import (
	"context"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
)

// A restore takes the stored versions back, while devices remember later ones and ignore changes with a lower version. So the version
// that callers see is the stored one plus an offset, which each restore raises beyond the changes that it may have undone.

// offsets is the collection with the one document whose version is the offset. Its name is on disk.
const offsets = "version-offset"

// A restore skips minSkipped versions, and skippedPerSecond for the time that it has undone, up to maxSkipped. Some SDKs have versions of 31 bits.
const (
	minSkipped       = 1_000_000
	skippedPerSecond = 100
	maxSkipped       = 100_000_000
)

// SkipVersions raises the versions of all documents, after the data has been taken back by some time. No client may be connected.
func (ds *Documents) SkipVersions(ctx context.Context, undone time.Duration) error {
	skipped := min(minSkipped+skippedPerSecond*uint64(max(undone, 0)/time.Second), maxSkipped)
	defer ds.offset.Store(nil)
	return ds.Store.Update(ctx, "", func(tx *document.Tx) error {
		offset, _ := tx.Get(offsets, "")
		offset.Version += skipped
		tx.SetEssential()
		tx.Put(offset)
		return nil
	})
}

// versionOffset returns what is added to the stored versions.
func (ds *Documents) versionOffset(ctx context.Context) (offset uint64, err error) {
	if known := ds.offset.Load(); known != nil {
		return *known, nil
	}
	err = ds.Store.View(ctx, "", func(tx *document.Tx) error {
		d, _ := tx.Get(offsets, "")
		offset = d.Version
		return nil
	})
	if err == nil {
		ds.offset.Store(new(offset))
	}
	return offset, err
}
