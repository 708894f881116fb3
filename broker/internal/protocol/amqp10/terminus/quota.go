package terminus

import (
	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
)

// quotaKey is the termini of a virtual host, or those of a user there.
type quotaKey struct {
	host, user string
	ofUser     bool
}

// SetLifetime sets how long a terminus lives, within the limits for those that outlive their connections. Bound means that
// its queue is deleted with the connection. So is everything of a container without an id.
func (r *Registry[C, L]) SetLifetime(t *Terminus[C, L], c Client, l Lifetime, bound bool) error {
	if (bound || t.Name.Container.Value().ID == "") && l.Lasts() {
		l = Lifetime{Policy: frame.ExpireConnectionClose}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if l.Lasts() && !t.counted {
		if err := r.checkQuotaLocked(c); err != nil {
			return err
		}
	}
	r.countLocked(t, l.Lasts())
	t.Lifetime, t.Bound = l, bound
	t.host, t.access, t.origin = c.Host, c.Access.Presuming(), c.Origin
	return nil
}

// checkQuotaLocked returns an error if there is no room for one more.
func (r *Registry[C, L]) checkQuotaLocked(c Client) error {
	host, user := c.Host.Name(), c.Access.User()
	if n := r.lasting[quotaKey{host: host}]; n >= c.Limits.SuspendedLinks {
		return fault.Link(frame.ResourceLimitExceeded, "vhost '%s' has %d links and dynamic nodes that outlive their connections, as many as limits.suspendedLinks allows", host, n)
	}
	if n := r.lasting[quotaKey{host, user, true}]; n >= c.Limits.SuspendedLinksPerUser {
		return fault.Link(frame.ResourceLimitExceeded, "user '%s' has %d links and dynamic nodes that outlive their connections, as many as limits.suspendedLinksPerUser allows", user, n)
	}
	return nil
}

// countLocked counts a terminus that may outlive its connection, or stops counting it.
func (r *Registry[C, L]) countLocked(t *Terminus[C, L], lasts bool) {
	switch at := t.Name.Container.Value(); {
	case lasts && !t.counted:
		r.addLocked(at.Host, at.User, 1)
	case !lasts && t.counted:
		r.addLocked(at.Host, at.User, -1)
	}
	t.counted = lasts
}

func (r *Registry[C, L]) addLocked(host, user string, n int) {
	for _, key := range [...]quotaKey{{host: host}, {host, user, true}} {
		if r.lasting[key] += n; r.lasting[key] == 0 {
			delete(r.lasting, key)
		}
	}
}
