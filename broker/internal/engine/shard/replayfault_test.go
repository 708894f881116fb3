package shard_test

import (
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/internal/testkit/digests"
)

// TestReplayFaultLosesNothing: a version with a bug that panics at a command of the log refuses to start, as often as it is tried,
// and names the command's place in the log. A version without the bug finds every message.
func TestReplayFaultLosesNothing(t *testing.T) {
	fs := vfs.NewMemory()
	b := &bench{T: t, fs: fs}
	b.open()
	b.queue("q", nil)
	for _, body := range []string{"a", "poison", "b"} {
		b.publish("q", body, 0)
	}
	b.close()
	restore := shard.BreakReplay("poison")
	defer restore()
	for range 3 {
		h, err := hub.Open(hub.Options{Config: configuration(), FS: fs, Dir: "data", Incarnation: "test", Logger: digests.Logger(t, fs, nil)})
		if h != nil || err == nil || !strings.Contains(err.Error(), "entry ") || !strings.Contains(err.Error(), "nothing was changed") {
			t.Fatalf("the start gives %v", err)
		}
	}
	restore()
	b.open()
	c := b.getter("q")
	for _, want := range []string{"a", "poison", "b"} {
		if d, _, ok := c.Get(); !ok || string(d.Message.Payload) != want {
			t.Errorf("got %v, want %q", d.Message, want)
		}
	}
}
