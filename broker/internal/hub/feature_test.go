package hub_test

import (
	"fmt"
	"io"
	"maps"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
)

// expectRaised checks that every shard has another digest than before.
func expectRaised(t *testing.T, before, after map[string]string) {
	t.Helper()
	for shard := range small().Storage.Shards {
		if name := fmt.Sprint("shard ", shard); before[name] == after[name] {
			t.Errorf("shard %d did not follow the feature level", shard)
		}
	}
}

// closeAndAppend stops a broker and adds an entry to the log of its metadata.
func (b *bench) closeAndAppend(fs vfs.FS, entry ...byte) {
	b.Helper()
	last := b.hub.Storage().RaftProgress()[0]
	b.close()
	j, err := journal.Open(journal.Options{FS: fs, Dir: "data", SegmentBytes: small().Storage.SegmentBytes})
	if err != nil {
		b.Fatal(err)
	}
	done := make(chan error, 1)
	j.Append([]journal.Record{{Type: journal.Entry, Term: last.Term, Index: last.Applied + 1, Data: entry}}, func(_ []journal.Position, err error) { done <- err })
	if err := <-done; err != nil {
		b.Fatal(err)
	}
	if err := j.Close(); err != nil {
		b.Fatal(err)
	}
}

// openAsPrevious writes an empty directory as the previous release does when it has a peer listener.
func openAsPrevious(t *testing.T, fs vfs.FS) *bench {
	defer func() { feature.Readable = feature.Supported }()
	feature.Readable = feature.Oldest
	return open(t, fs, small())
}

func TestFeatureLevelOnlyRises(t *testing.T) {
	for _, checkpoint := range []bool{false, true} {
		t.Run(fmt.Sprint("checkpoint ", checkpoint), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fs := vfs.NewMemory()
				openAsPrevious(t, fs).close()
				before := recoveredDigests(t, fs)
				b := open(t, fs, small())
				if err := b.hub.Catalog().RaiseFeatureLevel(t.Context(), feature.Supported+1); errcode.CodeOf(err) != errcode.Precondition {
					t.Errorf("a level that is not supported: %v", err)
				}
				check(t, b.hub.Catalog().RaiseFeatureLevel(t.Context(), feature.Oldest))
				if level := b.hub.Catalog().FeatureLevel(); level != feature.Supported {
					t.Errorf("a standalone node has level %d", level)
				}
				if checkpoint {
					b.hub.Storage().Checkpoint()
				}
				b.close()
				expectRaised(t, before, recoveredDigests(t, fs))
			})
		})
	}
}

func TestShardsFollowTheFeatureLevelAfterACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMemory()
		openAsPrevious(t, fs).closeAndAppend(fs, 3, byte(feature.Supported))
		before := recoveredDigests(t, fs)
		expectRaised(t, before, recoveredDigests(t, fs))
	})
}

func TestNewerFeatureLevelIsRefused(t *testing.T) {
	panics.Watch(t)
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMemory()
		open(t, fs, small()).closeAndAppend(fs, 3, byte(feature.Supported+1))
		before := fileContents(t, fs)
		_, err := hub.Open(hub.Options{Config: small(), FS: fs, Dir: "data"})
		if err == nil || !strings.Contains(err.Error(), "written by a newer version") {
			t.Errorf("the start gives %v", err)
		}
		if !maps.Equal(before, fileContents(t, fs)) {
			t.Error("the start has changed the directory")
		}
	})
}

// fileContents returns the segments and checkpoints of the data directory by name.
func fileContents(t *testing.T, fs vfs.FS) map[string]string {
	t.Helper()
	names, err := fs.List("data")
	if err != nil {
		t.Fatal(err)
	}
	all := make(map[string]string)
	for _, name := range names {
		if strings.HasSuffix(name, ".spare") {
			continue
		}
		f, err := fs.Open("data/" + name)
		if err != nil {
			t.Fatal(err)
		}
		size, _ := f.Size()
		content, err := io.ReadAll(io.NewSectionReader(f, 0, size))
		if err != nil {
			t.Fatal(err)
		}
		all[name] = string(content)
	}
	return all
}
