// Package document keeps versioned values in the shards, and changes them in transactions. Devices, their credentials, their states and
// their jobs are all documents.
//
// The owner in a key decides about the shard, so a transaction covers the documents of one owner. Keys are listed by collection, over all
// owners. A second collection therefore serves as an index that changes together with its documents.
//
// Only keys and positions are in memory. engine/shard/document.go has the leader's side of a transaction.
package document

import (
	"errors"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// A Key names a document in a virtual host. Its parts have no NUL.
type Key struct{ Collection, Owner, Name string }

// A Document is a value with its key.
type Document struct {
	Key
	Version uint64
	Time    int64 // of the last change, in milliseconds since 1970
	Body    []byte
	// Notes are what the collection keeps beside the body.
	Notes []byte
}

const (
	// MaxBytes bounds the body and the notes of a document together.
	MaxBytes = 256 << 10
	// maxKeyBytes bounds the parts of a key together.
	maxKeyBytes = 1024

	separator = "\x00"
)

// String returns the key as a shard has it. Such strings have the order of collection, owner and name.
func (k Key) String() string { return k.Collection + separator + k.Owner + separator + k.Name }

// ParseKey is the reverse of Key.String.
func ParseKey(s string) (k Key) {
	k.Collection, s, _ = strings.Cut(s, separator)
	k.Owner, k.Name, _ = strings.Cut(s, separator)
	return k
}

func checkKey(s string) error {
	if len(s) > maxKeyBytes || strings.Count(s, separator) != 2 {
		return errcode.Errorf(errcode.Invalid, "the names of a document must have at most %d bytes together, and no NUL", maxKeyBytes)
	}
	return nil
}

var errMalformed = errors.New("the value of a document is malformed")

// The value in a shard's record is: version uvarint | time uvarint | body text | notes text.
func (d *Document) value() []byte {
	const head = 32
	out := codec.AppendNumbers(make([]byte, 0, head+len(d.Body)+len(d.Notes)), d.Version, uint64(d.Time))
	return codec.AppendText(codec.AppendText(out, d.Body), d.Notes)
}

// setValue is the reverse of value. The document aliases the bytes.
func (d *Document) setValue(value []byte) error {
	in := codec.NewReader(value, errMalformed)
	d.Version, d.Time, d.Body, d.Notes = in.Uvarint(), int64(in.Uvarint()), in.Bytes(), in.Bytes()
	return in.Err()
}
