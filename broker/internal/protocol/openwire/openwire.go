// Package openwire is the front end for OpenWire, the protocol of ActiveMQ's own clients. Package jms does the work, and
// docs/protocols/openwire.md describes the result.
//
// The client does much by itself that other protocols leave to the broker. It redelivers after a rollback from its own buffer, and
// with a failover: URL it connects again, repeats its consumers, producers and open transactions, and then its unanswered requests. So a
// node that cannot serve such a client closes the connection instead of answering with an exception.
package openwire

import (
	"bytes"
	"net"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/jms"
	"github.com/turnstone-mq/turnstone/broker/openwire/command"
)

// Protocol describes OpenWire to the server.
var Protocol = endpoint.Protocol{
	Name: "openwire", Schemes: []string{config.OpenWireScheme, config.SecureOpenWireScheme}, Optional: true, Detect: detect,
	New: func(o endpoint.Options) endpoint.FrontEnd { return New(o) },
}

// detect recognizes a WireFormatInfo of less than 64 KiB.
func detect(first []byte) endpoint.Match {
	const sizeEnd = 4
	rest := append([]byte{byte(command.TypeWireFormatInfo)}, command.Magic...)
	switch {
	case !bytes.HasPrefix([]byte{0, 0}, first[:min(len(first), 2)]), len(first) > sizeEnd && !bytes.HasPrefix(rest, first[sizeEnd:min(len(first), endpoint.DetectBytes)]):
		return endpoint.No
	case len(first) < endpoint.DetectBytes:
		return endpoint.NeedMore
	}
	return endpoint.Yes
}

// An Endpoint serves OpenWire connections. Its methods are safe for concurrent use.
type Endpoint struct {
	*jms.Endpoint
	directory directory
}

// New starts an endpoint, which the caller must shut down.
func New(o endpoint.Options) *Endpoint {
	e := new(Endpoint)
	w := endpoint.Wire{Name: "openwire", FrameSize: command.Size, Heartbeat: command.AppendKeepAlive(nil), OnTick: e.directory.forget}
	e.Endpoint = jms.NewEndpoint(o, w, "OpenWire", message.AMQP10)
	return e
}

// Serve implements endpoint.FrontEnd.
func (e *Endpoint) Serve(conn net.Conn, listener string, ended func()) {
	c := &connection{endpoint: e}
	c.Init(e.Endpoint, c)
	c.ScatterNumbers()
	c.OwnFlowControl = true
	e.Run(c, conn, listener, ended)
}
