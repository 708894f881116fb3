package sas

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A sealed key is sealedPrefix and the base64 of a nonce, the key under AES-256-GCM, and its tag. The key's owner is the additional data, so
// the text opens for no other owner.
//
// The nonce is an HMAC of owner and key. Sealing the same key again thus gives the same text: a repeated request changes nothing, and a grant
// knows by a comparison whether its key is still there. Only equal inputs share a nonce.

const sealedPrefix = "$aes-gcm$"

// MinSecretBytes is the size of the shortest secret.
const MinSecretBytes = 32

// processSecret is the default of Options.Secret.
var processSecret = sync.OnceValue(func() []byte { return []byte(NewKey()) })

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
	const create = true
	s, err := v.loadSealer(create)
	if err != nil {
		return "", errcode.Errorf(errcode.Precondition, "cannot encrypt a key of %s: %v", o, err)
	}
	mac := hmac.New(sha256.New, s.nonceKey)
	mac.Write([]byte(string(o) + "\x00" + key))
	size := s.NonceSize()
	nonce := mac.Sum(nil)[:size:size]
	return sealedPrefix + base64.RawStdEncoding.EncodeToString(s.Seal(nonce, nonce, []byte(key), []byte(o))), nil
}

func (v *Verifier) open(o owner, sealed string) (string, error) {
	const create = false
	s, err := v.loadSealer(create)
	if err != nil {
		return "", errcode.Errorf(errcode.Precondition, "cannot decrypt a key of %s: %v", o, err)
	}
	text, ok := strings.CutPrefix(sealed, sealedPrefix)
	if b, err := base64.RawStdEncoding.DecodeString(text); ok && err == nil && len(b) >= s.NonceSize() {
		if key, err := s.Open(nil, b[:s.NonceSize()], b[s.NonceSize():], []byte(o)); err == nil {
			return string(key), nil
		}
	}
	return "", errcode.Errorf(errcode.Precondition,
		"cannot decrypt a key of %s: it was copied from elsewhere, or encrypted with another file than this node's auth.encryptionKeyFile; restore that file, or set the key again", o)
}

// A sealer has the keys that follow from the secret.
type sealer struct {
	cipher.AEAD
	nonceKey []byte
}

// loadSealer reads the secret, until that has succeeded once.
func (v *Verifier) loadSealer(create bool) (*sealer, error) {
	if s := v.sealer.Load(); s != nil {
		return s, nil
	}
	secret, err := v.o.Secret(create)
	if err != nil {
		return nil, err
	}
	const keyBytes = 32
	keys, err := hkdf.Key(sha256.New, secret, nil, "turnstone shared access keys", 2*keyBytes)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(keys[:keyBytes])
	if err != nil {
		return nil, err
	}
	s := &sealer{nonceKey: keys[keyBytes:]}
	if s.AEAD, err = cipher.NewGCM(block); err != nil {
		return nil, err
	}
	v.sealer.Store(s)
	return s, nil
}
