package auth

import (
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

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
	a.mu.RLock()
	defer a.mu.RUnlock()
	return a.keepsGuestLocked()
}

func (a *Authority) keepsGuestLocked() bool {
	u := a.users[GuestName]
	return u != nil && u.keptGuest
}

func isKeptGuest(name, hash string) bool {
	if name != GuestName {
		return false
	}
	e, err := parse(hash)
	return err == nil && string(e.salt) == keptGuestSalt
}
