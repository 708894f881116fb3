package hub_test

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// copied writes an image to a disk of its own.
func copied(t *testing.T, s *raftgroup.Image) *vfs.Memory {
	t.Helper()
	disk := vfs.NewMemory()
	if err := s.Each(func(name string, _ int64, content io.Reader) error {
		f, err := disk.Create(filepath.Join("data", name))
		if err != nil {
			return err
		}
		_, err = io.Copy(io.NewOffsetWriter(f, 0), content)
		return errors.Join(err, f.Close())
	}); err != nil {
		t.Fatal(err)
	}
	return disk
}

// TestImageOutlivesReplacedFiles: checkpoints are replaced and messages leave before an image is read, and it has them nevertheless.
func TestImageOutlivesReplacedFiles(t *testing.T) {
	const queues, messages = 8, 100
	disk := vfs.NewMemory()
	b := open(t, disk, small())
	p := b.publisher(message.AMQP091)
	fill := func() {
		for i := range queues * messages {
			p.send("", fmt.Sprint("q", i%queues), durable(strings.Repeat("x", 4000)))
		}
		p.settle()
	}
	var all []*hub.Queue
	for i := range queues {
		all = append(all, b.queue(fmt.Sprint("q", i), object.QueueSpec{Durable: true}))
	}
	fill()
	b.hub.Storage().Checkpoint()
	p.send("", "q0", durable("behind the checkpoint"))
	p.settle()
	s, err := b.hub.Storage().Image()
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for i := range 3 {
		b.queue(fmt.Sprint("later", i), object.QueueSpec{Durable: true})
		for _, q := range all {
			if _, err := q.Purge(); err != nil {
				t.Fatal(err)
			}
		}
		fill()
		b.hub.Storage().Checkpoint()
	}
	copy := copied(t, s)
	names, err := copy.List("data")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if _, err := disk.Open(filepath.Join("data", name)); strings.HasSuffix(name, ".ckpt") && err == nil {
			t.Errorf("the replaced checkpoint %s is there after the image was read", name)
		}
	}
	restored := open(t, copy, small())
	for i := range queues {
		want := messages
		if i == 0 {
			want++
		}
		if n := restored.ready(fmt.Sprint("q", i)); n != want {
			t.Errorf("queue %d of the image has %d messages, wanted %d", i, n, want)
		}
	}
	if err := restored.hub.Audit(); err != nil {
		t.Error(err)
	}
}
