package metadata

import (
	"context"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// passwords has the results of the slow work of a plan, hashing and verifying, which is done before the plan blocks
// other changes. Missing results, for users that changed meanwhile, are computed when the plan needs them.
type passwords struct {
	iterations int                   // of SCRAM
	hashes     map[string][]string   // by password: each is used once, so that no two users share a salt
	keys       map[string][][]string // of SCRAM, likewise, by password and salts
	right      map[[2]string]bool    // by hash and password
}

// preparePasswords hashes and verifies the passwords of changes. It fails if ctx ends before that is done: the plan would
// otherwise do the rest while it blocks all other changes.
func (s writer) preparePasswords(ctx context.Context, changes []object.Change) (*passwords, error) {
	p := &passwords{
		iterations: s.o.ScramIterations(),
		hashes:     make(map[string][]string), keys: make(map[string][][]string), right: make(map[[2]string]bool),
	}
	for _, c := range changes {
		if c.Kind != object.KindUser || c.Delete != "" {
			continue
		}
		wanted, err := object.Decode[object.UserSpec](c.Object)
		if err != nil || wanted.Password == "" {
			continue // the plan reports the error
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if err := p.prepare(s.user(c.Key), wanted); err != nil {
			return p, nil // the plan meets the error again
		}
	}
	return p, nil
}

// prepare computes the hash and keys for a plan that gives a user a password.
func (p *passwords) prepare(present, wanted object.UserSpec) error {
	password := wanted.Password
	known := present.PasswordHash != "" && p.verify(present.PasswordHash, password)
	if !known {
		made, err := auth.Hash(password)
		if err != nil {
			return err
		}
		p.hashes[password] = append(p.hashes[password], made)
	}
	if known && len(present.Scram) > 0 {
		return nil
	}
	var salts []string
	if !known {
		salts = wanted.SaltsOf(present)
	}
	keys, err := auth.ScramKeys(password, p.iterations, salts)
	if err != nil {
		return err
	}
	of := keysOf(password, salts)
	p.keys[of] = append(p.keys[of], keys)
	return nil
}

// user returns the stored spec of a user; the zero spec if there is no such user.
func (s writer) user(k object.Key) object.UserSpec {
	o, ok := s.Get(k)
	if !ok {
		return object.UserSpec{}
	}
	spec, err := object.Decode[object.UserSpec](o)
	if err != nil {
		panic("catalogue has an invalid object: " + err.Error())
	}
	return spec
}

func (p *passwords) hash(password string) (string, error) {
	made := p.hashes[password]
	if len(made) == 0 {
		return auth.Hash(password)
	}
	p.hashes[password] = made[1:]
	return made[0], nil
}

// keysOf returns the map key for a password with given salts.
func keysOf(password string, salts []string) string {
	return strings.Join(append([]string{password}, salts...), "\x00")
}

func (p *passwords) scramKeys(password string, salts []string) ([]string, error) {
	of := keysOf(password, salts)
	made := p.keys[of]
	if len(made) == 0 {
		return auth.ScramKeys(password, p.iterations, salts)
	}
	p.keys[of] = made[1:]
	return made[0], nil
}

func (p *passwords) verify(hash, password string) bool {
	k := [2]string{hash, password}
	right, ok := p.right[k]
	if !ok {
		right = auth.Verify(hash, password)
		p.right[k] = right
	}
	return right
}
