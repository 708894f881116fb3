package definitions

import (
	"crypto/md5"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"errors"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// argon2id is the algorithm of files that this broker wrote before it had a field for its own hashes.
const argon2id = "argon2id"

// rabbitHash is one of RabbitMQ's algorithms. A hash is the base64 of four bytes of salt and the sum.
type rabbitHash struct {
	name   string // in definitions
	prefix string // of the hash as it is stored here
	sum    int    // bytes
}

var rabbitHashes = []rabbitHash{
	{"rabbit_password_hashing_sha256", object.HashRabbitSHA256, sha256.Size},
	{"rabbit_password_hashing_sha512", object.HashRabbitSHA512, sha512.Size},
	{"rabbit_password_hashing_md5", object.HashRabbitMD5, md5.Size},
}

const rabbitSalt = 4 // bytes

// StoredHash returns a hash of definitions as it is stored here. Definitions from before RabbitMQ 3.6 do not name the
// algorithm: the length of the hash determines it.
func StoredHash(algorithm, hash string) (string, error) {
	if algorithm == argon2id {
		return hash, nil
	}
	raw, err := base64.StdEncoding.DecodeString(hash)
	if err != nil {
		return "", errors.New("the hash is damaged: it is not base64")
	}
	known := algorithm == ""
	for _, h := range rabbitHashes {
		known = known || algorithm == h.name
		if (algorithm == "" || algorithm == h.name) && len(raw) == rabbitSalt+h.sum {
			return h.prefix + hash, nil
		}
	}
	if !known {
		return "", fmt.Errorf("hashes of %s are not known", algorithm)
	}
	return "", fmt.Errorf("the hash is damaged: it has %d bytes", len(raw))
}

// ExportedHash is the reverse of StoredHash. A hash of an algorithm that RabbitMQ does not have is returned unchanged.
func ExportedHash(stored string) (algorithm, hash string) {
	u := userOf("", object.UserSpec{PasswordHash: stored})
	if u.OwnHash != "" {
		return argon2id, u.OwnHash
	}
	return u.Algorithm, u.Hash
}
