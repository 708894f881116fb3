package endpoint

import (
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/audit"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
)

// A Request is a message that a client addresses to the broker itself. It is valid during the call that gets it.
type Request struct {
	Access  *auth.Access
	Actor   audit.Actor
	Account *budget.Account // for the memory of the work
	Ended   <-chan struct{} // closed when the connection ends
	Payload []byte
	Respond func(payload []byte)
}

// NewRequest returns a request of the connection's client.
func (c *Conn) NewRequest(payload []byte, respond func(payload []byte)) Request {
	return Request{Access: c.Access, Actor: c.actor(c.Access), Account: c.Account(), Ended: c.End.Done(), Payload: payload, Respond: respond}
}
