package rabbitapi

import (
	"cmp"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func userKey(name string) object.Key { return object.Key{Kind: object.KindUser, Name: name} }

func userOf(u entry[object.UserSpec]) fields {
	algorithm, hash := definitions.ExportedHash(u.spec.PasswordHash)
	return fields{
		"name": u.Name, "tags": append([]string{}, u.spec.Tags...), "password_hash": hash, "hashing_algorithm": algorithm,
		"limits": fieldsOf(definitions.UserLimits(u.spec)),
	}
}

func whoami(r *request) error {
	source, backend := r.caller.ExternalSource(), "internal"
	switch {
	case source == nil:
	case source.Token != nil:
		backend = "oauth2"
	case source.LDAP != nil:
		backend = "ldap"
	case source.HTTP != nil:
		backend = "http"
	}
	return r.reply(fields{"name": r.caller.User(), "tags": r.caller.Tags(), "auth_backend": "rabbit_auth_backend_" + backend, "is_internal_user": source == nil})
}

func (c *catalogue) usersWithoutPermissions(r *request) ([]entry[object.UserSpec], error) {
	users, err := entries[object.UserSpec](c, r, object.KindUser)
	if err != nil {
		return nil, err
	}
	permissions, err := c.permissions(r)
	if err != nil {
		return nil, err
	}
	permitted := make(map[string]bool)
	for _, p := range permissions {
		permitted[p.Name] = true
	}
	return slices.DeleteFunc(users, func(u entry[object.UserSpec]) bool { return permitted[u.Name] }), nil
}

// userSettings are the body of a PUT. A field that is missing leaves its setting as it is.
type userSettings struct {
	Password  *string           `json:"password"`
	Hash      *string           `json:"password_hash"`
	Algorithm string            `json:"hashing_algorithm"`
	Tags      *definitions.Tags `json:"tags"`
	// Administrator stands for that tag in old scripts, which send no tags.
	Administrator boolean     `json:"administrator"`
	Limits        limitValues `json:"limits"`
}

func (c *catalogue) putUser(r *request) error {
	var body userSettings
	if err := r.decode(r.administrator(), &body); err != nil {
		return err
	}
	return r.stored(edit(c, r, userKey(r.path["user"]), func(spec *object.UserSpec, exists bool) error {
		if body.Tags != nil {
			spec.Tags = *body.Tags
		} else if body.Administrator {
			spec.Tags = []string{string(management.Administrator)}
		}
		for name, value := range body.Limits {
			if err := limitUser(spec, name, value); err != nil {
				return err
			}
		}
		return body.setPassword(spec, exists)
	}))
}

// setPassword turns a stored spec into a request with the password of the settings. An empty password removes the password.
func (s *userSettings) setPassword(spec *object.UserSpec, exists bool) (err error) {
	stored := spec.PasswordHash
	keepPassword(spec)
	password, hash := *cmp.Or(s.Password, new("")), *cmp.Or(s.Hash, new(""))
	switch {
	case password != "" && hash != "":
		return refusal("both_password_and_password_hash_are_provided", "password and password_hash exclude each other")
	case password != "":
		spec.Password = password
	case hash == "":
		spec.NoPassword = !exists || s.Password != nil || s.Hash != nil
	case strings.HasPrefix(hash, "$"): // in this broker's form, which base64 never is
		spec.PasswordHash = hash
	default:
		if spec.PasswordHash, err = definitions.StoredHash(s.Algorithm, hash); err != nil {
			return badRequest("password_hash: %v", err)
		}
	}
	if spec.PasswordHash == stored {
		spec.PasswordHash = "" // the keys of SCRAM stay
	}
	return nil
}

// keepPassword turns a stored spec into a request that does not change the password.
func keepPassword(spec *object.UserSpec) { spec.PasswordHash, spec.Scram, spec.Previous = "", nil, nil }

// deleteUsers ignores users that do not exist.
func (c *catalogue) deleteUsers(r *request) error {
	var body struct {
		Users []string `json:"users"`
	}
	if err := r.decode(r.administrator(), &body); err != nil {
		return err
	}
	slices.Sort(body.Users)
	var changes []object.Change
	for _, name := range slices.Compact(body.Users) {
		changes = append(changes, deletionOf(userKey(name)))
	}
	c.editing.Lock()
	defer c.editing.Unlock()
	_, err := c.apply(r, changes...)
	return r.done(err)
}
