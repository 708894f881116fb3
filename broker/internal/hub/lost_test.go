package hub_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/internal/testkit/digests"
)

// TestLostRetainedMessagesStopTheStart: messages that a checkpoint refers to, and that nothing has replaced, are not skipped
// when their segment is missing.
func TestLostRetainedMessagesStopTheStart(t *testing.T) {
	for lost := range 2 { // the oldest segment, and one between others
		fs, c := vfs.NewMemory(), small()
		c.Storage.SegmentBytes = 64 << 10
		b := open(t, fs, c)
		b.publisher(message.MQTT).retains(300, 10, func(int) string { return strings.Repeat("x", 1000) })
		b.hub.Storage().Checkpoint()
		b.close()
		segments, err := fs.List("data")
		segments = slices.DeleteFunc(segments, func(name string) bool { return !strings.HasSuffix(name, ".seg") })
		if err != nil || len(segments) < 4 {
			t.Fatalf("segments %v: %v", segments, err)
		}
		if err := fs.Remove("data/" + segments[lost]); err != nil {
			t.Fatal(err)
		}
		h, err := hub.Open(hub.Options{Config: c, FS: fs, Dir: "data", Incarnation: "test", Logger: digests.Logger(t, fs, nil)})
		if err == nil {
			t.Fatalf("started without %s (close: %v)", segments[lost], h.Close(t.Context()))
		}
		t.Log(err)
	}
}
