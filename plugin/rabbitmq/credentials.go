package rabbitmq

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/plugin/manifest"
)

// The keys of the Secret from which RabbitMQ's operator imports a user's credentials. A hash has precedence over a password,
// and an empty hash means that the user has no password.
const (
	keyName     = "username"
	keyPassword = "password"
	keyHash     = "passwordHash"
)

func isSecret(d manifest.Document) bool { return d.APIVersion == "v1" && d.Kind == "Secret" }

// secret returns the keys of a Secret of the input, in the resource's namespace.
func (t *translation) secret(name string) (keys map[string]string, found bool) {
	i := slices.IndexFunc(t.secrets, func(d manifest.Document) bool { return d.Name == name && d.Namespace == t.meta.Namespace })
	if i < 0 { // a manifest without a namespace goes where the others go
		i = slices.IndexFunc(t.secrets, func(d manifest.Document) bool {
			return d.Name == name && (d.Namespace == "" || t.meta.Namespace == "")
		})
	}
	var s struct {
		Data       map[string][]byte `json:"data"`
		StringData map[string]string `json:"stringData"`
	}
	if i < 0 || json.Unmarshal(t.secrets[i].JSON, &s) != nil {
		return nil, false
	}
	keys = make(map[string]string)
	for key, value := range s.Data {
		keys[key] = string(value)
	}
	maps.Copy(keys, s.StringData)
	return keys, true
}

// credentials gives a user the name and the password of a Secret. The manifest refers to the Secret, and has none of its secrets.
func (t *translation) credentials(spec *v1.UserSpec, name string) {
	const field = "spec.importCredentialsSecret"
	keys, found := t.secret(name)
	if !found {
		spec.PasswordSecretRef = &v1.PasswordReference{Name: name, Key: keyPassword}
		t.skip(field, "Secret %s is not in the input, or cannot be read, so the user is called %q and has the password of the key %s: "+
			"if the Secret has another %s, or a %s, import it together with the User", name, t.meta.Name, keyPassword, keyName, keyHash)
		return
	}
	spec.Name = t.nameIn(cmp.Or(keys[keyName], t.meta.Name))
	generated := "the operator generates a password, in Secret " + t.meta.Name + "-user-credentials"
	switch hash, hashed := keys[keyHash]; {
	case hashed && hash == "":
		t.skip(field, "%s of Secret %s is empty, so the user had no password: %s; certificates need none", keyHash, name, generated)
	case hashed:
		spec.PasswordHashSecretRef = &v1.HashReference{Name: name, Key: keyHash}
		if _, err := definitions.StoredHash("", hash); err != nil {
			t.skip(field, "%s of Secret %s: %v: the User is not Ready until the key has the output of rabbitmqctl hash_password", keyHash, name, err)
		}
	case keys[keyPassword] == "":
		t.skip(field, "Secret %s has neither %s nor %s: %s", name, keyPassword, keyHash, generated)
	default:
		spec.PasswordSecretRef = &v1.PasswordReference{Name: name, Key: keyPassword}
	}
}
