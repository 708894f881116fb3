package management

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"unicode/utf8"
	"unsafe"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/audit"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

// visibleConnections returns the connections that the caller may see, of a query's virtual host, user and connection.
func (s *Service) visibleConnections(c *Caller, q Query) ([]endpoint.Inspectable, error) {
	if _, err := s.visibleHosts(c, q.VirtualHost); err != nil {
		return nil, err
	}
	owns := c.owns()
	return slices.DeleteFunc(s.options.Connections(), func(conn endpoint.Inspectable) bool {
		is := conn.Summary()
		return !owns(is.VirtualHost, is.User) || !selects(q.VirtualHost, is.VirtualHost) || !selects(q.User, is.User) || !selects(q.Connection, is.ID)
	}), nil
}

// ExternalLogin returns the access of the newest connection to this node that a login source has admitted under a name; nil if there is
// none. An empty client id matches every connection.
func (s *Service) ExternalLogin(vhost, user, clientID string) *auth.Access {
	var newest endpoint.Summary
	if len(s.hub.Authority().LoginSources()) == 0 {
		return nil
	}
	for _, conn := range s.options.Connections() {
		is := conn.Summary()
		if is.ID > newest.ID && is.VirtualHost == vhost && is.User == user && is.Access.LoginSource() != "" && selects(clientID, is.Access.ClientID()) {
			newest = is
		}
	}
	return newest.Access
}

// selects reports whether a field of a query, whose zero value selects everything, selects a value.
func selects[T comparable](wanted, value T) bool {
	var everything T
	return wanted == everything || wanted == value
}

// Connections lists the connections, the oldest first. Query.Name is matched with the name, the user and the peer's address.
func (s *Service) Connections(c *Caller, q Query) (List[client.Connection], error) {
	all, err := s.visibleConnections(c, q)
	if err != nil {
		return List[client.Connection]{}, err
	}
	type row struct {
		endpoint.Inspectable
		id uint64 // by which it is ordered
	}
	rows := make([]row, len(all))
	for i, conn := range all {
		rows[i] = row{conn, conn.Summary().ID}
	}
	t := table[row, client.Connection]{
		key:    func(row) (string, string) { return "", "" },
		tie:    func(a, b row) int { return cmp.Compare(a.id, b.id) },
		labels: func(r row) []string { d := r.Describe(); return []string{d.Name, d.User, d.Peer} },
		texts: map[string]func(row) string{
			"vhost":    func(r row) string { return r.Summary().VirtualHost },
			"user":     func(r row) string { return r.Summary().User },
			"name":     func(r row) string { return r.Describe().Name },
			"peer":     func(r row) string { return r.Describe().Peer },
			"protocol": func(r row) string { return r.Describe().Protocol },
			"blocked":  func(r row) string { return string(r.Describe().Blocked) },
		},
		numbers: map[string]func(row) float64{
			"id":            func(r row) float64 { return float64(r.id) },
			"since":         func(r row) float64 { return float64(r.id) }, // IDs are given in that order
			"channels":      func(r row) float64 { return float64(r.Summary().Channels) },
			"receivedBytes": func(r row) float64 { return float64(r.Summary().Received) },
			"sentBytes":     func(r row) float64 { return float64(r.Summary().Sent) },
			"receiveRate":   func(r row) float64 { rate, _ := s.sampler.tracks.ofConnection(r.id); return rate },
			"sendRate":      func(r row) float64 { _, rate := s.sampler.tracks.ofConnection(r.id); return rate },
		},
		item: func(r row) client.Connection { return s.describeConnection(r) },
	}
	return t.list(c, rows, q)
}

func (s *Service) describeConnection(conn endpoint.Inspectable) client.Connection {
	d := conn.Describe()
	d.ReceiveRate, d.SendRate = s.sampler.tracks.ofConnection(d.ID)
	return d
}

// Connection returns a connection. One that the caller may not see does not exist.
func (s *Service) Connection(c *Caller, id uint64) (client.Connection, error) {
	found, err := s.visibleConnections(c, Query{Connection: id})
	switch {
	case err != nil:
		return client.Connection{}, err
	case id != 0 && len(found) > 0:
		return s.describeConnection(found[0]), nil
	case s.hub.Node().Alone():
		return client.Connection{}, errcode.Errorf(errcode.NotFound, "no connection %d", id)
	}
	return client.Connection{}, errcode.Errorf(errcode.NotFound, "no connection %d on this node: each member of a cluster shows its own", id)
}

var channelTable = table[*client.Channel, client.Channel]{
	key: func(*client.Channel) (string, string) { return "", "" },
	tie: func(a, b *client.Channel) int {
		return cmp.Or(cmp.Compare(a.Connection, b.Connection), cmp.Compare(a.Number, b.Number))
	},
	labels: func(ch *client.Channel) []string { return []string{ch.User, ch.Peer} },
	texts: map[string]func(*client.Channel) string{
		"vhost": func(ch *client.Channel) string { return ch.VirtualHost },
		"user":  func(ch *client.Channel) string { return ch.User },
		"peer":  func(ch *client.Channel) string { return ch.Peer },
	},
	numbers: map[string]func(*client.Channel) float64{
		"connection": func(ch *client.Channel) float64 { return float64(ch.Connection) },
		"number":     func(ch *client.Channel) float64 { return float64(ch.Number) },
		"consumers":  func(ch *client.Channel) float64 { return float64(ch.Consumers) },
		"prefetch":   func(ch *client.Channel) float64 { return float64(ch.Prefetch) },
		"unacked":    func(ch *client.Channel) float64 { return float64(ch.Unacked) },
		"delivered":  func(ch *client.Channel) float64 { return float64(ch.Delivered) },
	},
	item:     itself[client.Channel],
	rowBytes: unsafe.Sizeof(client.Channel{}),
}

// Channels lists the channels of AMQP 0-9-1 and the sessions of AMQP 1.0, by connection and number. Query.Name is matched
// with the user and the peer's address.
func (s *Service) Channels(c *Caller, q Query) (List[client.Channel], error) {
	all, err := s.visibleConnections(c, q)
	if err != nil {
		return List[client.Channel]{}, err
	}
	var rows []*client.Channel
	for _, conn := range all {
		channels := conn.ListChannels()
		if len(channels) == 0 {
			continue
		}
		d := conn.Describe()
		for i := range channels {
			ch := &channels[i]
			ch.Connection, ch.Protocol, ch.VirtualHost, ch.User = d.ID, d.Protocol, d.VirtualHost, d.User
			ch.Peer, ch.Local, ch.Blocked = d.Peer, d.Local, d.Blocked
			rows = append(rows, ch)
		}
	}
	return channelTable.list(c, rows, q)
}

// A consumerRow is a consumer with its queue.
type consumerRow struct {
	queue *hub.Queue
	*hub.ConsumerInfo
}

// Consumers lists the consumers of the connections that the caller may see, by queue; with Query.Sessions also connected MQTT
// sessions. Query.Name is matched with the queue and the tag. Each queue with consumers is asked for them.
func (s *Service) Consumers(c *Caller, q Query) (List[client.Consumer], error) {
	hosts, err := s.visibleHosts(c, q.VirtualHost)
	if err != nil {
		return List[client.Consumer]{}, err
	}
	others := func(queue *hub.Queue) bool { return !selects(q.Queue, queue.Name()) }
	return s.listConsumers(c, slices.DeleteFunc(c.queuesOf(hosts, q.Sessions), others), q)
}

func (s *Service) listConsumers(c *Caller, queues []*hub.Queue, q Query) (List[client.Consumer], error) {
	type row = consumerRow
	var rows []row
	connections := make(map[uint64]endpoint.Inspectable) // of the rows; nil for one that has ended
	for _, queue := range queues {
		if queue.Stats().Consumers == 0 {
			continue
		}
		for _, info := range queue.Consumers() {
			if selects(q.Connection, info.Origin) {
				rows, connections[info.Origin] = append(rows, row{queue, &info}), nil
			}
		}
	}
	if len(rows) > 0 {
		for _, conn := range s.options.Connections() {
			id := conn.Summary().ID
			if _, wanted := connections[id]; wanted {
				connections[id] = conn
			}
		}
	}
	if !c.Has(Monitoring) {
		rows = slices.DeleteFunc(rows, func(r row) bool {
			conn := connections[r.Origin]
			return conn == nil || conn.Summary().User != c.User()
		})
	}
	t := table[row, client.Consumer]{
		key: func(r row) (string, string) { return r.queue.VirtualHost(), r.queue.Name() },
		tie: func(a, b row) int {
			return cmp.Or(cmp.Compare(a.Origin, b.Origin), cmp.Compare(a.Channel, b.Channel), cmp.Compare(a.Tag, b.Tag))
		},
		labels: func(r row) []string { return []string{r.queue.Name(), r.Tag} },
		texts: map[string]func(row) string{
			"vhost": func(r row) string { return r.queue.VirtualHost() },
			"queue": func(r row) string { return r.queue.Name() },
			"tag":   func(r row) string { return r.Tag },
		},
		numbers: map[string]func(row) float64{
			"connection": func(r row) float64 { return float64(r.Origin) },
			"unacked":    func(r row) float64 { return float64(r.Unsettled) },
		},
		item:     func(r row) client.Consumer { return describeConsumer(s.hub.Limits(), r, connections[r.Origin]) },
		rowBytes: unsafe.Sizeof(hub.ConsumerInfo{}),
	}
	return t.list(c, rows, q)
}

func describeConsumer(limits *config.Limits, r consumerRow, conn endpoint.Inspectable) client.Consumer {
	out := client.Consumer{
		VirtualHost: r.queue.VirtualHost(), Queue: r.queue.Name(), Tag: r.Tag, Connection: r.Origin, Channel: int(r.Channel),
		AckRequired: !r.NoAck, Exclusive: r.Exclusive, Active: !r.Standby, Priority: r.Priority, Unacked: r.Unsettled,
	}
	if r.Limit < limits.UnackedPerChannel {
		out.Prefetch = r.Limit
	}
	if r.Credited {
		out.Credit = &r.Credit
	}
	if conn != nil {
		d := conn.Describe()
		out.Protocol, out.User, out.Peer, out.Local = d.Protocol, d.User, d.Peer, d.Local
	}
	return out
}

// maxReason is the bytes of a reason for closing a connection. The smallest frames of both AMQPs have room for it.
const maxReason = 200

// CloseConnection closes a connection of any node in its protocol's way, and does not wait for the client. The client gets the
// reason, which may be empty. It needs an administrator.
func (s *Service) CloseConnection(ctx context.Context, c *Caller, id uint64, reason string) error {
	closed, err := s.close(ctx, c, client.ConnectionSelector{ID: id}, reason)
	if err == nil && closed.Connections == 0 {
		return errcode.Errorf(errcode.NotFound, "no connection %d", id)
	}
	return err
}

// CloseConnections is CloseConnection for the selected connections of all nodes.
func (s *Service) CloseConnections(ctx context.Context, c *Caller, which client.ConnectionSelector, reason string) (client.Closed, error) {
	if err := c.Require(Administrator); err != nil {
		return client.Closed{}, err
	}
	if !selectsAny(which) {
		return client.Closed{}, errcode.Errorf(errcode.Invalid, "name the connections by id, user or name, or set all")
	}
	if _, err := s.visibleHosts(c, which.VirtualHost); err != nil {
		return client.Closed{}, err
	}
	return s.close(ctx, c, which, reason)
}

func selectsAny(w client.ConnectionSelector) bool {
	return w.All || w.ID != 0 || w.User != "" || w.Name != ""
}

// A closeRequest is also the request to the other nodes, as JSON. They respond with a client.Closed.
type closeRequest struct {
	Close  client.ConnectionSelector `json:"close"`
	Reason string                    `json:"reason"`
	By     string                    `json:"by"`
}

func (s *Service) close(ctx context.Context, c *Caller, which client.ConnectionSelector, reason string) (client.Closed, error) {
	if err := s.enter(c, Administrator); err != nil {
		return client.Closed{}, err
	}
	if !utf8.ValidString(reason) || strings.ContainsRune(reason, 0) {
		return client.Closed{}, errcode.Errorf(errcode.Invalid, "reason must be UTF-8 without NUL")
	}
	reason = cmp.Or(strings.ToValidUTF8(reason[:min(len(reason), maxReason)], ""), endpoint.ErrForced.Error())
	return s.Cluster.closeAs(ctx, c.actor, closeRequest{Close: which, Reason: reason, By: c.User()})
}

// Disconnect closes the connections of a user on all nodes. It checks no caller.
func (cl *Cluster) Disconnect(ctx context.Context, by audit.Actor, user, reason string) error {
	_, err := cl.closeAs(ctx, by, closeRequest{Close: client.ConnectionSelector{User: user}, Reason: reason, By: by.User})
	return err
}

func (cl *Cluster) closeAs(ctx context.Context, by audit.Actor, r closeRequest) (client.Closed, error) {
	closed, err := cl.closeEverywhere(ctx, r)
	if closed.Connections > 0 {
		by.Change("connections closed", "selector", r.Close, "connections", closed.Connections, "reason", r.Reason)
	}
	return closed, err
}

func (cl *Cluster) closeEverywhere(ctx context.Context, r closeRequest) (client.Closed, error) {
	closed := cl.closeHere(r)
	if r.Close.ID != 0 && closed.Connections > 0 {
		return closed, nil
	}
	request, _ := json.Marshal(r)
	responses, err := cl.hub.Node().AskPeers(ctx, request)
	for _, response := range responses {
		var there client.Closed
		if json.Unmarshal(response, &there) == nil {
			closed.Connections += there.Connections
		}
	}
	if err != nil && (r.Close.ID == 0 || closed.Connections == 0) { // only one node has the connection with an ID
		return closed, errcode.Errorf(errcode.Unavailable, "%d connections were closed, but %v: try again", closed.Connections, err)
	}
	return closed, nil
}

func (cl *Cluster) closeHere(r closeRequest) (closed client.Closed) {
	w := r.Close
	if !selectsAny(w) {
		return closed
	}
	for _, conn := range cl.options.Connections() {
		is := conn.Summary()
		if selects(w.ID, is.ID) && selects(w.VirtualHost, is.VirtualHost) && selects(w.User, is.User) && (w.Name == "" || w.Name == conn.Describe().Name) {
			conn.Stop(endpoint.Forced(r.Reason))
			cl.options.Logger.Info("connection closed", "by", r.By, "connection", is.ID, "user", is.User, "reason", r.Reason)
			closed.Connections++
		}
	}
	return closed
}
