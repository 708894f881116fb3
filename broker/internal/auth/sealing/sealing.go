// Package sealing encrypts the secrets that the broker must read again, and so cannot hash: shared access keys, and the passwords,
// tokens and keys of links and rules. Package sas and the catalogue call it, and package server has the files of its keys.
//
// A sealed text is Prefix and the base64 of a nonce, the secret under AES-256-GCM, and its tag. The secret's owner is the additional data,
// so the text opens for no other owner.
//
// The nonce is an HMAC of owner and secret. Sealing the same secret again thus gives the same text: a repeated request changes nothing, and
// a grant knows by a comparison whether its key is still there. Only equal inputs share a nonce.
package sealing

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
)

// Prefix begins every sealed text.
const Prefix = "$aes-gcm$"

// MinKeyBytes is the size of the shortest encryption key.
const MinKeyBytes = 32

// Keys are the encryption keys of a node.
type Keys interface {
	// Read returns the keys, of which the first one seals. With create, it generates one if there is none. It does not wait for peers.
	Read(create bool) ([][]byte, error)
	// Share returns when there is a key that the other members have too.
	Share() error
}

// A FixedKey is the Keys of a broker that has no files.
type FixedKey []byte

// Read returns the key.
func (k FixedKey) Read(bool) ([][]byte, error) { return [][]byte{k}, nil }

// Share does nothing.
func (FixedKey) Share() error { return nil }

var processKey = sync.OnceValue(func() FixedKey { return FixedKey(rand.Text() + rand.Text()) })

// A Sealer seals and opens secrets. Its methods are safe for concurrent use.
type Sealer struct {
	keys    Keys
	ciphers atomic.Pointer[[]keyCipher] // nil until the keys were read
}

// New returns a sealer. Nil stands for a random key that ends with the process.
func New(keys Keys) *Sealer {
	if keys == nil {
		keys = processKey()
	}
	return &Sealer{keys: keys}
}

// Prepare precedes Seal for a text that other members must open. It may wait for them.
func (s *Sealer) Prepare() error { return s.keys.Share() }

// Seal returns the stored form of a secret. The text of its owner is a part of the stored format.
func (s *Sealer) Seal(owner, secret string) (string, error) {
	const create = true
	all, err := s.load(create)
	if err != nil {
		return "", err
	}
	c := all[0]
	mac := hmac.New(sha256.New, c.nonceKey)
	mac.Write([]byte(owner + "\x00" + secret))
	size := c.NonceSize()
	nonce := mac.Sum(nil)[:size:size]
	return Prefix + base64.RawStdEncoding.EncodeToString(c.Seal(nonce, nonce, []byte(secret), []byte(owner))), nil
}

var errOtherKey = errors.New("it was copied from elsewhere, or sealed with an encryption key that this node lacks: " +
	"name that key's file, in its original encoding, in auth.encryptionKeyFile, or copy it into the data directory as encryption-old.key, or write the secret again")

// Open is the reverse of Seal. If no known key fits, it reads the keys again.
func (s *Sealer) Open(owner, sealed string) (string, error) {
	if known := s.ciphers.Load(); known != nil {
		if secret, err := open(*known, owner, sealed); err == nil {
			return secret, nil
		}
	}
	const create = false
	all, err := s.load(create)
	if err != nil {
		return "", err
	}
	return open(all, owner, sealed)
}

func open(all []keyCipher, owner, sealed string) (string, error) {
	text, ok := strings.CutPrefix(sealed, Prefix)
	b, err := base64.RawStdEncoding.DecodeString(text)
	if !ok || err != nil || len(b) < all[0].NonceSize() {
		return "", errOtherKey
	}
	for _, c := range all {
		if secret, err := c.Open(nil, b[:c.NonceSize()], b[c.NonceSize():], []byte(owner)); err == nil {
			return string(secret), nil
		}
	}
	return "", errOtherKey
}

// A keyCipher has the keys that follow from an encryption key.
type keyCipher struct {
	cipher.AEAD
	nonceKey []byte
}

func (s *Sealer) load(create bool) ([]keyCipher, error) {
	keys, err := s.keys.Read(create)
	if err != nil {
		return nil, err
	}
	all := make([]keyCipher, len(keys))
	for i, key := range keys {
		if all[i], err = cipherOf(key); err != nil {
			return nil, err
		}
	}
	s.ciphers.Store(&all)
	return all, nil
}

func cipherOf(key []byte) (c keyCipher, err error) {
	const keyBytes = 32
	derived, err := hkdf.Key(sha256.New, key, nil, "turnstone shared access keys", 2*keyBytes)
	if err != nil {
		return c, err
	}
	block, err := aes.NewCipher(derived[:keyBytes])
	if err != nil {
		return c, err
	}
	c.nonceKey = derived[keyBytes:]
	c.AEAD, err = cipher.NewGCM(block)
	return c, err
}
