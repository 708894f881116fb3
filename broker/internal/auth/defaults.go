package auth

import (
	"fmt"
	"slices"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/ambient"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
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

// AcceptsDefaults reports whether a default password of a user is right when it comes from a peer.
func (a *Authority) AcceptsDefaults(from Credentials) bool {
	switch c := a.config().Auth; {
	case isLoopback(from.Peer):
		return true
	case c.DefaultPasswords == config.DefaultPasswordsNetwork:
		return ambient.Sender{Peer: from.Peer, Relayed: from.Relayed}.InOwnNetwork()
	case c.DefaultPasswords == config.DefaultPasswordsBootstrap:
		return slices.ContainsFunc(c.BootstrapUsers, func(u config.BootstrapUser) bool { return u.Name == from.User })
	default:
		return c.DefaultPasswords == config.DefaultPasswordsAlways
	}
}

// isNear reports whether a peer counts as local for the guest of a broker without users.
func (a *Authority) isNear(from Credentials) bool {
	return isLoopback(from.Peer) || a.config().Auth.DefaultPasswords == config.DefaultPasswordsNetwork && a.AcceptsDefaults(from)
}

// errDefaultPassword returns why a default password is refused. It is for the log: the peer learns no more than with a
// wrong one.
func errDefaultPassword(user string) error {
	return fmt.Errorf("the password is a well-known default of user %q, which is accepted from loopback addresses only, or with "+
		"auth.defaultPasswords: network from the broker's own networks, and not through a proxy, a foreign host name or a foreign page: "+
		"set another password, or auth.defaultPasswords: always, or the variable TURNSTONE_DEFAULT_PASSWORDS=always", user)
}

// When guest creates the first user, and that is no administrator, guest becomes a user of the catalogue itself: no other user could
// manage the broker. The salt of its hash tells this kept guest from a user of the same name that an administrator has created or given a password.

const keptGuestSalt = "turnstone: guest"

// KeptGuest returns the spec of the kept guest.
func KeptGuest(scramIterations int) (spec object.UserSpec, err error) {
	e := encoded{memory: costMemory, time: costTime, threads: costThreads, salt: []byte(keptGuestSalt)}
	e.hash = e.sum(GuestName, hashBytes)
	spec.PasswordHash, spec.Tags = e.String(), []string{catalog.TagAdministrator}
	spec.Scram, err = ScramKeys(GuestName, scramIterations, nil)
	return spec, err
}

// KeepsGuest reports whether the kept guest exists.
func (a *Authority) KeepsGuest() bool {
	u, _ := a.find(GuestName)
	return u != nil && u.keptGuest
}

func isKeptGuest(name, hash string) bool {
	if name != GuestName {
		return false
	}
	e, err := parse(hash)
	return err == nil && string(e.salt) == keptGuestSalt
}
