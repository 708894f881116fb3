package auth

import (
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// An artemisHash is ITERATIONS:SALT:SUM, which is PBKDF2 with HMAC-SHA-1. Salt and sum are hexadecimal.
type artemisHash struct {
	iterations int
	salt, sum  []byte
}

// maxArtemisIterations bounds the cost of such a hash, whose sum takes up to four runs.
const maxArtemisIterations = 250_000

var errArtemisForm = errors.New("the hash does not have the form ITERATIONS:SALT:SUM of Artemis' default codec")

func parseArtemis(encoded string) (h artemisHash, err error) {
	const shortestSum, longestSum = 16, 64
	part := strings.Split(encoded, ":")
	if len(part) != 3 {
		return h, errArtemisForm
	}
	var errs [3]error
	h.iterations, errs[0] = strconv.Atoi(part[0])
	h.salt, errs[1] = hex.DecodeString(part[1])
	h.sum, errs[2] = hex.DecodeString(part[2])
	if errors.Join(errs[:]...) != nil || h.iterations < 1 || h.iterations > maxArtemisIterations || len(h.sum) < shortestSum || len(h.sum) > longestSum {
		return h, errArtemisForm
	}
	return h, nil
}

func verifyArtemis(encoded, password string) bool {
	h, err := parseArtemis(encoded)
	if err != nil || strings.Contains(password, "\x00") { // see verifyMosquitto
		return false
	}
	sum, err := pbkdf2.Key(sha1.New, password, h.salt, h.iterations, len(h.sum))
	return err == nil && subtle.ConstantTimeCompare(sum, h.sum) == 1
}

// ImportArtemisHash returns the stored form of what Artemis writes between ENC( and ), or an error if no password could match it.
func ImportArtemisHash(hash string) (stored string, err error) {
	if _, err := parseArtemis(hash); err != nil {
		return "", err
	}
	return object.HashArtemis + hash, nil
}
