package auth

import (
	"crypto/md5"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/base64"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// imported are the ways in which other brokers store a password, by how their stored form begins here.
var imported = map[string]func(encoded, password string) bool{
	object.HashRabbitSHA256: rabbit(func(b []byte) []byte { s := sha256.Sum256(b); return s[:] }),
	object.HashRabbitSHA512: rabbit(func(b []byte) []byte { s := sha512.Sum512(b); return s[:] }),
	object.HashRabbitMD5:    rabbit(func(b []byte) []byte { s := md5.Sum(b); return s[:] }),
	object.HashMosquitto:    verifyMosquitto,
}

const rabbitSalt = 4 // bytes

// rabbit returns the verification of RabbitMQ's hashes: the base64 of a salt and the sum of salt and password. RabbitMQ refuses
// empty passwords, although hashes of them exist.
func rabbit(sum func([]byte) []byte) func(encoded, password string) bool {
	return func(encoded, password string) bool {
		raw, err := base64.StdEncoding.DecodeString(encoded)
		if err != nil || len(raw) <= rabbitSalt || password == "" {
			return false
		}
		salted := append(raw[:rabbitSalt:rabbitSalt], password...)
		return subtle.ConstantTimeCompare(sum(salted), raw[rabbitSalt:]) == 1
	}
}

// verifyMosquitto verifies 6$SALT$SUM, where the sum is SHA-512 of password and salt, and 7$ITERATIONS$SALT$SUM, which is PBKDF2 with
// HMAC-SHA-512. Salt and sum are in base64.
func verifyMosquitto(encoded, password string) bool {
	part := strings.Split(encoded, "$")
	// Mosquitto's passwords have no zero byte. HMAC pads its key with them, so that a default password followed by one would match.
	if len(part) < 3 || strings.Contains(password, "\x00") {
		return false
	}
	salt, err := base64.StdEncoding.DecodeString(part[len(part)-2])
	if err != nil {
		return false
	}
	want, err := base64.StdEncoding.DecodeString(part[len(part)-1])
	if err != nil || len(want) != sha512.Size {
		return false
	}
	switch {
	case part[0] == "6" && len(part) == 3:
		sum := sha512.Sum512(append([]byte(password), salt...))
		return subtle.ConstantTimeCompare(sum[:], want) == 1
	case part[0] == "7" && len(part) == 4:
		iterations, err := strconv.Atoi(part[1])
		if err != nil || iterations < 1 || iterations > object.MaxMosquittoIterations {
			return false
		}
		sum, err := pbkdf2.Key(sha512.New, password, salt, iterations, sha512.Size)
		return err == nil && subtle.ConstantTimeCompare(sum, want) == 1
	}
	return false
}
