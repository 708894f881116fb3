package object

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"strings"
)

// SealedKeys are the stored, encrypted forms of a user's shared access keys.
type SealedKeys struct {
	Primary   string `json:"primary,omitempty"`
	Secondary string `json:"secondary,omitempty"`
}

// The bounds of a shared access key, in bytes. Whoever sees a signature can try keys at leisure, so a key must not be short.
const (
	minAccessKey = 16
	maxAccessKey = 256
)

// NewAccessKey returns a random shared access key: 256 bits in base64.
func NewAccessKey() string {
	var random [32]byte
	rand.Read(random[:])
	return base64.StdEncoding.EncodeToString(random[:])
}

// CheckAccessKey returns an error if a text cannot be a shared access key. The error does not have the text.
func CheckAccessKey(key string) error {
	isUnfit := func(r rune) bool { return r <= ' ' || r > '~' || r == ';' } // for a connection string
	if len(key) < minAccessKey || len(key) > maxAccessKey || strings.ContainsFunc(key, isUnfit) {
		return fmt.Errorf("a shared access key must have %d to %d characters of printable ASCII, without spaces and semicolons", minAccessKey, maxAccessKey)
	}
	return nil
}

// ConnectionString returns the text with which a client of Azure Service Bus finds a broker at HOST or HOST:PORT, and signs with a key.
// With plain, its AMQP connections have no TLS.
func ConnectionString(address, name, key string, plain bool) string {
	text := "Endpoint=sb://" + address + ";SharedAccessKeyName=" + name + ";SharedAccessKey=" + key
	if plain {
		text += ";UseDevelopmentEmulator=true;"
	}
	return text
}

// AccessKeys is the entry of Metadata with the keys of a queue or topic. It is a list of tables with a "name", "rights" (a list of Send,
// Listen and Manage), and "primary" and "secondary", which the broker has encrypted.
const AccessKeys = "accessKeys"
