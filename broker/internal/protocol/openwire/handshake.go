package openwire

import (
	"errors"
	"fmt"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/broker/openwire/command"
)

// maxInactivity is the longest silence that the broker agrees to, in milliseconds. A client may turn the check off.
const maxInactivity = 30_000

// handleHandshake handles the commands that need no login.
func (c *connection) handleHandshake(cmd command.Command) error {
	switch {
	case c.state == awaitFormat && cmd.Type == command.TypeWireFormatInfo:
		return handle(c, cmd, c.negotiate)
	case c.state == awaitFormat:
		return fatal{errors.New("client does not begin with OpenWire's WireFormatInfo")}
	case cmd.Type == command.TypeConnectionInfo:
		return handle(c, cmd, c.logIn)
	case cmd.Type == command.TypeKeepAliveInfo:
		if cmd.ResponseRequired {
			c.Out.Append(command.AppendKeepAlive)
		}
	case cmd.Type == command.TypeShutdownInfo:
		c.NoteGoodbye()
		c.state = closed
	case cmd.Type == command.TypeBrokerInfo:
		return c.handleRequest(cmd)
	case cmd.Type != command.TypeRemoveInfo && cmd.ResponseRequired: // others were on their way when the connection was removed
		return exception{illegalState, errors.New("the connection is not logged in")}
	}
	return nil
}

func (c *connection) negotiate(theirs *command.WireFormatInfo) error {
	if theirs.Version < command.OldestVersion {
		return fatal{fmt.Errorf("client has version %d of OpenWire, and the oldest that is served is %d: use ActiveMQ 5.4 or later", theirs.Version, command.OldestVersion)}
	}
	c.version, c.inactivity = min(theirs.Version, command.NewestVersion), min(max(theirs.MaxInactivity, 0), maxInactivity)
	c.properties = make(object.Arguments)
	for name, value := range map[string][]byte{"product": theirs.ProviderName, "version": theirs.ProviderVersion, "platform": theirs.Platform} {
		const maxProperty = 200
		if len(value) > 0 {
			c.properties[name] = text(value[:min(len(value), maxProperty)])
		}
	}
	ours := command.WireFormatInfo{
		Version: command.NewestVersion, MaxInactivity: c.inactivity, MaxFrameSize: c.maxFrame(),
		ProviderName: []byte("Turnstone"), ProviderVersion: []byte(c.endpoint.Version), Platform: []byte("Go"),
	}
	c.Out.Append(func(dst []byte) []byte {
		return command.AppendBrokerInfo(ours.Append(dst), []byte(c.endpoint.Instance), nil, []byte("turnstone"))
	})
	c.state, c.greeted = awaitLogin, time.Now()
	return nil
}

func (c *connection) logIn(i *command.ConnectionInfo) error {
	first := c.Access == nil
	if first {
		c.faultTolerant, c.Reconnected = i.FaultTolerant, i.FailoverReconnect
	}
	if err := c.LogIn("", text(i.User), text(i.Password)); err != nil {
		if c.mustReconnect(err) {
			return err
		}
		if c.state = refused; errcode.CodeOf(err) == errcode.TooMany || c.IsOutage(err) {
			return err
		}
		return exception{security, err}
	}
	if first { // heartbeats must not pause while the client id is awaited
		inactivity := time.Duration(c.inactivity) * time.Millisecond
		c.Begin(inactivity+inactivity/2, inactivity/3)
	}
	c.id = text(i.Connection.Connection)
	if id := text(i.ClientID); id != "" {
		if err := c.ClaimID(id, c.id); err != nil {
			if c.Reconnected { // no call of the application would get the exception
				return fatal{err}
			}
			return err
		}
	}
	c.state = open
	return nil
}

// remove closes the connection, a session, a consumer or a producer. It is no error if there is none.
func (c *connection) remove(i *command.RemoveInfo) error {
	switch id := i.Object; id.Type {
	case command.TypeConnectionID:
		if len(c.backlog.commands) > 0 {
			c.drainBacklog()
		}
		for number := range c.sessions {
			c.removeSession(number, i.LastDelivered)
		}
		c.AwaitReceipts()
		c.NoteGoodbye()
		c.Reset()
		c.advisories.end(c)
		c.state, c.transactions = awaitLogin, nil
	case command.TypeSessionID:
		c.removeSession(id.Session, i.LastDelivered)
	case command.TypeConsumerID:
		if k := c.consumer(id); k != nil {
			k.leave(i.LastDelivered)
		} else if c.advisories.areFor(id) {
			c.advisories.end(c)
		}
	case command.TypeProducerID:
		c.removeProducer(id)
	}
	return nil
}

// Identity implements endpoint.Handler.
func (c *connection) Identity() (protocol, clientID string) {
	return fmt.Sprintf("OpenWire %d", c.version), c.ClientID()
}

// Describe implements endpoint.Inspectable.
func (c *connection) Describe() client.Connection {
	d := c.Conn.Describe()
	d.Name, d.Properties, d.HeartbeatSeconds = d.ClientID, c.properties, int(c.inactivity/1000)
	if d.Blocked == "" && c.backlog.waits.Load() {
		d.Blocked = client.BlockedByMemory
		if _, disk := c.endpoint.Hub.Storage().Alarms(); disk {
			d.Blocked = client.BlockedByDisk
		}
	}
	return d
}
