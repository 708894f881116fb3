package topology

import (
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// namedHash returns a hash with the prefix that names its algorithm. The Secrets of RabbitMQ's operator have bare hashes: the
// base64 of a salt and a sum, whose length determines the algorithm.
func namedHash(hash string) string {
	const salt = 4 // bytes
	switch raw, err := base64.StdEncoding.DecodeString(hash); {
	case err != nil:
	case len(raw) == salt+sha256.Size:
		return object.HashRabbitSHA256 + base64.StdEncoding.EncodeToString(raw)
	case len(raw) == salt+sha512.Size:
		return object.HashRabbitSHA512 + base64.StdEncoding.EncodeToString(raw)
	}
	return hash
}
