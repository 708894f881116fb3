package endpoint

import (
	"context"
	"log/slog"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/audit"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// Authenticate is auth.Authority.Authenticate with a record of a refusal in the audit log. Open records the login.
func (c *Conn) Authenticate(ctx context.Context, sent auth.Credentials) (*auth.Access, error) {
	c.GiveWay()
	logIn := c.endpoint.Hub.Authority().Authenticate
	if config.IsFleetListener(sent.Listener) {
		logIn = c.fleetLogIn(&sent)
	}
	access, err := logIn(ctx, sent)
	c.AuditRefusedLogin(sent, err)
	return access, err
}

// Step is auth.Exchange.Step with a record of a refusal in the audit log.
func (c *Conn) Step(ctx context.Context, e *auth.Exchange, in []byte) ([]byte, *auth.Access, error) {
	c.GiveWay()
	out, access, err := e.Step(ctx, in)
	c.AuditRefusedLogin(e.Named(), err)
	return out, access, err
}

// AuditRefusedLogin records the error of a login, unless it is nil.
func (c *Conn) AuditRefusedLogin(sent auth.Credentials, err error) {
	if err == nil {
		return
	}
	if c.traceRefusedLogin(sent, err); c.endpoint.Audit.TakesRefusal(c.Peer()) {
		c.actor(c.Access).RefusedLogin(c.endpoint.Hub.Authority(), sent, err)
	}
}

// AuditRefusal records the error of an operation, if it is a refusal of access. A trace records every error.
func (c *Conn) AuditRefusal(err error) {
	if c.traceRefusal(err); c.endpoint.Audit != nil && c.Access != nil && errcode.CodeOf(err) == errcode.Refused {
		c.auditRefusal("operation refused", c.Access, err)
	}
}

// NoteDenial records that a consumer has ended because its user has lost a right.
func (c *Conn) NoteDenial(why error) {
	c.AuditRefusal(why)
	c.Log(slog.LevelWarn, "consumer is ended", "user", c.Access.User(), "error", auth.Reason(why))
}

// ErrForeignUserID is the rule for AuditRefusal about the user id in a message of AMQP.
var ErrForeignUserID = errcode.Errorf(errcode.Refused, "the user id of a message must be the name of its publisher")

func (c *Conn) auditRefusal(event string, of *auth.Access, err error) {
	if c.endpoint.Audit.TakesRefusal(c.Peer()) {
		c.actor(of).Refusal(event, err, "vhost", of.VirtualHost(), "client", of.ClientID(), "connection", c.Origin)
	}
}

func (c *Conn) auditLogin(event string) {
	if c.endpoint.Audit != nil {
		c.actor(c.Access).Login(event, "vhost", c.Access.VirtualHost(), "client", c.Access.ClientID(), "connection", c.Origin)
	}
}

// dismiss ends a live connection whose peer may no longer be connected, and records the rule.
func (c *Conn) dismiss(cause, rule error) {
	if !c.End.Begun() {
		c.auditRefusal("connection revoked", c.Access, rule)
	}
	c.Stop(cause)
}

func (c *Conn) actor(access *auth.Access) audit.Actor {
	return audit.Actor{Log: c.endpoint.Audit, Via: c.endpoint.wire.Name, Address: c.Address(), Listener: c.Listener()}.As(access)
}
