package amqp091

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"unique"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

// handleHeader responds to the protocol header with connection.start, and to any other first bytes with the expected header.
// It returns false if there is nothing more to handle now. §4.2.2
func (c *connection) handleHeader() bool {
	got := c.In.Unread()
	got = got[:min(len(got), len(frame.ProtocolHeader))]
	switch {
	case !strings.HasPrefix(frame.ProtocolHeader, string(got)) && !strings.HasPrefix(frame.ProtocolHeader09, string(got)):
		c.refuseHeader(got)
		return false
	case len(got) < len(frame.ProtocolHeader):
		return false
	}
	c.In.Take(len(got))
	c.state = awaitStartOk
	c.send(0, &frame.ConnectionStart{
		VersionMajor: 0, VersionMinor: 9, ServerProperties: c.serverProperties(),
		Mechanisms: []byte(strings.Join(c.mechanisms(), " ")), Locales: []byte("en_US"),
	})
	return true
}

// refuseHeader sends the protocol header that the broker supports, and ends the connection.
func (c *connection) refuseHeader(got []byte) {
	c.Out.Write([]byte(frame.ProtocolHeader))
	c.state = closed
	err := fmt.Errorf("protocol header is %q, not that of AMQP 0-9-1 or 1.0", got)
	if other := endpoint.Foreign(got); other != "" && other != "AMQP" {
		err = fmt.Errorf("client speaks %s, and this listener plain AMQP", other)
	}
	c.Log(slog.LevelInfo, "connection refused", "error", err)
}

// rabbitVersion is the release of RabbitMQ whose behaviour clients may expect: of the last series in which prefetch limits for a
// whole channel, which Celery's workers depend on, are not deprecated.
const rabbitVersion = "3.13.7"

func (c *connection) serverProperties() frame.Table {
	product, version := config.ProductRabbitMQ, rabbitVersion
	if c.Config.AMQP.Product == config.ProductTurnstone {
		product, version = config.ProductTurnstone, c.endpoint.Version
	}
	return frame.NewTable(map[string]any{
		"product":           product,
		"version":           version,
		"turnstone_version": c.endpoint.Version,
		"cluster_name":      c.endpoint.Hub.FederationName(),
		"platform":          "Go",
		"information":       "Licensed under the Apache License 2.0",
		"capabilities": map[string]any{
			"authentication_failure_close": true,
			"basic.nack":                   true,
			"connection.blocked":           true,
			"consumer_cancel_notify":       true,
			"consumer_priorities":          true,
			"direct_reply_to":              true,
			"exchange_exchange_bindings":   true,
			"per_consumer_qos":             true,
			"publisher_confirms":           true,
		},
	})
}

// The SASL mechanisms.
const (
	plainMechanism     = "PLAIN"
	amqplainMechanism  = "AMQPLAIN"
	externalMechanism  = "EXTERNAL"
	anonymousMechanism = "ANONYMOUS"
)

// mechanisms returns those that can succeed on this connection.
func (c *connection) mechanisms() []string {
	m := []string{plainMechanism, amqplainMechanism}
	if c.Certificate() != nil {
		m = append(m, externalMechanism)
	}
	authority := c.endpoint.Hub.Authority()
	if authority.TakesTokens(c.Listener()) {
		m = append(m, auth.MechanismOAuthBearer, auth.MechanismXOAuth2)
	}
	if c.Config.Auth.Anonymous == "always" || authority.HasAnonymousSource(c.Listener()) {
		m = append(m, anonymousMechanism)
	}
	return m
}

// handleMethod handles a method of the connection itself. §2.2.4
func (c *connection) handleMethod(m frame.Method) error {
	switch m := m.(type) {
	case *frame.ConnectionClose:
		c.presence.Closed = events.Disconnected{Reason: events.ByClient, Code: int(m.ReplyCode), Text: m.ReplyText}
		c.endChannels()
		c.Leave()
		c.send(0, &frame.ConnectionCloseOk{})
		c.state = closed
		return nil
	case *frame.ConnectionStartOk:
		if c.state == awaitStartOk {
			return c.startOk(m)
		}
	case *frame.ConnectionTuneOk:
		if c.state == awaitTuneOk {
			return c.tuneOk(m)
		}
	case *frame.ConnectionOpen:
		if c.state == awaitOpen {
			return c.open(m)
		}
	case *frame.ConnectionUpdateSecret:
		if c.state == open {
			return c.updateSecret(string(m.NewSecret))
		}
	case *frame.ConnectionBlocked, *frame.ConnectionUnblocked:
		if c.state == open {
			return nil // a client that is short of something; consumers have prefetch for that
		}
	}
	return errorf(frame.CommandInvalid, "%v is not expected now", m.ID())
}

// updateSecret renews the connection's token.
func (c *connection) updateSecret(token string) error {
	switch err := c.RenewToken(token); {
	case errors.Is(err, auth.ErrBusy):
		return errorf(frame.ConnectionForced, "%v", err)
	case err != nil:
		return errorf(frame.NotAllowed, "new secret was refused: %v", err)
	}
	c.send(0, &frame.ConnectionUpdateSecretOk{})
	return nil
}

func (c *connection) startOk(m *frame.ConnectionStartOk) error {
	limits := c.tableLimits()
	if err := m.ClientProperties.Check(limits); err != nil {
		return err
	}
	field, _ := m.ClientProperties.Lookup("capabilities")
	capabilities, _ := field.Any().(map[string]any)
	c.notify = capabilities["consumer_cancel_notify"] == true
	peek, _ := m.ClientProperties.Lookup("turnstone.peek") // libraries let applications set properties, but no capabilities
	c.peeks = peek.Any() == true
	c.blockable = capabilities["connection.blocked"] == true
	credentials, err := c.credentials(m, limits)
	if err != nil {
		return err
	}
	c.user, c.mechanism, c.properties = credentials, m.Mechanism, unique.Make(string(m.ClientProperties))
	if _, err := c.authenticate(""); err != nil {
		return c.refused(m.Mechanism, capabilities["authentication_failure_close"] == true, err)
	}
	c.state = awaitTuneOk
	c.send(0, &frame.ConnectionTune{ChannelMax: uint16(c.maxChannels()), FrameMax: uint32(c.Config.AMQP.FrameMaxBytes), Heartbeat: uint16(c.Config.AMQP.HeartbeatSeconds)})
	return nil
}

func (c *connection) maxChannels() int {
	return min(c.Config.AMQP.ChannelMax, c.Config.Limits.Channels)
}

// refused ends a connection that failed to authenticate. A client that does not support the error for it is cut off.
func (c *connection) refused(mechanism string, sendsClose bool, cause error) error {
	c.endpoint.stats.Refused.Add(1)
	busy := errors.Is(cause, auth.ErrBusy)
	if !sendsClose && !busy || auth.Reason(cause) != cause.Error() {
		c.logRefused(cause)
	}
	if busy { // a client takes a connection that is cut off now for a wrong password
		return errorf(frame.ConnectionForced, "%v", cause)
	}
	if sendsClose {
		return &Error{Code: frame.AccessRefused, Text: "Login was refused using authentication mechanism " + mechanism + ": " + cause.Error()}
	}
	c.state = closed
	return nil
}

// logRefused logs why a login was refused, where the error that closes the connection has fewer details.
func (c *connection) logRefused(cause error) {
	c.Log(slog.LevelWarn, "login refused", "user", c.user.User, "error", auth.Reason(cause))
}

// credentials reads the credentials in the response of a mechanism. The password is not kept anywhere but in them.
func (c *connection) credentials(m *frame.ConnectionStartOk, limits frame.Limits) (auth.Credentials, error) {
	cr := c.Credentials()
	switch m.Mechanism {
	case plainMechanism: // RFC 4616: authorisation identity NUL user NUL password
		parts := bytes.Split(m.Response, []byte{0})
		if len(parts) != 3 {
			return cr, errorf(frame.SyntaxError, "response of PLAIN has %d parts, not 3", len(parts))
		}
		cr.User, cr.Password = string(parts[1]), string(parts[2])
	case amqplainMechanism: // a table without its length
		t := frame.Table(m.Response)
		if err := t.Check(limits); err != nil {
			return cr, err
		}
		fields := t.Map()
		cr.User, _ = fields["LOGIN"].(string)
		cr.Password, _ = fields["PASSWORD"].(string)
	case auth.MechanismOAuthBearer, auth.MechanismXOAuth2:
		var err error
		if cr.User, cr.Password, err = auth.ParseBearer(m.Mechanism, m.Response); err != nil {
			return cr, errorf(frame.SyntaxError, "response of %s: %v", m.Mechanism, err)
		}
		cr.Token = true
	case externalMechanism:
		if cr.Certificate = c.Certificate(); cr.Certificate == nil {
			return cr, errorf(frame.NotAllowed, "EXTERNAL needs a client certificate")
		}
	case anonymousMechanism:
		cr.Anonymous = true
	default:
		return cr, &Error{Code: frame.CommandInvalid, Text: "unknown authentication mechanism '" + m.Mechanism + "'; there are " + strings.Join(c.mechanisms(), ", ")}
	}
	return cr, nil
}

func (c *connection) authenticate(vhost string) (*auth.Access, error) {
	ctx, cancel := context.WithTimeout(context.Background(), c.Config.Limits.ConnectTimeout())
	defer cancel()
	credentials := c.user
	credentials.VirtualHost = vhost
	return c.Authenticate(ctx, credentials)
}

// tuneOk takes the client's part of the negotiation. Zero is no limit, and so ours. §1.4.2.6
func (c *connection) tuneOk(m *frame.ConnectionTuneOk) error {
	limit := c.maxChannels()
	switch {
	case int(m.ChannelMax) > limit:
		return errorf(frame.NotAllowed, "negotiated channel_max = %d is greater than the maximum allowed value (%d)", m.ChannelMax, limit)
	case m.FrameMax != 0 && m.FrameMax < frame.MinMax:
		return errorf(frame.NotAllowed, "negotiated frame_max = %d is lower than the minimum allowed value (%d)", m.FrameMax, frame.MinMax)
	case int64(m.FrameMax) > int64(c.Config.AMQP.FrameMaxBytes):
		return errorf(frame.NotAllowed, "negotiated frame_max = %d is greater than the maximum allowed value (%d)", m.FrameMax, c.Config.AMQP.FrameMaxBytes)
	}
	c.channelMax, c.frameMax = cmp.Or(int(m.ChannelMax), limit), cmp.Or(int(m.FrameMax), c.Config.AMQP.FrameMaxBytes)
	c.heartbeat, c.state = int32(m.Heartbeat), awaitOpen
	return nil
}

func (c *connection) open(m *frame.ConnectionOpen) error {
	if err := c.enter(m.VirtualHost); err != nil {
		c.endpoint.stats.Refused.Add(1)
		return err
	}
	c.rateLimiter = c.endpoint.Hub.NewRateLimiter(hub.RateLimiterOptions{Access: c.Access, MayDrop: c.mayDrop, Blockage: &c.Blockage})
	c.state = open
	c.endpoint.stats.Opened.Add(1)
	if c.heartbeat > 0 {
		c.Open(2*c.heartbeat+1, max(c.heartbeat/2, 1)) // a peer is gone after more than twice the interval without a byte. §4.2.7
	} else {
		c.Open(0, 0)
	}
	c.presence.Connect(&c.Conn)
	c.send(0, &frame.ConnectionOpenOk{})
	return nil
}

// enter connects to a virtual host.
func (c *connection) enter(vhost string) error {
	if err := c.Admit(); err != nil {
		return errorf(frame.ConnectionForced, "%v", err)
	}
	access, err := c.authenticate(vhost)
	if c.user.Password = ""; err == nil {
		err = c.Enter(access, endpoint.ReaderBytes+len(c.properties.Value()))
	}
	if errors.As(err, new(*auth.Failure)) {
		c.logRefused(err)
	}
	switch code := errcode.CodeOf(err); {
	case err == nil:
		return nil
	case errors.As(err, new(*auth.Denied)), code == errcode.NotFound:
		c.logRefused(err)
		return errorf(frame.NotAllowed, "access to vhost '%s' refused for user '%s'", vhost, c.user.User)
	case code == errcode.TooMany:
		return errorf(frame.NotAllowed, "%v", err)
	case code == errcode.TooFast, code == errcode.Unavailable:
		return errorf(frame.ConnectionForced, "%v", err)
	}
	return errorf(frame.AccessRefused, "%v", err)
}

func (c *connection) tableLimits() frame.Limits {
	return frame.Limits{Depth: c.Config.Limits.TableDepth, Entries: c.Config.Limits.TableEntries}
}
