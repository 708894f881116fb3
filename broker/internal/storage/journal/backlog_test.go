package journal_test

import (
	"testing"
	"testing/synctest"

	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
)

func TestAppendDoesNotWaitForAHungDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, hang := vfstest.NewFaulty(vfs.NewMemory()), make(chan struct{})
		j := open(t, disk, "log", 4<<20)
		disk.Inject(vfstest.Fault{Op: vfstest.OpSync, Hang: hang})
		records := []journal.Record{{Type: journal.Entry, Data: make([]byte, 1<<20)}}
		for appended := 1; appended <= 70; appended++ {
			j.Append(records, func([]journal.Position, error) {})
			if j.Behind() != (appended >= 64) {
				t.Errorf("behind after %d MiB: %t", appended, j.Behind())
			}
		}
		close(hang)
		synctest.Wait()
		if j.Behind() {
			t.Error("behind after the disk has caught up")
		}
	})
}
