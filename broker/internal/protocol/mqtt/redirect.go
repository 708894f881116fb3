package mqtt

import (
	"errors"

	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// With mqtt.serverMoved the broker refuses all clients; mqtt.serverReference names the server for them. MQTT 5 §4.11

var errMoved = errors.New("broker has moved")

// fallbackReasons is the reason code of a packet that does not know the right one.
var fallbackReasons = map[packet.Type]packet.ReasonCode{packet.TypeConnack: packet.ServerUnavailable, packet.TypeDisconnect: packet.ServerBusy}

// closingReason returns the reason code and the properties of CONNACK or DISCONNECT for an error: a code that the packet knows,
// and the server to use instead. A client whose maximum packet size leaves no room for the reference gets the code for a
// stopping broker.
func (c *connection) closingReason(t packet.Type, err error) (packet.ReasonCode, packet.Properties) {
	reason, text := reasonOf(err), c.reasonText(err, true)
	server := c.endpoint.Hub.Config().MQTT.ServerReference
	temporary := reason == packet.ServerShuttingDown || t == packet.TypeDisconnect && errors.Is(err, endpoint.ErrUnavailable)
	if c.version == packet.V5 && server != "" && (temporary || reason == packet.ServerMoved) {
		reference := packet.Properties(nil).AppendText(packet.ServerReference, server)
		fits := c.fitting(reference, 0) != nil
		if fits && temporary {
			reason = packet.UseAnotherServer
		}
		if both := c.fitting(append(text, reference...), 0); both != nil {
			return reason, both
		}
		if fits {
			return reason, reference
		}
	}
	if !t.Knows(reason) { // [MQTT5-3.2.2-8], [MQTT5-3.14.2-1]
		reason = fallbackReasons[t]
	}
	return reason, c.fitting(text, 0) // [MQTT5-3.2.2-19], [MQTT5-3.14.2-3]
}
