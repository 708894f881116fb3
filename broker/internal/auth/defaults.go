package auth

import (
	"fmt"
	"net/netip"
	"slices"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/config"
)

// defaultPasswords are the passwords that message brokers and their container images come with, by user. Scanners of the
// Internet try them first, and definitions of RabbitMQ mostly have the first of them.
var defaultPasswords = map[string][]string{
	GuestName: {GuestName},                   // RabbitMQ, Qpid
	"admin":   {"admin", "public", "hivemq"}, // ActiveMQ, EMQX, HiveMQ
	"artemis": {"artemis"},                   // ActiveMQ Artemis
	"system":  {"manager"},                   // ActiveMQ
	"user":    {"user", "bitnami"},           // ActiveMQ, Bitnami's image of RabbitMQ
}

// IsDefaultPassword reports whether a password is well known for a user of this name.
func IsDefaultPassword(user, password string) bool {
	return slices.Contains(defaultPasswords[user], password)
}

// isDefaultHash returns a function that reports whether a hash is that of a default password of the user. It verifies the
// hash once, when it is called first: SCRAM shows the broker no password.
func isDefaultHash(user, hash string) func() bool {
	return sync.OnceValue(func() bool {
		return slices.ContainsFunc(defaultPasswords[user], func(password string) bool { return Verify(hash, password) })
	})
}

// acceptsDefaults reports whether a default password of a user is right when it comes from an address.
func (a *Authority) acceptsDefaults(user string, peer netip.Addr) bool {
	c := a.config().Auth
	first := slices.ContainsFunc(c.BootstrapUsers, func(u config.BootstrapUser) bool { return u.Name == user })
	return isLoopback(peer) || c.DefaultPasswords == config.DefaultPasswordsAlways || c.DefaultPasswords == config.DefaultPasswordsBootstrap && first
}

// errDefaultPassword returns why a default password is refused. It is for the log: the peer learns no more than with a
// wrong one.
func errDefaultPassword(user string) error {
	return fmt.Errorf("the password is a well-known default of user %q, which is accepted from loopback addresses only: set another password, or auth.defaultPasswords: always", user)
}
