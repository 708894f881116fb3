package node

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
)

// unconnected is a Transport without peers.
type unconnected struct{}

func (unconnected) Listen(func(replication.Message), func(string)) (stop func()) { return func() {} }
func (unconnected) Send(string, replication.Message)                             {}

// TestNewNodeHasNoJournalBeforeItIsInvited: the invitation would set that aside, and ask the operator to delete it.
func TestNewNodeHasNoJournalBeforeItIsInvited(t *testing.T) {
	cancel := make(chan struct{})
	close(cancel)
	o := journal.Options{FS: vfs.NewMemory(), Dir: "log", SegmentBytes: 1 << 16, Logger: slog.New(slog.DiscardHandler)}
	if _, _, err := openJournal(o, "cluster", &Peers{Transport: unconnected{}, Join: true, Cancel: cancel}); !errors.Is(err, errcode.ErrClosed) {
		t.Fatal(err)
	}
	if exists, err := journal.Exists(o.FS, o.Dir); exists || err != nil {
		t.Errorf("a journal exists: %v, %v", exists, err)
	}
}
