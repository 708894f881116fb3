package rabbitapi

import (
	"maps"
	"net"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
)

type connection struct {
	Name            string  `json:"name"`
	GivenName       string  `json:"user_provided_name,omitzero"`
	Node            string  `json:"node"`
	VirtualHost     string  `json:"vhost"`
	User            string  `json:"user"`
	Actor           string  `json:"user_who_performed_action"`
	Protocol        string  `json:"protocol"`
	Type            string  `json:"type"`
	State           string  `json:"state"`
	Host            string  `json:"host"`
	Port            int     `json:"port"`
	PeerHost        string  `json:"peer_host"`
	PeerPort        int     `json:"peer_port"`
	TLS             bool    `json:"ssl"`
	TLSVersion      any     `json:"ssl_protocol"`
	TLSCipher       any     `json:"ssl_cipher"`
	Mechanism       string  `json:"auth_mechanism,omitzero"`
	ConnectedAt     int64   `json:"connected_at"` // milliseconds since 1970
	Heartbeat       int     `json:"timeout"`      // seconds
	FrameMax        int     `json:"frame_max"`
	ChannelMax      int     `json:"channel_max"`
	Channels        int     `json:"channels"`
	Properties      fields  `json:"client_properties"`
	Received        uint64  `json:"recv_oct"`
	ReceivedDetails details `json:"recv_oct_details"`
	Sent            uint64  `json:"send_oct"`
	SentDetails     details `json:"send_oct_details"`
}

// A peer identifies a connection in other objects.
type peer struct {
	Name string `json:"name"`
	Host string `json:"peer_host"`
	Port int    `json:"peer_port"`
}

// peerOf names a connection by its addresses. Clients of a Unix socket have none, so their names also have the ID.
func peerOf(id uint64, remote, local string) peer {
	p := peer{Name: remote + " -> " + local}
	if p.Host, p.Port = splitAddress(remote); p.Port == 0 {
		p.Name += " #" + strconv.FormatUint(id, 10)
	}
	return p
}

// splitAddress returns the host and the port of an address; the port of a Unix socket is zero.
func splitAddress(address string) (host string, port int) {
	host, digits, _ := net.SplitHostPort(address) // no digits after an error
	port, err := strconv.Atoi(digits)
	if err != nil {
		return address, 0
	}
	return host, port
}

func stateOf(b client.Blocked) string {
	switch b {
	case "":
		return "running"
	case client.BlockedByMemory, client.BlockedByDisk:
		return "blocked"
	}
	return "flow"
}

func (a *API) connectionOf(c client.Connection) connection {
	p := peerOf(c.ID, c.Peer, c.Local)
	out := connection{
		Name: p.Name, GivenName: c.Name, Node: a.options.Node, VirtualHost: c.VirtualHost, User: c.User, Actor: c.User, Protocol: c.Protocol,
		Type: "network", State: stateOf(c.Blocked), PeerHost: p.Host, PeerPort: p.Port,
		TLS: c.TLS, TLSVersion: orNil(strings.Replace(c.TLSVersion, "TLS ", "tlsv", 1)), TLSCipher: orNil(c.TLSCipher), Mechanism: c.Mechanism,
		ConnectedAt: c.Since.UnixMilli(), Heartbeat: c.HeartbeatSeconds, FrameMax: c.FrameMax, ChannelMax: c.ChannelMax, Channels: c.Channels,
		Properties: fieldsOf(maps.Clone(c.Properties)),
		Received:   c.ReceivedBytes, ReceivedDetails: details{c.ReceiveRate}, Sent: c.SentBytes, SentDetails: details{c.SendRate},
	}
	out.Host, out.Port = splitAddress(c.Local)
	if c.ClientID != "" {
		out.Properties["client_id"] = c.ClientID
	}
	return out
}

func (a *API) listConnections(r *request) error {
	return wholeList(r, a.service.Connections, r.scope(), a.connectionOf)
}

// findConnection returns the connection that the path names.
func (a *API) findConnection(r *request) (client.Connection, error) {
	l, err := a.service.Connections(r.caller, management.Query{})
	if err != nil {
		return client.Connection{}, err
	}
	return find(l.Items, func(c client.Connection) bool { return peerOf(c.ID, c.Peer, c.Local).Name == r.path["connection"] })
}

// reasonHeader has the text that the client of a closed connection gets.
const reasonHeader = "X-Reason"

func (a *API) closeConnection(r *request, c client.Connection) error {
	return r.done(a.service.CloseConnection(r.Context(), r.caller, c.ID, r.Header.Get(reasonHeader)))
}

func (a *API) closeConnectionsOfUser(r *request) error {
	_, err := a.service.CloseConnections(r.Context(), r.caller, client.ConnectionSelector{User: r.scope().User}, r.Header.Get(reasonHeader))
	return r.done(err)
}
