package object

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"math/bits"
)

// Canonical returns the object's spec in the form that is compared: fields in the order of the spec type, unset ones gone,
// passwords left out or hidden. Two specs that mean the same have the same canonical bytes. Unknown fields and kinds are errors.
func (o Object) Canonical() ([]byte, error) {
	if form := o.Kind.row().canonical; form != nil {
		return form(o)
	}
	return nil, fmt.Errorf("%s: kind %q does not exist; there are %v", o.Key, o.Kind, AllKinds)
}

func canonical[T any](o Object) ([]byte, error) {
	spec, err := Decode[T](o)
	if err != nil {
		return nil, err
	}
	switch s := any(&spec).(type) { // passwords are never returned nor compared
	case *UserSpec:
		s.Password, s.PasswordHash, s.Scram, s.NoPassword, s.OverlapSeconds, s.Previous = "", "", nil, false, 0, nil
		s.PrimaryKey, s.SecondaryKey, s.NoKeys, s.SealedKeys = "", "", false, SealedKeys{}
	case interface{ omitUncompared() }:
		s.omitUncompared()
	case interface{ HideSecrets() }:
		s.HideSecrets()
	}
	return json.Marshal(spec)
}

// Buckets is how many parts the objects of a kind are divided into, by Key.Bucket, so that a caller that finds two digests
// different need not compare all objects.
const Buckets = 256

// Sum identifies its input; a set's Sum is that of its members, added up, so that a change of one member changes it without
// reading the others. It does not protect against an attacker who constructs objects with a certain sum.
type Sum struct{ hi, lo uint64 }

// sumOf returns the first half of a SHA-256 over the parts, each with its length before it.
func sumOf(parts ...string) Sum {
	h := sha256.New()
	for _, part := range parts {
		var n [8]byte
		binary.BigEndian.PutUint64(n[:], uint64(len(part)))
		h.Write(n[:])
		io.WriteString(h, part) //nolint:errcheck // a hash takes everything
	}
	return firstHalf([sha256.Size]byte(h.Sum(nil)))
}

// SumOf identifies some bytes.
func SumOf(b []byte) Sum { return firstHalf(sha256.Sum256(b)) }

func firstHalf(hash [sha256.Size]byte) Sum {
	return Sum{binary.BigEndian.Uint64(hash[:]), binary.BigEndian.Uint64(hash[8:])}
}

// Add returns the sum with another one in it, Sub the sum without it. Both are modulo 2^128.
func (s Sum) Add(o Sum) Sum {
	lo, carry := bits.Add64(s.lo, o.lo, 0)
	hi, _ := bits.Add64(s.hi, o.hi, carry)
	return Sum{hi, lo}
}

// Sub returns the reverse of Add.
func (s Sum) Sub(o Sum) Sum {
	lo, borrow := bits.Sub64(s.lo, o.lo, 0)
	hi, _ := bits.Sub64(s.hi, o.hi, borrow)
	return Sum{hi, lo}
}

// String returns the sum as a digest: 32 hexadecimal digits.
func (s Sum) String() string { return fmt.Sprintf("%016x%016x", s.hi, s.lo) }

// Sum identifies a key.
func (k Key) Sum() Sum { return sumOf(string(k.Kind), k.VirtualHost, k.Name) }

// Bucket returns the part of its kind in which an object is: the first byte of its key's sum.
func (k Key) Bucket() int { return k.Sum().Bucket() }

// Bucket of the sum of a key.
func (s Sum) Bucket() int { return int(s.hi >> 56) }

// Sum identifies the wanted state of an object: its key, its ref and its canonical spec take part; owner, revision, id and
// passwords do not.
func (o Object) Sum() (Sum, error) {
	spec, err := o.Canonical()
	if err != nil {
		return Sum{}, err
	}
	return sumOf(string(o.Kind), o.VirtualHost, o.Name, o.Ref, string(spec)), nil
}

// Digest returns a short text that is equal for equal sets of objects in any order: the sum of their sums. An empty set has
// a digest too.
func Digest(objects []Object) (string, error) {
	var total Sum
	for _, o := range objects {
		s, err := o.Sum()
		if err != nil {
			return "", err
		}
		total = total.Add(s)
	}
	return total.String(), nil
}
