package publish

import (
	"errors"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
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

func (h *Host) dialect() dialect.Dialect {
	if h.Dialect == nil {
		return nil
	}
	return h.Dialect()
}

// CheckDialect refuses a topic to which a dialect, which may be nil, gives a meaning, and others with the same routing key. A service comes
// with an error too, so only a caller that knows Route.IsService can use it.
func CheckDialect(d dialect.Dialect, m topic.Mapping, name string) (dialect.Service, error) {
	if d == nil {
		return nil, nil
	}
	service, err := d.Resolve(name)
	if service != nil {
		return service, &serviceError{errcode.Errorf(errcode.Refused, "'%s' takes requests, which must be plain publishes of MQTT", name)}
	}
	if same := m.Topic(m.Key(name)); err == nil && same != name {
		if service, reserved := d.Resolve(same); service != nil || reserved != nil {
			return nil, errcode.Errorf(errcode.Refused, "'%s' has the routing key of the reserved topic '%s'", name, same)
		}
	}
	return nil, err
}

// A serviceError refuses an ordinary message to the topic of a service.
type serviceError struct{ error }

func (e *serviceError) Unwrap() error { return e.error }

// IsService reports whether the error that came with a route means only that its messages are for Route.Service.
func (r *Route) IsService(err error) bool {
	return r.Service != nil && errors.As(err, new(*serviceError))
}

// A bridge of Mosquitto retains its state at $SYS/broker/connection/CLIENT/state: "1" when it connects, and "0" as its will.
// Without the permission it would reconnect for ever, so every client may do so in its own name, whatever its permissions are.
const (
	bridgeStates     = sysTopics + "broker/connection/"
	bridgeState      = "/state"
	bridgeStateBytes = 1 // of the payload
)

// IsBridgeState reports whether a topic is the one at which a client announces its connection state. A device is no bridge.
func IsBridgeState(name string, client *auth.Access) bool {
	rest, ok := strings.CutPrefix(name, bridgeStates)
	if !ok || client.ClientID() == "" || client.IsDevice() {
		return false
	}
	id, ok := strings.CutSuffix(rest, bridgeState)
	return ok && id == client.ClientID()
}
