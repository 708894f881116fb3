package shard_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/digests"
)

func TestHungDiskEndsTheProcess(t *testing.T) {
	t.Run("while it serves", func(t *testing.T) { hangDisk(t, func(*hub.Hub) {}) })
	t.Run("while it stops", func(t *testing.T) {
		hangDisk(t, func(h *hub.Hub) {
			if err := h.Close(context.Background()); err != nil {
				t.Error(err)
			}
		})
	})
}

// hangDisk calls meanwhile during an fsync that does not return, and expects the end of the process.
func hangDisk(t *testing.T, meanwhile func(*hub.Hub)) {
	synctest.Test(t, func(t *testing.T) {
		disk, fatal := vfstest.NewFaulty(vfs.NewMemory()), make(chan error, 1)
		c := config.Default()
		c.Storage.SegmentBytes, c.Limits.MessageBytes = 1<<20, 256<<10
		h, err := hub.Open(hub.Options{Config: c, FS: disk, Dir: "data", Logger: digests.Logger(t, disk, nil), Fatal: func(err error) { fatal <- err }})
		if err != nil {
			t.Fatal(err)
		}
		v, access := hubtest.Guest(t, h)
		hang, began := make(chan struct{}), time.Now()
		disk.Inject(vfstest.Fault{Op: vfstest.OpSync, Times: 1, Hang: hang})
		declared := make(chan error, 1)
		go func() { // ends when the disk goes on
			_, err := v.Queues.Declare(context.Background(), access, hub.QueueDeclaration{Name: "q", Spec: object.QueueSpec{Durable: true}})
			declared <- err
		}()
		synctest.Wait()
		var acting sync.WaitGroup
		acting.Go(func() { meanwhile(h) })
		select {
		case err = <-fatal:
		case <-time.After(2 * shard.HungSync):
			err = errors.New("the process goes on")
		}
		if after := time.Since(began); after < shard.HungSync || after > shard.HungSync+5*time.Second || !strings.Contains(err.Error(), "fsync") {
			t.Errorf("after %v: %v", after, err)
		}
		close(hang)
		acting.Wait()
		if err := <-declared; err != nil && !errors.Is(err, errcode.ErrClosed) {
			t.Error(err)
		}
		if err := h.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
}
