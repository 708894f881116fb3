// Package mqtt is the MQTT endpoint: it turns connections of MQTT clients into calls of package hub, and the hub's
// deliveries into packets.
//
// It serves versions 3.1, 3.1.1 and 5.0 with QoS 0, 1 and 2. Version 5 refuses a single request with a reason where it can;
// older versions end the connection over a topic that the user may not publish to, or a message that cannot be stored. A
// filter that the user may not subscribe to is refused in SUBACK.
//
// # A connection
//
// The reader of an endpoint.Conn handles every packet that one read brought and then flushes once: messages to the
// hub as one batch, acknowledged deliveries as ranges, answers as one append to the outbox. Acknowledgements of publishes
// come back from the hub in order, as batches, and deliveries come as batches to Deliver; both are encoded straight into
// the outbox. An idle connection has no buffer and no timer, and over plain TCP no goroutine either.
//
// # Ownership and locks
//
// The fields of a connection that its reader owns need no lock. The hub's callbacks (Deliver, Displaced, the publisher's
// Confirmed) take only the locks of pendingAcks, of outgoing and of the outbox, none of which is held while the hub
// is called.
package mqtt

import (
	"errors"
	"fmt"
	"net"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// Protocol describes MQTT to the server. The longer name in ALPN is what AWS IoT wants on port 443. The subprotocols are for
// versions 3.1.1 and 5, and for version 3.1.
var Protocol = endpoint.Protocol{
	Name: "mqtt", Schemes: []string{"mqtt", "mqtts", "iot", "iots"},
	ALPN: []string{"mqtt", "x-amzn-mqtt-ca"}, Subprotocols: []string{"mqtt", "mqttv3.1"},
	Detect: endpoint.FirstByte(byte(packet.TypeConnect) << 4),
	New:    func(o endpoint.Options) endpoint.FrontEnd { return New(o) },
}

// An Endpoint serves MQTT connections. Its methods are safe for concurrent use. When it is shut down, wills are published, as for
// every end without DISCONNECT.
type Endpoint struct {
	*endpoint.Endpoint
	stats      Stats
	wills      pendingWills
	moved      bool // mqtt.serverMoved; owned by the tick
	heavyPages pageTurns
}

// Stats are totals since the start.
type Stats struct {
	Connects  atomic.Uint64 // accepted CONNECT packets
	Refused   atomic.Uint64 // CONNECT packets answered with an error
	Malformed atomic.Uint64 // connections ended because of a packet that breaks the protocol or a limit
	TimedOut  atomic.Uint64 // connections ended by keep alive
	TakenOver atomic.Uint64 // connections ended because their client connected again
	Dropped   atomic.Uint64 // messages of QoS 0 for connections without room
	Denied    atomic.Uint64 // messages that were refused with a reason, or dropped
	TooLarge  atomic.Uint64 // deliveries that were larger than their client takes

	PacketsIn, PacketsOut     atomic.Uint64 // control packets
	BytesIn, BytesOut         atomic.Uint64 // of the connections, TLS and WebSocket apart
	PublishesIn, PublishesOut atomic.Uint64 // PUBLISH packets
}

// New starts an endpoint, which the caller must shut down.
func New(o endpoint.Options) *Endpoint {
	e := &Endpoint{wills: pendingWills{byClient: make(map[clientKey]map[*connection]chan struct{})}}
	e.Endpoint = endpoint.New(o, endpoint.Wire{
		Name: "mqtt", FrameSize: packetSize, Pong: new(packet.Pingresp).Append(nil, packet.V311), ErrSilent: errKeepAlive,
		OnTick:  func() { e.moved = e.Hub.Configuration().MQTT.ServerMoved },
		OnWrite: func(n int) { e.stats.BytesOut.Add(uint64(n)) },
	})
	e.Start()
	return e
}

// Stats returns the endpoint's totals.
func (e *Endpoint) Stats() *Stats { return &e.stats }

var (
	errTakenOver = errors.New("client connected again")
	errClaimLost = fmt.Errorf("%w: %w", endpoint.ErrUnavailable, hub.ErrClaimLost)
	errKeepAlive = errors.New("client was silent for longer than its keep alive")
)

// Serve implements endpoint.FrontEnd.
func (e *Endpoint) Serve(conn net.Conn, listener string, ended func()) {
	e.Run(newConnection(e), conn, listener, ended)
}

// Counters implements endpoint.FrontEnd.
func (e *Endpoint) Counters() []endpoint.Counter {
	return []endpoint.Counter{
		{Name: "turnstone_mqtt_connects_total", Help: "CONNECT packets that were accepted.", Value: &e.stats.Connects},
		{Name: "turnstone_mqtt_connects_refused_total", Help: "CONNECT packets that were answered with an error.", Value: &e.stats.Refused},
		{Name: "turnstone_mqtt_malformed_total", Help: "Connections ended because of a packet that breaks the protocol or a limit.", Value: &e.stats.Malformed},
		{Name: "turnstone_mqtt_keep_alive_timeouts_total", Help: "Connections ended by keep alive.", Value: &e.stats.TimedOut},
		{Name: "turnstone_mqtt_taken_over_total", Help: "Connections ended because their client connected again.", Value: &e.stats.TakenOver},
		{Name: "turnstone_mqtt_dropped_total", Help: "QoS 0 messages dropped because a connection had a full outbox or no CONNACK yet.", Value: &e.stats.Dropped},
		{Name: "turnstone_mqtt_packets_received_total", Help: "MQTT control packets that were received.", Value: &e.stats.PacketsIn},
		{Name: "turnstone_mqtt_packets_sent_total", Help: "MQTT control packets that were sent, excluding acknowledgements.", Value: &e.stats.PacketsOut},
		{Name: "turnstone_mqtt_bytes_received_total", Help: "Bytes of MQTT control packets that were received.", Value: &e.stats.BytesIn},
		{Name: "turnstone_mqtt_bytes_sent_total", Help: "Bytes of MQTT control packets that were sent.", Value: &e.stats.BytesOut},
		{Name: "turnstone_mqtt_denied_total", Help: "Messages of MQTT clients that were refused with a reason, or dropped because they are not allowed.", Value: &e.stats.Denied},
		{Name: "turnstone_mqtt_too_large_total", Help: "Deliveries that exceeded the maximum packet size of their client.", Value: &e.stats.TooLarge},
	}
}
