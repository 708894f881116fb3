// Package reimport tells which entries of a file have changed since the broker imported it last, so that a start does not undo what
// administrators have changed meanwhile. Package server calls it for the files of the configuration.
//
// The record of a file is in the catalogue, and so is replicated and backed up with the objects that it describes. It is written after
// them: an interrupted import is repeated.
package reimport

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"golang.org/x/crypto/argon2"

	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// An Entry is what a file says about one object.
type Entry struct {
	Settings []byte // without secrets
	Hashes   []byte // salted hashes of passwords
	Secrets  []byte // plain text
}

// An id stands for the key of an object.
type id [8]byte

func idOf(k object.Key) id {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q%q%q", k.Kind, k.VirtualHost, k.Name))
	return id(sum[:])
}

// A digest stands for an entry. It is no help in guessing a password: plain text passes through Argon2id, and a hash contributes only 32
// bits, which every guess matches with some salt, since the shortest salt has as many and is not stored.
type digest struct {
	Settings [8]byte
	Secret   [4]byte
	Salt     [8]byte
}

// The costs of Argon2id.
const passes, memoryKiB, lanes = 2, 19 << 10, 1

// digestOf returns the digest of an entry. It can be compared with the former digest, which may be zero.
func digestOf(e Entry, former digest) (d digest) {
	secret := e.Hashes
	if len(e.Secrets) > 0 {
		if d.Salt = former.Salt; d.Salt == [8]byte{} {
			rand.Read(d.Salt[:])
		}
		secret = argon2.IDKey(slices.Concat(e.Hashes, e.Secrets), d.Salt[:], passes, memoryKiB, lanes, sha256.Size)
	}
	ofSettings, ofSecret := sha256.Sum256(e.Settings), sha256.Sum256(secret)
	d.Settings, d.Secret = [8]byte(ofSettings[:]), [4]byte(ofSecret[:])
	return d
}

// A row is the stored form of a digest.
type row struct {
	ID     id
	Digest digest
}

// A part is the value of one global parameter.
type part struct {
	Rows []byte `json:"rows"`
	// Revision is set in the first part, so that this part changes whenever the record does.
	Revision uint64 `json:"revision,omitempty"`
}

// rowsPerPart is the highest average of a part's rows. The size of a global parameter leaves room for half as many again.
const rowsPerPart = 4096

// A Record compares a file with the entries that were imported last. It serves one import.
type Record struct {
	hub     *hub.Hub
	source  string
	first   object.Object // the first part; it has no revision if there is no record
	parts   int
	stored  map[id]digest
	current map[id]digest // of the file
}

// Open reads the record of a source, such as "definitions", and compares it with the entries that the source has now.
func Open(h *hub.Hub, source string, entries map[object.Key]Entry) (*Record, error) {
	r := &Record{hub: h, source: source, stored: make(map[id]digest), current: make(map[id]digest, len(entries))}
	for ; ; r.parts++ {
		o, exists := h.Catalog().Get(r.keyOf(r.parts))
		if !exists {
			break
		}
		if r.parts == 0 {
			r.first = o
		}
		if err := r.read(o); err != nil {
			return nil, fmt.Errorf("%s is no record of an import: start without the file, and delete it: %w", o.Key, err)
		}
	}
	for k, e := range entries {
		r.current[idOf(k)] = digestOf(e, r.stored[idOf(k)])
	}
	return r, nil
}

func (r *Record) keyOf(part int) object.Key {
	return object.Key{Kind: object.KindGlobalParameter, Name: definitions.RecordPrefix + r.source + "." + strconv.Itoa(part)}
}

func (r *Record) read(o object.Object) error {
	var p part
	if err := json.Unmarshal(catalog.Stored[object.GlobalParameterSpec](&o).Value, &p); err != nil {
		return err
	}
	for len(p.Rows) > 0 {
		var next row
		n, err := binary.Decode(p.Rows, binary.BigEndian, &next)
		if err != nil {
			return err
		}
		r.stored[next.ID], p.Rows = next.Digest, p.Rows[n:]
	}
	return nil
}

// Exists reports whether an import of the source has begun before.
func (r *Record) Exists() bool { return r.parts > 0 }

// Changed reports whether an entry is new or differs.
func (r *Record) Changed(k object.Key) bool { return r.stored[idOf(k)] != r.current[idOf(k)] }

// Begin must precede the changes of objects. It fails with errcode.Unavailable if this node has read an outdated record. With
// wasImported, a source without a record counts as imported as it is now.
func (r *Record) Begin(ctx context.Context, wasImported bool) error {
	if r.Exists() && maps.Equal(r.stored, r.current) {
		return nil
	}
	check := object.Change{Object: object.Object{Key: r.keyOf(0), Spec: r.first.Spec}, IfRevision: &r.first.Revision}
	if !r.Exists() {
		check.Delete = object.DeleteAlways
	}
	if err := r.apply(ctx, check); err != nil || r.Exists() {
		return err
	}
	if wasImported {
		return r.write(ctx, maps.Clone(r.current))
	}
	return r.write(ctx, make(map[id]digest))
}

// Postpone leaves an entry for the next start, since it could not be applied.
func (r *Record) Postpone(k object.Key) {
	if former, exists := r.stored[idOf(k)]; exists {
		r.current[idOf(k)] = former
	} else {
		delete(r.current, idOf(k))
	}
}

// Commit records that the entries were imported.
func (r *Record) Commit(ctx context.Context) error {
	if maps.Equal(r.stored, r.current) {
		return nil
	}
	return r.write(ctx, r.current)
}

// write stores digests. The number of parts only doubles, and the last part is written first, so that a row is in its new part before
// it leaves the former.
func (r *Record) write(ctx context.Context, digests map[id]digest) error {
	n := max(r.parts, 1)
	for n*rowsPerPart < len(digests) {
		n *= 2
	}
	parts := make([]part, n)
	parts[0].Revision = r.hub.Catalog().Revision()
	for _, key := range slices.SortedFunc(maps.Keys(digests), func(a, b id) int { return slices.Compare(a[:], b[:]) }) {
		p := &parts[binary.BigEndian.Uint64(key[:])%uint64(n)]
		p.Rows, _ = binary.Append(p.Rows, binary.BigEndian, row{key, digests[key]}) // a row has a fixed size
	}
	for i, p := range slices.Backward(parts) {
		value, invalid := json.Marshal(p)
		o, err := object.New(object.KindGlobalParameter, "", r.keyOf(i).Name, object.GlobalParameterSpec{Value: value})
		if err = cmp.Or(invalid, err); err != nil {
			return err
		}
		if err := r.apply(ctx, object.Change{Object: o}); err != nil {
			return err
		}
	}
	r.parts, r.stored = n, digests
	return nil
}

func (r *Record) apply(ctx context.Context, c object.Change) error {
	results, err := r.hub.Apply(ctx, catalog.Anyone, []object.Change{c}, hub.ApplyOptions{})
	if err != nil {
		return fmt.Errorf("record the import: %w", err)
	}
	switch results[0].Reason {
	case "":
		return nil
	case object.ReasonChanged, object.ReasonUnavailable:
		return errcode.Errorf(errcode.Unavailable, "cannot record the import: %s", results[0].Message)
	}
	return fmt.Errorf("cannot record the import: %s", results[0].Message)
}
