package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/offline"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// AddShards raises the number of shards in the data directory of a stopped broker, and returns the number before.
func AddShards(ctx context.Context, c config.Config, shards int) (before int, err error) {
	err = maintain(c, "name one with --data, or set storage.shards for a new one", func(o hub.Options) error {
		if before, err = offline.AddShards(ctx, o, shards); err != nil {
			return fmt.Errorf("add shards to data directory %s: %w", c.DataDir, err)
		}
		return nil
	})
	return before, err
}

// maintain locks the data directory of a stopped broker, and calls a function with the options for its journal. Remedy is for a
// directory without one.
func maintain(c config.Config, remedy string, fn func(hub.Options) error) (err error) {
	journal := filepath.Join(c.DataDir, journalFolder)
	switch info, err := os.Stat(journal); {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s is not a data directory: %s", c.DataDir, remedy)
	case err == nil && os.Geteuid() == 0 && info.Sys().(*syscall.Stat_t).Uid != 0:
		return fmt.Errorf("%s belongs to user %d, who could not open files that root creates: run the command as that user",
			c.DataDir, info.Sys().(*syscall.Stat_t).Uid)
	}
	release, err := lock(c.DataDir)
	if err != nil {
		return owned(err)
	}
	defer func() { err = errors.Join(err, release()) }()
	if _, err := ownIdentity(c.DataDir, false); err != nil {
		return err
	}
	return fn(offlineOptions(c))
}

// offlineOptions returns the options for the journal of a stopped broker.
func offlineOptions(c config.Config) hub.Options {
	return hub.Options{Config: c, FS: vfs.NewBounded(vfs.OS, shareFiles().journal), Dir: filepath.Join(c.DataDir, journalFolder)}
}
