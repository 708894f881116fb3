package object

import (
	"errors"
	"fmt"
	"strings"
)

// Tags are the tags that open the admin API to a user. Other tags are stored, and grant nothing.
var Tags = []string{"administrator", "monitoring", "management", "policymaker"}

// IsTagOfVirtualHosts reports whether a tag applies only to the virtual hosts in which its user has a permission.
func IsTagOfVirtualHosts(tag string) bool { return tag == "management" || tag == "policymaker" }

// How the stored forms of passwords begin. The broker makes those of argon2id; RabbitMQ's come with its definitions: the
// base64 of four bytes of salt and the sum of salt and password follows. Mosquitto's come with its password files, whose form follows:
// 6$SALT$SUM or 7$ITERATIONS$SALT$SUM.
const (
	HashArgon2id     = "$argon2id$"
	HashRabbitSHA256 = "$rabbit-sha256$"
	HashRabbitSHA512 = "$rabbit-sha512$"
	HashRabbitMD5    = "$rabbit-md5$"
	HashMosquitto    = "$mosquitto$"
	HashArtemis      = "$artemis$" // ITERATIONS:SALT:SUM follows, as in artemis-users.properties
)

// MaxMosquittoIterations bounds the cost of a hash of Mosquitto.
const MaxMosquittoIterations = 1_000_000

// HashPrefixes lists them.
var HashPrefixes = []string{HashArgon2id, HashRabbitSHA256, HashRabbitSHA512, HashRabbitMD5, HashMosquitto, HashArtemis}

// LongestOverlap is for how many seconds a password may be right beside the one that took its place.
const LongestOverlap = 30 * 24 * 60 * 60

// SaltsOf returns the keys of SCRAM whose salts those of a new password must have: as long as both are valid, one salt must
// do for both, since a client gets one before it shows which password it has.
func (s UserSpec) SaltsOf(present UserSpec) []string {
	if s.OverlapSeconds == 0 {
		return nil
	}
	return present.Scram
}

// Bounds of patterns of client ids.
const (
	maxClientIDs    = 64
	longestClientID = 1024 // bytes of a pattern
)

// checkClientIDs returns an error if the patterns of a user are invalid.
func checkClientIDs(patterns []string) error {
	if len(patterns) > maxClientIDs {
		return fmt.Errorf("there are %d patterns, the maximum is %d", len(patterns), maxClientIDs)
	}
	for i, p := range patterns {
		switch {
		case p == "":
			return fmt.Errorf("pattern %d is empty: write * for any", i)
		case len(p) > longestClientID:
			return fmt.Errorf("pattern %d is %d bytes long, the maximum is %d", i, len(p), longestClientID)
		case strings.ContainsRune(p, 0):
			return errors.New("a client id has no NUL")
		}
	}
	return nil
}

// CheckLogin returns an error if a request's former passwords or patterns of client ids are invalid.
func (s UserSpec) CheckLogin() error {
	if s.Previous != nil {
		return errors.New("previous is read-only: set overlapSeconds with a new password")
	}
	if s.OverlapSeconds < 0 || s.OverlapSeconds > LongestOverlap {
		return fmt.Errorf("overlapSeconds: %d is not within 0 and %d", s.OverlapSeconds, LongestOverlap)
	}
	if err := checkClientIDs(s.ClientIDs); err != nil {
		return fmt.Errorf("clientIds: %w", err)
	}
	return nil
}
