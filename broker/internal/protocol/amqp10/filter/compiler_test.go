package filter

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
)

func TestSelectorKeepsAMessageThatItCannotExamine(t *testing.T) {
	panics.Expect(t)
	var log bytes.Buffer
	compile := Compiler(mapping.Formats{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if _, err := compile([]byte("malformed")); err == nil {
		t.Error("a malformed selector was compiled")
	}
	const noLocal, origin = 1, 7
	selects, err := compile(frame.AppendMap([]byte{noLocal, origin}, nil))
	if err != nil {
		t.Fatal(err)
	}
	if selected, _ := selects(&queue.Item{Message: &message.Message{Origin: origin}}); selected {
		t.Error("a local message is selected")
	}
	if selected, _ := selects(&queue.Item{}); !selected || !strings.Contains(log.String(), "cannot be examined") { // it panics without a message
		t.Errorf("the message is not selected, or the log lacks the panic: %s", &log)
	}
}
