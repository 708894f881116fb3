// Package stomp is the front end for STOMP 1.0, 1.1 and 1.2. It reads the destinations and headers of both RabbitMQ and ActiveMQ; where
// those differ, the virtual host decides. Package jms does the work, and docs/protocols/stomp.md describes the result.
package stomp

import (
	"bytes"
	"net"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/jms"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/broker/stomp/frame"
)

// Protocol describes STOMP to the server.
var Protocol = endpoint.Protocol{
	Name: "stomp", Schemes: []string{config.STOMPScheme, config.SecureSTOMPScheme}, Optional: true, Detect: detect,
	Subprotocols:     []string{"v12.stomp", "v11.stomp", "v10.stomp", "stomp"},
	WebSocketSchemes: []string{config.STOMPWebSocketScheme, config.SecureSTOMPWebSocketScheme},
	TextFrameSize:    firstFrame,
	New:              func(o endpoint.Options) endpoint.FrontEnd { return New(o) },
}

var greetings = [...]string{"CONNECT\n", "CONNECT\r", "STOMP\n", "STOMP\r"}

func detect(first []byte) endpoint.Match {
	for _, g := range greetings {
		switch {
		case bytes.HasPrefix(first, []byte(g)):
			return endpoint.Yes
		case bytes.HasPrefix([]byte(g), first):
			return endpoint.NeedMore
		}
	}
	return endpoint.No
}

// firstFrame returns the size of the first of the broker's own frames, of which a heart-beat is one.
func firstFrame(frames []byte) int {
	if frame.SkipHeartbeats(frames[:1]) > 0 {
		return 1
	}
	return min(frame.Size(frames), len(frames))
}

// An Endpoint serves STOMP connections. Its methods are safe for concurrent use.
type Endpoint struct{ *jms.Endpoint }

// New starts an endpoint, which the caller must shut down.
func New(o endpoint.Options) *Endpoint {
	w := endpoint.Wire{Name: "stomp", FrameSize: frame.Size, Heartbeat: []byte(frame.Heartbeat)}
	return &Endpoint{jms.NewEndpoint(o, w, "STOMP", message.AMQP091)}
}

// Serve implements endpoint.FrontEnd.
func (e *Endpoint) Serve(conn net.Conn, listener string, ended func()) {
	c := &connection{endpoint: e}
	c.Init(e.Endpoint, c)
	c.decoder.Lenient = e.Hub.Configuration().ConventionsOf(object.DefaultVirtualHost).ActiveMQ // until the client has named its own
	e.Run(c, conn, listener, ended)
}
