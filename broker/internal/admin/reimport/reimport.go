// Package reimport tells which entries of a file have changed since the broker imported it last, so that a start does not undo what
// administrators have changed meanwhile. Package server calls it for the files of the configuration.
//
// The record of a file is in the catalogue, and so is replicated and backed up with the objects that it describes. It is written after
// them: an interrupted import is repeated.
//
// The members of a cluster may have different versions of a file. So each member has its own record beside the shared one, and an entry
// has changed only if it differs from both.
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

// A table is a stored record, and the rows that it will have after the import.
type table struct {
	hub     *hub.Hub
	source  string
	first   object.Object // the first part; it has no revision if there is no record
	parts   int
	stored  map[id]digest
	current map[id]digest
}

func openTable(h *hub.Hub, source string) (*table, error) {
	t := &table{hub: h, source: source, stored: make(map[id]digest), current: make(map[id]digest)}
	for ; ; t.parts++ {
		o, exists := h.Catalog().Get(t.keyOf(t.parts))
		if !exists {
			return t, nil
		}
		if t.parts == 0 {
			t.first = o
		}
		if err := t.read(o); err != nil {
			return nil, fmt.Errorf("%s is no record of an import: start without the file, and delete it: %w", o.Key, err)
		}
	}
}

// A Record compares a file with the entries that were imported last. It serves one import.
type Record struct {
	*table        // the shared one
	own    *table // nil on a standalone node
	logins []id   // the file's users and permissions
}

// Open reads the record of a source, such as "definitions", and compares it with the entries that the source has now. Member is the
// name of this member of a cluster, and empty on a standalone node.
func Open(h *hub.Hub, source, member string, entries map[object.Key]Entry) (*Record, error) {
	shared, err := openTable(h, source)
	if err != nil {
		return nil, err
	}
	r := &Record{table: shared}
	if member != "" {
		if r.own, err = openTable(h, fmt.Sprintf("%s@%x", source, idOf(object.Key{Name: member}))); err != nil {
			return nil, err
		}
	}
	for k, e := range entries {
		r.compare(k, e)
		if k.Kind == object.KindUser || k.Kind == object.KindPermission {
			r.logins = append(r.logins, idOf(k))
		}
	}
	if r.hasOwn() {
		for key, d := range r.stored {
			_, had := r.own.stored[key]
			if _, has := r.own.current[key]; !had && !has { // it is in the file of another member
				r.current[key] = d
			}
		}
	}
	return r, nil
}

// hasOwn reports whether this member has recorded an import. Until then, the shared record stands for its own.
func (r *Record) hasOwn() bool { return r.own != nil && r.own.parts > 0 && r.Exists() }

// compare sets the current rows of an entry. The shared row takes only what has changed in this member's file.
func (r *Record) compare(k object.Key, e Entry) {
	key := idOf(k)
	shared, isShared := r.stored[key]
	next := digestOf(e, shared)
	r.current[key] = next
	if r.own == nil {
		return
	}
	is := next
	was, had := r.own.stored[key]
	if was.Salt != [8]byte{} && was.Salt != next.Salt {
		is = digestOf(e, was)
	}
	r.own.current[key] = is
	if !had || !r.hasOwn() {
		return
	}
	if !isShared { // the file of another member has lost it
		if is == was || k.Kind == object.KindUser && is.Secret == was.Secret {
			delete(r.current, key)
		}
		return
	}
	if is.Settings == was.Settings {
		next.Settings = shared.Settings
	}
	if is.Secret == was.Secret {
		next.Secret, next.Salt = shared.Secret, shared.Salt
	}
	r.current[key] = next
}

func (t *table) keyOf(part int) object.Key {
	return object.Key{Kind: object.KindGlobalParameter, Name: definitions.RecordPrefix + t.source + "." + strconv.Itoa(part)}
}

func (t *table) read(o object.Object) error {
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
		t.stored[next.ID], p.Rows = next.Digest, p.Rows[n:]
	}
	return nil
}

// Exists reports whether an import of the source has begun before.
func (r *Record) Exists() bool { return r.parts > 0 }

// Changed reports whether an entry is new or differs.
func (r *Record) Changed(k object.Key) bool { return r.stored[idOf(k)] != r.current[idOf(k)] }

// Lost reports whether an object that the file does not state must be deleted. The file of another member may have brought it.
func (r *Record) Lost(k object.Key) bool { return !r.hasOwn() || r.Changed(k) }

// Begin must precede the changes of objects. It fails with errcode.Unavailable if this node has read an outdated record. With
// wasImported, the users and permissions of a source without a record count as imported as they are now.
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
	adopted := make(map[id]digest)
	if wasImported {
		for _, key := range r.logins {
			adopted[key] = r.current[key]
		}
	}
	if r.own != nil {
		clear(r.own.stored) // it is older than the shared record
	}
	return r.write(ctx, adopted)
}

// Postpone leaves an entry for the next start, since it could not be applied.
func (r *Record) Postpone(k object.Key) {
	r.restore(idOf(k), r.stored)
	if r.hasOwn() {
		r.own.restore(idOf(k), r.own.stored)
	} else if r.own != nil {
		r.own.restore(idOf(k), r.stored)
	}
}

func (t *table) restore(key id, from map[id]digest) {
	if former, exists := from[key]; exists {
		t.current[key] = former
	} else {
		delete(t.current, key)
	}
}

// Commit records that the entries were imported.
func (r *Record) Commit(ctx context.Context) error {
	if err := r.commit(ctx); err != nil || r.own == nil {
		return err
	}
	return r.own.commit(ctx)
}

func (t *table) commit(ctx context.Context) error {
	if t.parts > 0 && maps.Equal(t.stored, t.current) {
		return nil
	}
	return t.write(ctx, t.current)
}

// write stores digests. The number of parts only doubles, and the last part is written first, so that a row is in its new part before
// it leaves the former.
func (t *table) write(ctx context.Context, digests map[id]digest) error {
	n := max(t.parts, 1)
	for n*rowsPerPart < len(digests) {
		n *= 2
	}
	parts := make([]part, n)
	parts[0].Revision = t.hub.Catalog().Revision()
	for _, key := range slices.SortedFunc(maps.Keys(digests), func(a, b id) int { return slices.Compare(a[:], b[:]) }) {
		p := &parts[binary.BigEndian.Uint64(key[:])%uint64(n)]
		p.Rows, _ = binary.Append(p.Rows, binary.BigEndian, row{key, digests[key]}) // a row has a fixed size
	}
	for i, p := range slices.Backward(parts) {
		value, invalid := json.Marshal(p)
		o, err := object.New(object.KindGlobalParameter, "", t.keyOf(i).Name, object.GlobalParameterSpec{Value: value})
		if err = cmp.Or(invalid, err); err != nil {
			return err
		}
		if err := t.apply(ctx, object.Change{Object: o}); err != nil {
			return err
		}
	}
	t.parts, t.stored = n, digests
	return nil
}

func (t *table) apply(ctx context.Context, c object.Change) error {
	results, err := t.hub.Apply(ctx, catalog.Anyone, []object.Change{c}, hub.ApplyOptions{})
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
