package auth

import (
	"context"
	"crypto/md5"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"golang.org/x/crypto/argon2"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// identifyByPassword identifies a user of the catalogue, and guest while there is no user.
func (a *Authority) identifyByPassword(ctx context.Context, c Credentials) (Principal, error) {
	if IsDefaultPassword(c.User, c.Password) && !a.AcceptsDefaults(c) {
		// It is refused before it is compared: the time that this takes does not reveal whether it is right.
		return Principal{}, &Failure{Err: ErrCredentials, Why: errDefaultPassword(c.User).Error()}
	}
	u, alone := a.find(c.User)
	limit := a.config().Limits.AuthFailuresPerMin
	if a.verifier.known(u, c.Password) && !a.throttle.suspects(c, limit, time.Now()) {
		return u.principal(), nil
	}
	late, err := a.throttle.await(ctx, c, limit)
	if err != nil {
		return Principal{}, err
	}
	if late { // the user may have changed
		u, alone = a.find(c.User)
	}
	if alone && c.User == GuestName && subtle.ConstantTimeCompare([]byte(c.Password), []byte(GuestName)) == 1 {
		return guestPrincipal(a.isNear(c)), nil
	}
	p := a.verifier.proofOf(c.User, "", c.Password)
	if !a.throttle.isWrong(c, u, p, time.Now()) {
		ok := a.verifier.known(u, c.Password)
		if !ok {
			if ok, err = a.verifier.verify(ctx, c, u, late); err != nil {
				return Principal{}, err
			}
		}
		if ok && late {
			a.throttle.succeeded(c, time.Now())
		}
		if ok {
			return u.principal(), nil
		}
	}
	a.throttle.failed(c, u, p, time.Now())
	return Principal{}, refuse(c.User, "the password is wrong, or there is no such user")
}

// The cost of a new hash: 19 MiB and two passes, the least that OWASP recommends. Stored hashes include their own cost.
const (
	costMemory  = 19 << 10 // KiB
	costTime    = 2
	costThreads = 1
	saltBytes   = 16
	hashBytes   = 32
)

// The highest cost of a stored hash, since a request may bring one.
const (
	maxMemory = 256 << 10 // KiB
	maxTime   = 16
	maxBytes  = 128 // of salt and of hash
)

// Hash returns the stored form of a password: $argon2id$v=19$m=19456,t=2,p=1$salt$hash.
func Hash(password string) (string, error) {
	salt := make([]byte, saltBytes)
	rand.Read(salt)
	e := encoded{memory: costMemory, time: costTime, threads: costThreads, salt: salt}
	e.hash = e.sum(password, hashBytes)
	return e.String(), nil
}

// Verify reports whether a password matches a stored form. With argon2id it takes its time, and costMemory of memory; the
// forms that come from other brokers mostly take neither.
func Verify(hash, password string) bool {
	for begin, verify := range imported {
		if encoded, ok := strings.CutPrefix(hash, begin); ok {
			return verify(encoded, password)
		}
	}
	e, err := parse(hash)
	return err == nil && subtle.ConstantTimeCompare(e.sum(password, len(e.hash)), e.hash) == 1
}

type encoded struct {
	memory, time uint32
	threads      uint8
	salt, hash   []byte
}

// maxHashes is how many hashes of the usual cost the process computes at a time. More would speed up only a storm of different users.
const maxHashes = 4

// hashing bounds the memory of all hashes of the process, also for new passwords. A hash takes a unit for each costMemory
// that it needs, or else all units.
var hashing = struct {
	taking chan struct{} // a lock: two hashes that each held some of their units would wait for ever
	units  chan struct{}
}{make(chan struct{}, 1), make(chan struct{}, maxHashes)}

func (e encoded) sum(password string, n int) []byte {
	hashing.taking <- struct{}{}
	for range min((int(e.memory)+costMemory-1)/costMemory, maxHashes) {
		hashing.units <- struct{}{}
		defer func() { <-hashing.units }()
	}
	<-hashing.taking
	return argon2.IDKey([]byte(password), e.salt, e.time, e.memory, e.threads, uint32(n))
}

func (e encoded) String() string {
	b64 := base64.RawStdEncoding
	return fmt.Sprintf("$argon2id$v=%d$m=%d,t=%d,p=%d$%s$%s", argon2.Version, e.memory, e.time, e.threads, b64.EncodeToString(e.salt), b64.EncodeToString(e.hash))
}

var errForm = errors.New("password hash does not have the form $argon2id$v=19$m=…,t=…,p=…$salt$hash")

func parse(s string) (e encoded, err error) {
	part := strings.Split(s, "$")
	if len(part) != 6 || part[0] != "" || part[1] != "argon2id" || part[2] != fmt.Sprintf("v=%d", argon2.Version) {
		return e, errForm
	}
	if _, err := fmt.Sscanf(part[3], "m=%d,t=%d,p=%d", &e.memory, &e.time, &e.threads); err != nil {
		return e, errForm
	}
	if e.memory < 8 || e.memory > maxMemory || e.time < 1 || e.time > maxTime || e.threads < 1 {
		return e, fmt.Errorf("password hash with m=%d,t=%d,p=%d is outside the accepted range", e.memory, e.time, e.threads)
	}
	b64 := base64.RawStdEncoding
	if e.salt, err = b64.DecodeString(part[4]); err != nil || len(e.salt) > maxBytes {
		return e, errForm
	}
	if e.hash, err = b64.DecodeString(part[5]); err != nil || len(e.hash) < 16 || len(e.hash) > maxBytes {
		return e, errForm
	}
	return e, nil
}

// A PasswordStamp changes when the password of a user does.
type PasswordStamp [sha256.Size]byte

// PasswordStamp returns the stamp of a user; the zero stamp if there is no such user.
func (a *Authority) PasswordStamp(name string) PasswordStamp {
	if u, _ := a.find(name); u != nil {
		return sha256.Sum256([]byte(u.hash))
	}
	return PasswordStamp{}
}

// imported are the ways in which other brokers store a password, by how their stored form begins here.
var imported = map[string]func(encoded, password string) bool{
	object.HashRabbitSHA256: rabbit(func(b []byte) []byte { s := sha256.Sum256(b); return s[:] }),
	object.HashRabbitSHA512: rabbit(func(b []byte) []byte { s := sha512.Sum512(b); return s[:] }),
	object.HashRabbitMD5:    rabbit(func(b []byte) []byte { s := md5.Sum(b); return s[:] }),
	object.HashMosquitto:    verifyMosquitto,
	object.HashArtemis:      verifyArtemis,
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

// A mosquittoHash is 6$SALT$SUM, where the sum is SHA-512 of password and salt, or 7$ITERATIONS$SALT$SUM, which is PBKDF2 with
// HMAC-SHA-512. Salt and sum are in base64.
type mosquittoHash struct {
	iterations int // zero in the first form
	salt, sum  []byte
}

func parseMosquitto(encoded string) (h mosquittoHash, err error) {
	part := strings.Split(encoded, "$")
	switch {
	case part[0] == "6" && len(part) == 3:
	case part[0] == "7" && len(part) == 4:
		if h.iterations, err = strconv.Atoi(part[1]); err != nil || h.iterations < 1 || h.iterations > object.MaxMosquittoIterations {
			return h, fmt.Errorf("the iterations are no number from 1 to %d", object.MaxMosquittoIterations)
		}
	default:
		return h, errors.New("the hash has neither the form $6$SALT$SUM nor $7$ITERATIONS$SALT$SUM")
	}
	if h.salt, err = base64.StdEncoding.DecodeString(part[len(part)-2]); err != nil {
		return h, errors.New("the salt is not in base64")
	}
	if h.sum, err = base64.StdEncoding.DecodeString(part[len(part)-1]); err != nil || len(h.sum) != sha512.Size {
		return h, fmt.Errorf("the hash is not %d bytes in base64", sha512.Size)
	}
	return h, nil
}

func verifyMosquitto(encoded, password string) bool {
	h, err := parseMosquitto(encoded)
	// Mosquitto's passwords have no zero byte. HMAC pads its key with them, so that a default password followed by one would match.
	if err != nil || strings.Contains(password, "\x00") {
		return false
	}
	if h.iterations == 0 {
		sum := sha512.Sum512(append([]byte(password), h.salt...))
		return subtle.ConstantTimeCompare(sum[:], h.sum) == 1
	}
	sum, err := pbkdf2.Key(sha512.New, password, h.salt, h.iterations, sha512.Size)
	return err == nil && subtle.ConstantTimeCompare(sum, h.sum) == 1
}

// ImportMosquittoHash returns the stored form of a hash in Mosquitto's files, or an error if no password could match it.
func ImportMosquittoHash(hash string) (stored string, err error) {
	if strings.HasPrefix(hash, object.HashArgon2id) {
		_, err = parse(hash)
	} else {
		hash = strings.TrimPrefix(hash, "$")
		_, err = parseMosquitto(hash)
		hash = object.HashMosquitto + hash
	}
	if err != nil {
		return "", err
	}
	return hash, nil
}
