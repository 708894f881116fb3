package amqp10

import (
	"errors"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/address"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/management"
)

// A client attaches two links of one name to the management node: it sends requests on the one and gets the answers on the
// other. Answers go through a queue of the receiving link's own, so that they obey its credit and the session's windows.

// consumeAnswers gives the link the queue for answers.
func (l *outgoing) consumeAnswers() (err error) {
	l.answering = true
	l.hub, err = l.session.conn.Host.Queues.ConsumeLocalReplies(l.options())
	return err
}

// renewToken gives the connection a new token. A token that is refused ends the connection.
func (c *connection) renewToken(token string) error {
	err := c.RenewToken(token)
	if isRefusedLogin(err) {
		c.Stop(err)
	}
	return err
}

// isRefusedLogin reports whether an error refuses a peer's credentials, or its virtual host.
func isRefusedLogin(err error) bool {
	return errors.Is(err, auth.ErrCredentials) || errors.As(err, new(*auth.Denied))
}

// answer performs a request and sends the answer. Requests that cannot be answered end the link.
func (l *incoming) answer(id uint32, settled bool) error {
	c := l.session.conn
	c.submit() // earlier messages must be published first
	to := c.links.outgoing.Get(l.name)
	if to == nil || !to.answering {
		return fault.Link(frame.PreconditionFailed, "no link %q receives from %s: attach it first, with the same name", l.name, address.ManagementAddress)
	}
	node := management.Node{Hub: c.endpoint.Hub, Host: c.Host, Access: c.Access, Origin: c.Origin, Broker: c.endpoint.node, RenewToken: c.renewToken, OnError: c.AuditRefusal}
	answer, err := node.Answer(&c.scan)
	if err != nil {
		return err
	}
	to.hub.Put(answer)
	l.outcome(id, settled, frame.Accepted)
	return nil
}
