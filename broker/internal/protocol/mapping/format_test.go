package mapping_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/internal/testkit/panics"
)

// Every encoding has a Format that takes a message without properties, and a panic leaves a dead letter as it is.
func TestFormats(t *testing.T) {
	panics.Expect(t)
	var log bytes.Buffer
	f := mapping.Formats{Logger: slog.New(slog.NewTextHandler(&log, nil))}
	for _, encoding := range message.Encodings {
		m := &message.Message{Encoding: encoding}
		if encoding == message.AMQP091 {
			m.Properties = []byte{0, 0} // the flags
		}
		f.Attributes(m)
		dead := f.DeadLetter(m, hub.Death{Queue: "q", Reason: "expired"}).Message
		if group, _ := f.Group(m); group != nil || string(f.Header(dead, "x-last-death-queue")) != "q" || log.Len() > 0 {
			t.Errorf("encoding %d: group %q, dead letter %q, log %s", encoding, group, dead.Properties, &log)
		}
	}
	unknown := &message.Message{Encoding: 99}
	if f.DeadLetter(unknown, hub.Death{}).Message != unknown || !strings.Contains(log.String(), "cannot be examined") {
		t.Errorf("the message is lost, or the log lacks the panic: %s", &log)
	}
}
