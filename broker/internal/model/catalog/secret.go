package catalog

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// From feature.Fates on, the stored spec of a link or a rule has its secrets hidden, so that no reader of the catalogue can pass them on.
// Its field "sealed" has the whole spec as it was written, encrypted. The secrets are thus sealed together with their destinations, and
// Open returns them for no other user, URL or trusted certificate.

// A Sealer encrypts secrets; see package sealing.
type Sealer interface {
	Seal(owner, secret string) (sealed string, err error)
	Open(owner, sealed string) (secret string, err error)
}

// SealWith sets the sealer. A draft without one stores secrets as they are written.
func (d *Draft) SealWith(s Sealer) { d.sealer = s }

// sealOwner returns the text that ties a sealed spec to its object. It is a part of the stored format.
func sealOwner(k object.Key) string {
	return fmt.Sprintf("%s %+q in vhost %+q", k.Kind, k.Name, k.VirtualHost)
}

// A secretSpec is the spec of a link or a rule.
type secretSpec struct {
	spec interface {
		HideSecrets()
		Check() error
	}
	sealed *string
	// restore is RestoreSecrets for an encoded spec; nil is none.
	restore func(stored []byte) error
}

func decodeSecretSpec(o *object.Object) (secretSpec, error) {
	if o.Kind == object.KindLink {
		s, err := object.Decode[object.LinkSpec](*o)
		return secretSpec{&s, &s.Sealed, restoring(s.RestoreSecrets)}, err
	}
	s, err := object.Decode[object.RuleSpec](*o)
	return secretSpec{&s, &s.Sealed, restoring(s.RestoreSecrets)}, err
}

func restoring[S any](restore func(stored S) error) func([]byte) error {
	return func(encoded []byte) error {
		var stored S
		if encoded != nil {
			if err := json.Unmarshal(encoded, &stored); err != nil {
				return err
			}
		}
		return restore(stored)
	}
}

// HasPlainSecrets reports whether an object is a link or a rule with secrets that are neither hidden nor sealed.
func HasPlainSecrets(o *object.Object) bool {
	if !o.Kind.HasSecrets() {
		return false
	}
	s, err := decodeSecretSpec(o)
	if err != nil {
		return false
	}
	*s.sealed = ""
	written := encode(s.spec)
	s.spec.HideSecrets()
	return !bytes.Equal(written, encode(s.spec))
}

// Open returns a link or a rule with its secrets. After an error they are still hidden.
func Open(o object.Object, with Sealer) (object.Object, error) {
	s, err := decodeSecretSpec(&o)
	if err != nil || *s.sealed == "" {
		return o, err
	}
	if with == nil {
		return o, fmt.Errorf("cannot decrypt the secrets of %s without an encryption key", o.Key)
	}
	written, err := with.Open(sealOwner(o.Key), *s.sealed)
	if err == nil {
		err = s.restore([]byte(written))
	}
	if err != nil {
		return o, fmt.Errorf("cannot decrypt the secrets of %s: %w", o.Key, err)
	}
	*s.sealed = ""
	o.Spec = encode(s.spec)
	return o, nil
}

// RestoreSecrets gives a wanted link or rule the secrets that it has hidden. They come from its own sealed form, which an export has, or
// else from the stored object, which may be nil.
func RestoreSecrets(wanted, stored *object.Object, with Sealer) error {
	opened, unopened := Open(*wanted, with)
	s, err := decodeSecretSpec(&opened)
	if err != nil {
		return err
	}
	var before []byte
	if stored != nil {
		if o, err := Open(*stored, with); err == nil {
			before = o.Spec
		} else {
			unopened = err
		}
	}
	if err := s.restore(before); err != nil {
		return cmp.Or(unopened, err)
	}
	*s.sealed = ""
	wanted.Spec = encode(s.spec)
	return s.spec.Check() // a new certificate may not fit the stored key
}

// seal gives an object with its secrets the form in which it is stored. A stored form with the same meaning stays, whichever key has sealed it.
func (d *Draft) seal(o *object.Object) error {
	if d.sealer == nil || d.allowed < feature.Fates || !HasPlainSecrets(o) {
		return nil
	}
	if before := d.get(o.Key); before != nil && !HasPlainSecrets(before) {
		if opened, err := Open(*before, d.sealer); err == nil && bytes.Equal(opened.Spec, o.Spec) {
			o.Spec = before.Spec
			return nil
		}
	}
	s, err := decodeSecretSpec(o)
	if err != nil {
		return err
	}
	s.spec.HideSecrets()
	if *s.sealed, err = d.sealer.Seal(sealOwner(o.Key), string(o.Spec)); err != nil {
		return fmt.Errorf("cannot encrypt the secrets of %s: %w", o.Key, err)
	}
	o.Spec = encode(s.spec)
	return nil
}

// SealStored plans the sealed form of some objects that were stored with plain secrets. The draft has no changes when none is left.
func (d *Draft) SealStored() error {
	var plain []object.Object
	for _, kind := range []object.Kind{object.KindLink, object.KindRule} {
		for o := range d.byKind[kind] {
			if HasPlainSecrets(o) {
				plain = append(plain, *o)
			}
		}
	}
	slices.SortFunc(plain, func(a, b object.Object) int { return a.Compare(b.Key) })
	for size := 0; len(plain) > 0 && size < maxSpec; plain = plain[1:] {
		o := plain[0]
		if err := d.seal(&o); err != nil || HasPlainSecrets(&o) {
			return err
		}
		o.Revision, o.ID = 0, 0
		d.put(o, nil)
		size += len(o.Spec)
	}
	return nil
}

// HadPlainSecrets reports whether any object has had plain secrets since the state was made or restored, so that its log or its
// checkpoint has them too.
func (s *State) HadPlainSecrets() bool { return s.hadPlainSecrets }

// sealedBytes returns how much of an exported spec is its sealed form, which repeats a spec of at most maxSpec bytes in base 64.
func sealedBytes(spec []byte) int {
	var exported struct{ Sealed string }
	if len(spec) <= maxSpec || json.Unmarshal(spec, &exported) != nil {
		return 0
	}
	return min(len(exported.Sealed), 2*maxSpec)
}
