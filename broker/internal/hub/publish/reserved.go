package publish

import (
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// sysTopics is the prefix of the topics on which the broker describes itself.
const sysTopics = "$SYS/"

// mayBeReserved reports whether a topic or routing key begins as all reserved ones do.
func mayBeReserved(name string) bool { return strings.HasPrefix(name, "$") }

// CheckReserved refuses a topic to which only the broker publishes, and others with the same routing key.
func CheckReserved(c *config.Config, m topic.Mapping, name string) error {
	if !mayBeReserved(name) {
		return nil
	}
	t := m.Topic(m.Key(name))
	if c.MQTT.DynamicSecurity && (t == topic.SecurityRequests || t == topic.SecurityResponses) {
		return errcode.Errorf(errcode.Refused, "'%s' is reserved for dynamic security, which takes only plain publishes of MQTT", name)
	}
	if !strings.HasPrefix(t, sysTopics) && !strings.HasPrefix(t, events.Prefix) {
		return nil
	}
	return errcode.Errorf(errcode.Refused, "the broker alone publishes to '%s'", name)
}

// A bridge of Mosquitto retains its state at $SYS/broker/connection/CLIENT/state: "1" when it connects, and "0" as its will.
// Without the permission it would reconnect for ever, so every client may do so in its own name, whatever its permissions are.
const (
	bridgeStates     = sysTopics + "broker/connection/"
	bridgeState      = "/state"
	bridgeStateBytes = 1 // of the payload
)

// IsBridgeState reports whether a topic is the one at which a client announces its connection state.
func IsBridgeState(name, clientID string) bool {
	rest, ok := strings.CutPrefix(name, bridgeStates)
	if !ok || clientID == "" {
		return false
	}
	id, ok := strings.CutSuffix(rest, bridgeState)
	return ok && id == clientID
}
