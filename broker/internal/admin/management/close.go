package management

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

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
	return s.Cluster.closeEverywhere(ctx, closeRequest{Close: which, Reason: reason, By: c.User()})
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
	if err != nil {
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
