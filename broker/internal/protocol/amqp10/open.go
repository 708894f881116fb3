package amqp10

import (
	"errors"
	"log/slog"
	"math"
	"strings"
	"unique"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

// defaultVirtualHost is that of clients whose open names none.
const defaultVirtualHost = "/"

// virtualHost returns the virtual host of a hostname: vhost:NAME, as in RabbitMQ 4. Any other hostname is the name of a
// machine.
func virtualHost(hostname string) string {
	if name, ok := strings.CutPrefix(hostname, "vhost:"); ok {
		return name
	}
	return defaultVirtualHost
}

// minIdleTimeout is the shortest idle timeout, in milliseconds, that a check of the connections once a second can keep.
const minIdleTimeout = 1000

// handleOpen applies the peer's half of the negotiation and sends ours. 2 §2.4.1
func (c *connection) handleOpen(f *frame.Frame) error {
	if c.state != awaitOpen {
		return fault.Connection(frame.NotAllowed, "second open")
	}
	var p frame.Open
	if err := p.Decode(f.Body, c.limits()); err != nil {
		return err
	}
	if f.Channel != 0 {
		return fault.Connection(frame.NotAllowed, "open on channel %d", f.Channel)
	}
	c.container, c.properties = p.ContainerID, unique.Make(string(p.Properties))
	c.maxSent = int(min(p.MaxFrameSize, uint32(c.Config.AMQP.FrameMaxBytes))) // not more, so that links share the socket
	c.channelMax = min(int(p.ChannelMax), c.maxChannels()-1)
	if p.IdleTimeout > 0 && p.IdleTimeout < minIdleTimeout { // 2 §2.4.5
		return fault.Connection(frame.NotAllowed, "idle-time-out of %d ms is less than the least of %d", p.IdleTimeout, minIdleTimeout)
	}
	if c.dialect != nil {
		return c.openDialect(&p)
	}
	if err := c.enter(virtualHost(p.Hostname)); err != nil {
		c.endpoint.stats.Refused.Add(1)
		return err
	}
	c.goLive(p.IdleTimeout)
	return nil
}

// goLive follows enter, and sends our open unless that was done. The idle timeout is the peer's.
func (c *connection) goLive(idleTimeout uint32) {
	c.rateLimiter = c.endpoint.Hub.NewRateLimiter(hub.RateLimiterOptions{Access: c.Access, MayDrop: c.mayDrop, Blockage: &c.Blockage})
	for _, t := range c.transactions.byID { // they were declared before the first token
		t.publisher = c.newPublisher(nil)
	}
	c.Out.Cork() // list the connection, and emit its event, before the client reads our open
	if !c.opened {
		c.sendOpen()
	}
	c.state = open
	c.endpoint.stats.Opened.Add(1)
	c.Open(c.silenceTimeout(), int32((idleTimeout/2+999)/1000)) // an empty frame when half of the peer's timeout is over. 2 §2.4.5
	c.presence.Connect(&c.Conn)
	c.Out.Uncork()
}

// maxChannels returns how many sessions there may be.
func (c *connection) maxChannels() int {
	return min(c.Config.AMQP.ChannelMax, c.Config.Limits.Channels, math.MaxUint16+1)
}

// announcedIdle returns the idle timeout that open announces, in milliseconds: half of the one that the broker applies.
// 2 §2.4.5
func (c *connection) announcedIdle() int64 { return int64(c.Config.AMQP.HeartbeatSeconds) * 1000 }

// silenceTimeout returns after how many seconds a silent peer is gone: more than twice the announced timeout. Zero is never.
func (c *connection) silenceTimeout() int32 {
	if seconds := c.Config.AMQP.HeartbeatSeconds; seconds > 0 {
		return int32(2*seconds + 1)
	}
	return 0
}

// enter connects to the virtual host. A client cannot learn whether one exists that it may not enter.
func (c *connection) enter(name string) error {
	if err := c.Admit(); err != nil {
		return fault.Connection(frame.ConnectionForced, "%v", err)
	}
	access, err := c.Access.In(name)
	c.AuditRefusedLogin(auth.Credentials{VirtualHost: name}, err)
	if err == nil {
		err = c.Enter(access, 2*endpoint.ParkedBytes+len(c.container)+len(c.properties.Value()))
	}
	switch code := errcode.CodeOf(err); {
	case errors.As(err, new(*auth.Denied)), code == errcode.NotFound:
		c.Log(slog.LevelWarn, "login refused", "user", c.Access.User(), "error", auth.Reason(err))
		return fault.Connection(frame.UnauthorizedAccess, "access to vhost '%s' refused for user '%s'", name, c.Access.User())
	case code == errcode.TooMany, code == errcode.TooFast:
		return fault.Connection(frame.ResourceLimitExceeded, "%v", err)
	case code == errcode.Unavailable:
		return fault.Connection(frame.ConnectionForced, "%v", err)
	case err != nil:
		return fault.Connection(frame.InternalError, "%v", err)
	}
	return nil
}

// offered are the capabilities of the connection, as JMS clients look for them.
var offered = []string{"ANONYMOUS-RELAY", "SHARED-SUBS", "DELAYED_DELIVERY"}

// rabbitVersion is the release of RabbitMQ whose AMQP 1.0 clients may expect. RabbitMQ's own client libraries refuse to work with one
// below 4.0, and use filters with which consumers select messages from 4.2 on.
const rabbitVersion = "4.2.0"

func (c *connection) sendOpen() {
	c.opened = true
	product, version := config.ProductRabbitMQ, rabbitVersion
	if c.Config.AMQP.Product == config.ProductTurnstone {
		product, version = config.ProductTurnstone, c.endpoint.Version
	}
	var properties frame.Map
	for _, p := range [...][2]string{
		{"product", product}, {"version", version}, {"turnstone_version", c.endpoint.Version}, {"node", c.endpoint.node},
		{"platform", "Go"}, {"information", "Licensed under the Apache License 2.0"},
	} {
		properties = frame.AppendString(frame.AppendSymbol(properties, p[0]), p[1])
	}
	maxFrame := c.Config.AMQP.FrameMaxBytes
	if c.dialect != nil { // uAMQP fails to send frames that are larger than those it takes
		maxFrame = c.maxSent
	}
	c.send(0, &frame.Open{
		ContainerID: "turnstone-" + c.endpoint.Hub.Incarnation(), MaxFrameSize: uint32(maxFrame),
		ChannelMax: uint16(c.maxChannels() - 1), IdleTimeout: uint32(c.announcedIdle()),
		OfferedCapabilities: offered, Properties: properties,
	})
}

// mayDrop reports whether a message over a rate may be dropped: its sender gets the outcome, or has asked for none. One of
// a transaction, which is committed as a whole, may not.
func (c *connection) mayDrop(*message.Message) bool { return !c.transactions.posting }
