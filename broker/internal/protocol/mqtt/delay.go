package mqtt

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// delayedTopics is the prefix of the topics of delayed messages: $delayed/SECONDS/TOPIC.
const delayedTopics = "$delayed/"

// maxDelay is in seconds: the most that 32 bits of milliseconds hold.
const maxDelay = 4294967

// cutDelay returns the delay of a message to a topic, and the topic that it then goes to.
func cutDelay(name []byte) (wait time.Duration, topic []byte, err error) {
	if len(name) == 0 || name[0] != '$' || !bytes.HasPrefix(name, []byte(delayedTopics)) {
		return 0, name, nil
	}
	digits, topic, _ := bytes.Cut(name[len(delayedTopics):], []byte("/"))
	seconds, err := strconv.ParseUint(string(digits), 10, 32)
	switch {
	case err != nil || seconds > maxDelay:
		err = fmt.Errorf("a delay is %s, SECONDS, / and a topic, where SECONDS are from 0 to %d", delayedTopics, maxDelay)
	case len(topic) == 0:
		err = fmt.Errorf("there is no topic after %s%s/", delayedTopics, digits)
	case bytes.HasPrefix(topic, []byte(delayedTopics)):
		err = errors.New("a delay cannot be delayed")
	default:
		return time.Duration(seconds) * time.Second, topic, nil
	}
	return 0, name, &packet.Error{Code: packet.TopicNameInvalid, Text: err.Error()}
}
