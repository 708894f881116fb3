package awsiot

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"net/netip"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// disconnectReasons has the reasons other than SERVER_ERROR.
var disconnectReasons = map[events.Reason]string{
	events.ByClient: "CLIENT_INITIATED_DISCONNECT", events.ConnectionLost: "CONNECTION_LOST", events.TakenOver: "DUPLICATE_CLIENTID",
	events.KeepAlive: "MQTT_KEEP_ALIVE_TIMEOUT", events.ProtocolError: "CLIENT_ERROR", events.Revoked: "AUTH_ERROR", events.OverRate: "THROTTLED",
	events.Forced: "SERVER_INITIATED_DISCONNECT", events.Stopping: "SERVER_INITIATED_DISCONNECT",
}

type lifecycleEvent struct {
	ClientID        string   `json:"clientId"`
	Timestamp       int64    `json:"timestamp"`
	Type            string   `json:"eventType"`
	Session         string   `json:"sessionIdentifier"`
	Principal       string   `json:"principalIdentifier"`
	Version         int64    `json:"versionNumber,omitempty"`
	Address         string   `json:"ipAddress,omitempty"`
	ClientInitiated *bool    `json:"clientInitiatedDisconnect,omitempty"`
	Reason          string   `json:"disconnectReason,omitempty"`
	Topics          []string `json:"topics,omitempty"`
}

// Event implements dialect.Presence.
func (*Dialect) Event(e *events.Event) (topic string, payload []byte) {
	const maxClientID = 1024 // so that the topic is one that MQTT can carry
	if !strings.HasPrefix(e.Protocol, "MQTT") || strings.ContainsAny(e.ClientID, "+#") || len(e.ClientID) > maxClientID {
		return "", nil
	}
	began := cmp.Or(e.Began, e.Version)
	out := lifecycleEvent{
		ClientID: e.ClientID, Timestamp: e.Time.UnixMilli(), Type: string(e.Kind), Session: sessionIdentifier(e.ClientID, began), Principal: cmp.Or(e.Credential, e.User),
	}
	family := "presence"
	switch e.Kind {
	case object.EventConnected:
		if address, err := netip.ParseAddrPort(e.Address); err == nil {
			out.Address = address.Addr().Unmap().String()
		}
		out.Version = began
	case object.EventDisconnected:
		out.Version, out.ClientInitiated = began, new(e.Reason == events.ByClient)
		out.Reason = cmp.Or(disconnectReasons[e.Reason], "SERVER_ERROR")
	default:
		if family, out.Topics = "subscriptions", e.Together; out.Topics == nil {
			return "", nil
		}
	}
	return reservedPrefix + "events/" + family + "/" + out.Type + "/" + e.ClientID, deviceapi.Marshal(out)
}

// sessionIdentifier returns a text in the form of a UUID that is the same in all events of a connection.
func sessionIdentifier(clientID string, began int64) string {
	h := fnv.New128a()
	h.Write(fmt.Appendf(nil, "%d %s", began, clientID))
	b := h.Sum(nil)
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}
