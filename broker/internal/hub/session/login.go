package session

import "context"

// The owner of a session includes the terms of its client's login: the rights from its login source, and their expiry. So every node knows
// what the session may have. It goes on collecting by those rights when they expire while the client is away, since clients
// reconnect to renew a token. The rights of the next login decide which of the messages are delivered.

// Renew brings the session up to date after its client has renewed its login. When it returns, every node routes by the new terms.
func (s *Session) Renew(ctx context.Context) error {
	if companion := s.companion(); companion != nil {
		if err := companion.Renew(ctx); err != nil {
			return err
		}
	}
	c := s.state
	if err := s.setOwner(ctx); err != nil {
		return err
	}
	c.countMemory()
	c.follow()
	return c.AwaitVisible(ctx)
}

// setOwner stores the terms of the connection's login, unless another connection has the session.
func (s *Session) setOwner(ctx context.Context) error {
	c := s.state
	c.host.o.Host.Lock(c.ClientID())
	defer c.host.o.Host.Unlock(c.ClientID())
	if c.connection() != s {
		return errTakenOver()
	}
	return c.SetOwner(ctx, c.host.ownerOf(s.access))
}
