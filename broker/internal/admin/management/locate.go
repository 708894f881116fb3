package management

import (
	"context"
	"encoding/json"
	"iter"
	"maps"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
)

// A NodeConnection is a connection with the node that has it.
type NodeConnection struct {
	client.Connection
	Node string `json:"node"`
}

// maxLocated is how many connections the nodes are asked for at a time. Each node looks at all of its connections for a request.
const maxLocated = 500

// A LocatedSession is a session with its connection, which is zero if none was found.
type LocatedSession struct {
	Session    client.Session
	Connection NodeConnection
}

// Locate returns sessions with their connections on any node, in the same order.
func (s *Service) Locate(ctx context.Context, c *Caller, sessions iter.Seq[client.Session]) iter.Seq[LocatedSession] {
	return func(yield func(LocatedSession) bool) {
		var batch []client.Session
		var ids []uint64
		flush := func() bool {
			found := s.findConnections(ctx, c, ids)
			for _, session := range batch {
				if !yield(LocatedSession{session, found[session.Connection]}) {
					return false
				}
			}
			batch, ids = batch[:0], ids[:0]
			return true
		}
		for session := range sessions {
			if batch = append(batch, session); session.Connection != 0 {
				ids = append(ids, session.Connection)
			}
			if len(batch) == maxLocated && !flush() {
				return
			}
		}
		flush()
	}
}

// findConnections returns connections of any node by their IDs, without their rates and properties. It leaves out those that have ended,
// that the caller may not see, or whose node does not respond.
func (s *Service) findConnections(ctx context.Context, c *Caller, ids []uint64) map[uint64]NodeConnection {
	if len(ids) == 0 {
		return nil
	}
	found := s.Cluster.describeHere(ids)
	if len(found) < len(ids) {
		for _, response := range s.Cluster.askPeers(ctx, peerRequest{Describe: ids}) {
			json.Unmarshal(response, &found) //nolint:errcheck // an older version responds with something else, and counts as silent
		}
	}
	owns := c.owns()
	maps.DeleteFunc(found, func(_ uint64, conn NodeConnection) bool { return !owns(conn.VirtualHost, conn.User) })
	return found
}

func (cl *Cluster) describeHere(ids []uint64) map[uint64]NodeConnection {
	wanted, found := make(map[uint64]bool, len(ids)), make(map[uint64]NodeConnection)
	for _, id := range ids {
		wanted[id] = true
	}
	for _, conn := range cl.options.Connections() {
		if id := conn.Summary().ID; wanted[id] {
			d := conn.Describe()
			d.Properties = nil
			found[id] = NodeConnection{d, cl.options.Name}
		}
	}
	return found
}
