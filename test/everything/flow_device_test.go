package everything

import (
	"encoding/json"
	"strings"
)

func init() { flows["device"] = devices }

// devices publishes as a device of the virtual host's dialect does, to a queue that is bound to its topic.
func devices(f *flow) {
	queue, d := f.queue("queue", nil), f.setup.device
	f.bind("amq.topic", strings.ReplaceAll(d.topic, "/", "."), queue, nil)
	f.enter(loading)
	f.publish(message{key: d.topic}, d.protocol)
	f.keeps(f.waitIn(queue))
	f.enter(recovering)
	f.drain(queue)
	f.countsReceived(queue)
}

// bodyOf returns the body that was sent for a payload. Adafruit IO wraps the values of feeds.
func bodyOf(payload string) string {
	var wrapped struct{ Value string }
	if json.Unmarshal([]byte(payload), &wrapped) != nil {
		return payload
	}
	return wrapped.Value
}
