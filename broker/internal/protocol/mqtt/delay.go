package mqtt

import (
	"bytes"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// cutDelay is topic.CutDelay for the bytes of a packet.
func cutDelay(name []byte) (wait time.Duration, rest []byte, err error) {
	if len(name) == 0 || name[0] != '$' || !bytes.HasPrefix(name, []byte(topic.DelayPrefix)) {
		return 0, name, nil
	}
	wait, after, err := topic.CutDelay(string(name))
	if err != nil {
		return 0, name, &packet.Error{Code: packet.TopicNameInvalid, Text: err.Error()}
	}
	return wait, name[len(name)-len(after):], nil
}
