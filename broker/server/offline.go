package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/offline"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// Forced is the result of ForceNewCluster.
type Forced struct {
	Cluster string           // the new id
	Logs    []raftgroup.Tail // group 0 is the metadata; the others are shards
}

// ForceNewCluster makes the data directory of a stopped member the only member of a new cluster. Data that only other members have are lost.
func ForceNewCluster(c config.Config) (f Forced, err error) {
	err = maintain(c, "name one with --data", func(o hub.Options) (err error) {
		if f, err = force(o); err != nil {
			return err
		}
		return rewind{To: time.Now()}.write(c.DataDir)
	})
	return f, err
}

// force is ForceNewCluster in a directory that the caller has locked. The member takes the name and the peer address of the
// configuration, as far as it has them; with an address and no name, it takes the host's name.
func force(o hub.Options) (f Forced, err error) {
	voterSlot := membership.VoterSlot{Name: o.Config.Cluster.Name}
	if voterSlot.Address = o.Config.Cluster.Address; voterSlot.Address != "" {
		if voterSlot.Name, err = o.Config.Cluster.NodeName(); err != nil {
			return f, err
		}
	}
	f.Cluster = newID()
	if f.Logs, err = offline.ForceNewCluster(o, f.Cluster, voterSlot); err != nil {
		return f, fmt.Errorf("force a new cluster in data directory %s: %w", o.Config.DataDir, err)
	}
	return f, nil
}

// errForced ends a server whose administrator has asked for ForceNewCluster. Another server continues with its data.
var errForced = errors.New("an administrator forces a new cluster")

func (s *Server) stopAndForce() error {
	if err := s.stop(); err != nil {
		s.logger.Warn("node did not stop in an orderly way", "error", err)
	}
	f, err := ForceNewCluster(s.options.Config)
	if s.forced = err == nil; s.forced {
		s.logger.Warn("node is the only member of a new cluster: data that only other members had are lost", "cluster", f.Cluster, "logs", f.Logs)
	}
	return err
}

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
