package server

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

const (
	// eraseInterval is how often a node looks whether the erasure can take its next step.
	eraseInterval = 100 * time.Millisecond
	// eraseTimeout is how long a start or a backup waits for the erasure.
	eraseTimeout = 10 * time.Second
)

// An eraser removes the secrets that older versions have stored as plain text. The leader seals the objects, and then each node
// replaces all files of its journal. The file erasureFile exists meanwhile, since a checkpoint ends the catalogue's memory of those secrets.
type eraser struct {
	server *Server
	done   atomic.Bool

	// These belong to the goroutine of run.
	record erasure
	isDue  bool
	began  bool
}

// An erasure is the content of erasureFile.
type erasure struct {
	// Through is the last segment that may have plain secrets; zero until the objects are sealed.
	Through uint64 `json:"through,omitempty"`
}

// start begins the erasure. A single node waits for it, unless its journal is large.
func (e *eraser) start(ctx context.Context) error {
	switch text, err := os.ReadFile(e.path()); {
	case err == nil:
		e.isDue = true
		json.Unmarshal(text, &e.record) //nolint:errcheck // the erasure then begins again
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	e.server.runBeforeHubStops(ctx, e.run)
	if e.server.hub.Node().Alone() && (e.hasRecord() || e.server.hub.Catalog().HadPlainSecrets()) {
		e.await(ctx)
	}
	return nil
}

func (e *eraser) path() string { return filepath.Join(e.server.options.Config.DataDir, erasureFile) }

func (e *eraser) hasRecord() bool {
	_, err := os.Stat(e.path())
	return err == nil
}

// await reports whether the node's files have no plain secrets. It waits for an erasure that can end.
func (e *eraser) await(ctx context.Context) bool {
	h := e.server.hub
	if !e.hasRecord() && !h.Catalog().HadPlainSecrets() {
		return true
	}
	if h.Catalog().FeatureLevel() < feature.Fates {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, eraseTimeout)
	defer cancel()
	return await(ctx, e.done.Load) == nil
}

// run ends with ctx or with the erasure. A member may meet plain secrets at any time, in the log of a peer.
func (e *eraser) run(ctx context.Context) {
	var logged string
	for {
		if err := e.step(ctx); err != nil && ctx.Err() == nil && err.Error() != logged {
			logged = err.Error()
			e.server.logger.Warn("cannot yet remove the secrets that an older version has stored as plain text", "error", err)
		}
		if e.done.Load() || !syncs.Sleep(eraseInterval, ctx.Done()) {
			return
		}
	}
}

func (e *eraser) step(ctx context.Context) (err error) {
	h, dir := e.server.hub, e.server.options.Config.DataDir
	if !e.isDue && h.Catalog().HadPlainSecrets() {
		if err := writeRecord(dir, erasureFile, e.record); err != nil {
			return err
		}
		e.isDue = true
	}
	if !e.isDue || h.Catalog().FeatureLevel() < feature.Fates {
		return nil
	}
	if !e.began {
		if isSealed, err := h.Secrets().SealStored(ctx); !isSealed || err != nil {
			return err
		}
		if e.record.Through, err = h.Storage().Erase(e.record.Through); err != nil {
			return err
		}
		e.began = true
		e.server.logger.Info("secrets of links and rules are sealed, and the files with their plain text are being replaced")
		return writeRecord(dir, erasureFile, e.record)
	}
	if !h.Storage().IsErased(e.record.Through) {
		return nil
	}
	if err := os.Remove(e.path()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	e.done.Store(true)
	e.server.logger.Info("no file of the journal has plain secrets any more")
	return nil
}
