package server

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/config"
)

func TestSegmentsFitTheRoom(t *testing.T) {
	const mebibyte = 1 << 20
	for name, c := range map[string]struct {
		disk, memory     int64
		member           bool
		segment, message int64
	}{
		"a large volume":             {disk: 10240, segment: 64, message: 16},
		"the operator's least":       {disk: 487, segment: 32, message: 16},
		"the same in a cluster":      {disk: 487, member: true, segment: 64, message: 16},
		"a small volume":             {disk: 256, segment: 32, message: 16},
		"the same for a member":      {disk: 256, member: true, segment: 32, message: 16},
		"too small for all messages": {disk: 100, segment: 16, message: 8},
		"tiny":                       {disk: 13, segment: 2, message: 1},
		"little memory":              {disk: 10240, memory: 115, segment: 32, message: 16},
	} {
		wanted := config.Default()
		if c.member {
			wanted.Cluster.Listen = "127.0.0.1:25672"
		}
		got := room{disk: c.disk * mebibyte, memory: c.memory * mebibyte}.fit(wanted)
		if got.Storage.SegmentBytes != c.segment*mebibyte || got.Limits.MessageBytes != c.message*mebibyte {
			t.Errorf("%s: segments of %d and messages of %d bytes, want %d and %d MiB", name, got.Storage.SegmentBytes, got.Limits.MessageBytes, c.segment, c.message)
		}
	}
}

func TestDirectoryInMemoryHasAShareOfTheLimit(t *testing.T) {
	dir, err := os.MkdirTemp("/dev/shm", "turnstone-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir) //nolint:errcheck // the test is over
	v := newVolume(dir)
	v.memory = func() int64 { return 10 << 20 }
	if err := os.WriteFile(filepath.Join(dir, "file"), make([]byte, 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	if s, err := v.Space(dir); err != nil || s.Size>>16 != 63 || s.Free>>16 != 47 || v.fileMemory() != s.Size {
		t.Errorf("got %+v and %v, want nearly 4 MiB, of which 1 MiB is used", s, err)
	}
}

func TestStatedSizeLimitsTheVolume(t *testing.T) {
	c := config.Default()
	c.DataDir = t.TempDir()
	if err := os.WriteFile(filepath.Join(c.DataDir, "file"), make([]byte, 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("TURNSTONE_VOLUME_BYTES", "32Mi")
	if err := newServer(Options{Config: c, LogTo: io.Discard}).fitRoom(t.Context()); err == nil {
		t.Error("a size that is no number is ignored")
	}
	t.Setenv("TURNSTONE_VOLUME_BYTES", "33554432")
	s := newServer(Options{Config: c, LogTo: io.Discard})
	if err := s.fitRoom(t.Context()); err != nil {
		t.Fatal(err)
	}
	space, err := s.volume.Space(c.DataDir)
	if segment := s.options.Config.Storage.SegmentBytes; err != nil || space.Size != 31<<20 || space.Free > 30<<20 || segment != 4<<20 {
		t.Errorf("got %+v and %v, with segments of %d bytes", space, err, segment)
	}
}
