package soak

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/server"
)

var (
	powerConfig = flag.String("soak.power-config", "", "internal: run a broker with this configuration file on a simulated disk, in place of the test")
	powerSeed   = flag.Uint64("soak.power-seed", 1, "internal: which of the writes without fsync the simulated disk keeps")
)

// TestMain runs the test, or the broker whose machine loses its power.
func TestMain(m *testing.M) {
	flag.Parse()
	if *powerConfig == "" {
		os.Exit(m.Run())
	}
	if err := serveOnCrashDisk(*powerConfig, *powerSeed); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// serveOnCrashDisk runs a broker whose journal is on a disk in memory that knows which writes a power loss may destroy.
// SIGUSR1 is the power loss: the process writes a possible state of the disk to the data directory, and exits. After SIGTERM
// it does the same when the broker has stopped.
func serveOnCrashDisk(file string, seed uint64) error {
	c, err := config.Load(file)
	if err != nil {
		return err
	}
	dir := filepath.Join(c.DataDir, "journal")
	disk := &crashDisk{Crash: vfstest.NewCrash(), seed: seed}
	if err := copyFiles(disk.Crash, vfs.OS, dir); err != nil {
		return err
	}
	real := vfs.OS
	vfs.OS = disk
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	power := make(chan os.Signal, 1)
	signal.Notify(power, syscall.SIGUSR1)
	go func() { // ends with the process
		<-power
		if err := disk.losePower(real, dir); err != nil {
			panic(err)
		}
		os.Exit(0)
	}()
	err = server.Run(ctx, server.Options{
		Config: c, Override: func(c config.Config) config.Config { return c }, LogTo: os.Stderr, Fatal: func() { os.Exit(1) },
	})
	return errors.Join(err, disk.losePower(real, dir))
}

// crashDisk is a disk on which nothing becomes durable after the power loss, so that no client gets a confirm for a lost message.
type crashDisk struct {
	*vfstest.Crash
	seed  uint64
	power sync.RWMutex // held for reading while something becomes durable; locked for good by the power loss
}

func (d *crashDisk) Create(name string) (vfs.File, error) {
	f, err := d.Crash.Create(name)
	if err != nil {
		return nil, err
	}
	return &crashDiskFile{f, d}, nil
}

func (d *crashDisk) Open(name string) (vfs.File, error) {
	f, err := d.Crash.Open(name)
	if err != nil {
		return nil, err
	}
	return &crashDiskFile{f, d}, nil
}

func (d *crashDisk) SyncDir(dir string) error {
	d.power.RLock()
	defer d.power.RUnlock()
	return d.Crash.SyncDir(dir)
}

type crashDiskFile struct {
	vfs.File
	disk *crashDisk
}

func (f *crashDiskFile) Sync() error {
	f.disk.power.RLock()
	defer f.disk.power.RUnlock()
	return f.File.Sync()
}

// losePower replaces the files of a directory of the real file system by the disk's contents after a power loss.
func (d *crashDisk) losePower(real vfs.FS, dir string) error {
	d.power.Lock()
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return copyFiles(real, d.PowerLoss(d.seed), dir)
}

// copyFiles copies the files of a directory from one file system to another and makes them durable there.
func copyFiles(to, from vfs.FS, dir string) error {
	names, err := from.List(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, name := range names {
		if name == "scratch" { // a folder whose files no start reads
			continue
		}
		if err := copyFile(to, from, filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return to.SyncDir(dir)
}

func copyFile(to, from vfs.FS, name string) error {
	source, err := from.Open(name)
	if err != nil {
		return err
	}
	defer source.Close()
	size, err := source.Size()
	if err != nil {
		return err
	}
	content := make([]byte, size)
	if _, err := source.ReadAt(content, 0); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	target, err := to.Create(name)
	if err != nil {
		return err
	}
	if _, err := target.WriteAt(content, 0); err != nil {
		return errors.Join(err, target.Close())
	}
	return errors.Join(target.Sync(), target.Close())
}
