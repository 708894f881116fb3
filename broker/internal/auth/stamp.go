package auth

import "crypto/sha256"

// A PasswordStamp changes when the password of a user does.
type PasswordStamp [sha256.Size]byte

// PasswordStamp returns the stamp of a user; the zero stamp if there is no such user.
func (a *Authority) PasswordStamp(name string) PasswordStamp {
	if u, _ := a.find(name); u != nil {
		return sha256.Sum256([]byte(u.hash))
	}
	return PasswordStamp{}
}
