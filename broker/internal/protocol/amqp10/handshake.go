package amqp10

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/sasl"
)

// handleHeader responds to a protocol header; it responds to any other first bytes with the expected header. It returns
// false if there is nothing more to handle now. 2 §2.2, 5 §5.3.2
func (c *connection) handleHeader() bool {
	h, n, err := frame.ReadProtocolHeader(c.In.Unread())
	switch {
	case err == nil && n == 0:
		return false
	case err != nil:
		return c.refuseHeader(err)
	case !h.Supported():
		return c.refuseHeader(fmt.Errorf("client asks for AMQP %d.%d.%d in protocol %d", h.Major, h.Minor, h.Revision, h.ID))
	case h.ID == frame.ProtocolSASL && c.Access == nil:
		c.In.Take(n)
		c.sendHeader(frame.ProtocolSASL)
		c.login = c.newLogin()
		c.send(0, &frame.SASLMechanisms{Mechanisms: c.login.Mechanisms()})
		c.state = awaitInit
		return true
	case h.ID == frame.ProtocolAMQP && (c.Access != nil || c.logInWithoutSASL()):
		c.In.Take(n)
		c.sendHeader(frame.ProtocolAMQP)
		c.state = awaitOpen
		return true
	case c.Access != nil:
		return c.refuseHeader(errors.New("client begins SASL anew"))
	}
	return c.refuseHeader(errors.New("client uses no SASL, and those without a user name are not admitted"))
}

// refuseHeader sends the protocol header that the broker expects, logs the reason, and ends the connection.
func (c *connection) refuseHeader(why error) bool {
	c.Log(slog.LevelInfo, "connection refused", "error", why)
	id := frame.ProtocolSASL
	if c.Access != nil {
		id = frame.ProtocolAMQP
	}
	c.sendHeader(id)
	c.state = closed
	return false
}

func (c *connection) sendHeader(id frame.ProtocolID) {
	c.Out.Append(func(dst []byte) []byte { return frame.Version10(id).Append(dst) })
}

func (c *connection) newLogin() *sasl.Server {
	return &sasl.Server{Authority: c.endpoint.Hub.Authority(), Conn: c.NetConn(), Timeout: c.Config.Limits.ConnectTimeout()}
}

func (c *connection) logInWithoutSASL() bool {
	var err error
	c.Access, err = c.newLogin().Implicit()
	return err == nil
}

func (c *connection) handleSASL(d frame.Descriptor, f *frame.Frame) error {
	switch {
	case d == frame.CodeSASLInit && c.state == awaitInit:
		var p frame.SASLInit
		if err := p.Decode(f.Body, c.limits()); err != nil {
			return err
		}
		return c.answerSASL(c.login.Init(p.Mechanism, p.InitialResponse))
	case d == frame.CodeSASLResponse && c.state == awaitResponse:
		var p frame.SASLResponse
		if err := p.Decode(f.Body, c.limits()); err != nil {
			return err
		}
		return c.answerSASL(c.login.Step(p.Response))
	}
	return fault.Connection(frame.NotAllowed, "%s is not expected now", d)
}

// answerSASL sends the result of a step: a challenge, or the outcome. 5 §5.3.3.5
func (c *connection) answerSASL(out []byte, access *auth.Access, err error) error {
	switch {
	case err != nil:
		return c.loginFailed(err)
	case access == nil:
		c.state = awaitResponse
		c.send(0, &frame.SASLChallenge{Challenge: out})
	default:
		c.Access, c.login, c.state = access, nil, awaitHeader
		c.send(0, &frame.SASLOutcome{Code: frame.SASLOk, AdditionalData: out})
	}
	return nil
}

// loginFailed refuses the login and ends the connection.
func (c *connection) loginFailed(err error) error {
	c.endpoint.stats.Refused.Add(1)
	code := frame.SASLAuthenticationFail
	if errors.Is(err, context.DeadlineExceeded) {
		code = frame.SASLTemporaryError
	}
	c.Log(slog.LevelWarn, "login refused", "error", auth.Reason(err))
	c.send(0, &frame.SASLOutcome{Code: code})
	c.state = closed
	return nil
}
