package hub_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// unpack returns a file system with the journal of a data directory that an older version wrote.
func unpack(t *testing.T, name string) vfs.FS {
	t.Helper()
	return extract(t, readReleased(t, name, ".tar.gz"))
}

// extract returns a file system with the journal in an archive.
func extract(t *testing.T, archive []byte) vfs.FS {
	t.Helper()
	z, err := gzip.NewReader(bytes.NewReader(archive))
	if err != nil {
		t.Fatal(err)
	}
	fs := vfs.NewMemory()
	if err := fs.MkdirAll("data"); err != nil {
		t.Fatal(err)
	}
	for files := tar.NewReader(z); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return fs
		}
		if err == nil && filepath.Base(filepath.Dir(h.Name)) == "journal" && h.Typeflag == tar.TypeReg {
			err = write(fs, filepath.Join("data", filepath.Base(h.Name)), files)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// write makes a durable file.
func write(fs vfs.FS, name string, content io.Reader) error {
	b, err := io.ReadAll(content)
	if err != nil {
		return err
	}
	f, err := fs.Create(name)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(b, 0)
	return errors.Join(err, f.Sync(), f.Close(), fs.SyncDir(filepath.Dir(name)))
}

// bodies takes all messages of a queue and gives them back.
func (b *bench) bodies(name string) (all []string) {
	b.Helper()
	c := b.consume(name, newSink(), hub.ConsumerOptions{Passive: true})
	defer c.CloseWith(queue.Release)
	for {
		d, _, ok := c.Get()
		if !ok {
			return all
		}
		all = append(all, string(d.Message.Payload))
	}
}

// TestMoreShardsThanBefore opens a directory that was made with 4 shards and opened with 16 by a version that did not refuse
// that: the messages stored before and after the change are present, in order, whatever storage.shards says.
func TestMoreShardsThanBefore(t *testing.T) {
	fs := unpack(t, "more-shards")
	for _, shards := range []int{4, 16, 1, 32} {
		c := small()
		c.Storage.Shards = shards
		b := open(t, fs, c)
		for i := range 6 {
			var want []string
			for _, when := range []string{"first", "second"} {
				for k := range 5 {
					want = append(want, fmt.Sprint(when, " ", k))
				}
			}
			if got := b.bodies(fmt.Sprint("q", i)); !slices.Equal(got, want) {
				t.Errorf("storage.shards %d: queue q%d has %q", shards, i, got)
			}
		}
		s, present := b.session("s", false, newSink())
		if !present || len(s.Subscriptions()) != 1 {
			t.Errorf("storage.shards %d: the session is lost", shards)
		}
		want := []string{"second 0", "second 1", "second 2", "first 3", "first 4", "first 5", "first 6", "first 7"}
		if got := finds(s, "t/#"); !slices.Equal(got, want) {
			t.Errorf("storage.shards %d: %q are retained", shards, got)
		}
		b.queue(fmt.Sprint("new", shards), object.QueueSpec{Durable: true})
		if err := errors.Join(b.hub.Audit(), b.hub.Close(t.Context())); err != nil {
			t.Error(err)
		}
	}
}
