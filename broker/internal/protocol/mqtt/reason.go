package mqtt

import (
	"errors"
	"io"
	"net"
	"os"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// reasonOf returns the reason code of an error of the endpoint, of the hub or of auth.
func reasonOf(err error) packet.ReasonCode {
	var r *refusal
	var e *packet.Error
	var internal *crash.Panic
	switch {
	case errors.As(err, &r):
		return r.reason
	case errors.As(err, &e):
		return e.Code
	case errors.As(err, &internal):
		return packet.ImplementationError
	case errors.Is(err, auth.ErrBanned):
		return packet.Banned
	case errors.Is(err, auth.ErrCredentials):
		return packet.BadUserNameOrPassword
	case errors.Is(err, auth.ErrAnonymous):
		return packet.NotAuthorized
	case errors.Is(err, auth.ErrClientID):
		return packet.ClientIDNotValid
	case errors.Is(err, errKeepAlive):
		return packet.KeepAliveTimeout
	case errors.Is(err, errTakenOver):
		return packet.SessionTakenOver
	case errors.Is(err, endpoint.ErrUnavailable):
		return packet.ServerUnavailable
	case errors.Is(err, endpoint.ErrShutdown):
		return packet.ServerShuttingDown
	case errors.Is(err, endpoint.ErrForced):
		return packet.AdministrativeAction
	case errors.Is(err, errMoved):
		return packet.ServerMoved
	case errors.Is(err, endpoint.ErrExpired):
		return packet.MaximumConnectTime
	case errors.Is(err, endpoint.ErrRevoked):
		return packet.NotAuthorized
	}
	switch errcode.CodeOf(err) {
	case errcode.Refused, errcode.NotFound:
		return packet.NotAuthorized
	case errcode.TooMany, errcode.TooFast:
		return packet.QuotaExceeded
	case errcode.Excess:
		return packet.MessageRateTooHigh
	case errcode.BadTopic:
		return packet.TopicNameInvalid
	case errcode.Invalid:
		return packet.ImplementationError
	}
	return packet.ServerUnavailable
}

// publishReason is reasonOf for PUBACK and PUBREC, which know fewer codes. [MQTT5-3.4.2-1], [MQTT5-3.5.2-1]
func publishReason(err error) packet.ReasonCode {
	switch r := reasonOf(err); {
	case packet.TypePuback.Knows(r):
		return r
	case r == packet.ServerUnavailable && !errors.Is(err, auth.ErrBusy): // a queue is full, or the disk
		return packet.QuotaExceeded
	}
	return packet.Failure
}

// reasonText returns the properties with the reason string, unless the client does not want it. Always is for CONNACK and
// DISCONNECT, which may have one all the same. [MQTT5-3.1.2-29]
func (c *connection) reasonText(err error, always bool) packet.Properties {
	if c.version != packet.V5 || c.noProblemInfo && !always || err == nil {
		return nil
	}
	text := err.Error()
	text = strings.ToValidUTF8(text[:min(len(text), maxReason)], "")
	return packet.Properties(nil).AppendText(packet.ReasonString, text)
}

// maxReason is how long a reason string may be; the texts of the broker are shorter, except for the names in them.
const maxReason = 1024

// disconnect sends a client of version 5 why its connection ends, with its last packet. [MQTT5-3.14.0-1], [MQTT5-3.14.4-1],
// [MQTT5-4.13.1-1]
func (c *connection) disconnect(err error) {
	if c.version != packet.V5 || !c.Live() || errors.Is(err, errEnd) || gone(err) {
		return
	}
	p := packet.Disconnect{} // [MQTT5-3.14.2-2], [MQTT5-3.14.2-3]
	p.Reason, p.Properties = c.closingReason(packet.TypeDisconnect, err)
	c.Out.AppendLast(func(dst []byte) []byte { return c.appendPacket(dst, p.Append) })
	c.Out.CloseWrite()
}

// gone reports whether the peer ended the connection without a word.
func gone(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) || errors.Is(err, os.ErrDeadlineExceeded)
}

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
	if reason == packet.Banned && t == packet.TypeDisconnect { // only CONNACK has that code
		reason = packet.NotAuthorized
	}
	if !t.Knows(reason) { // [MQTT5-3.2.2-8], [MQTT5-3.14.2-1]
		reason = fallbackReasons[t]
	}
	return reason, c.fitting(text, 0) // [MQTT5-3.2.2-19], [MQTT5-3.14.2-3]
}
