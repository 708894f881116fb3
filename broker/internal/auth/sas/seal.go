package sas

import (
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// NewKey returns a random key.
func NewKey() string { return object.NewAccessKey() }

// An owner is the user or entity of a key, as errors name it. The text is a part of the stored format.
type owner string

func userOwner(name string) owner { return owner("user " + quoted(name)) }

func entityOwner(vhost, name string) owner {
	return owner("entity " + quoted(name) + " in vhost " + quoted(vhost))
}

// quoted quotes a name in a way that does not depend on the version of Unicode.
func quoted(name string) string { return fmt.Sprintf("%+q", name) }

// Seal returns the stored form of a key of a queue or topic. Entity is the name in the catalogue, in its exact case. The same arguments give the
// same text. A key that fails object.CheckAccessKey is errcode.Invalid.
func (v *Verifier) Seal(vhost, entity, key string) (sealed string, err error) {
	return v.seal(entityOwner(vhost, entity), key)
}

// Open is the reverse of Seal.
func (v *Verifier) Open(vhost, entity, sealed string) (key string, err error) {
	return v.open(entityOwner(vhost, entity), sealed)
}

// SealForUser is Seal for a key of a user.
func (v *Verifier) SealForUser(user, key string) (sealed string, err error) {
	return v.seal(userOwner(user), key)
}

func (v *Verifier) seal(o owner, key string) (string, error) {
	if err := object.CheckAccessKey(key); err != nil {
		return "", errcode.Errorf(errcode.Invalid, "%v", err)
	}
	var sealed string
	err := v.o.Sealer.Prepare()
	if err == nil {
		sealed, err = v.o.Sealer.Seal(string(o), key)
	}
	if err != nil {
		return "", errcode.Errorf(errcode.Precondition, "cannot encrypt a key of %s: %v", o, err)
	}
	return sealed, nil
}

func (v *Verifier) open(o owner, sealed string) (string, error) {
	key, err := v.o.Sealer.Open(string(o), sealed)
	if err != nil {
		return "", errcode.Errorf(errcode.Precondition, "cannot decrypt a key of %s: %v", o, err)
	}
	return key, nil
}
