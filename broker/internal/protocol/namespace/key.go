package namespace

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/auth/sas"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A Key is an authorization rule of a queue or topic.
type Key struct {
	Name   string
	Rights []string // Send, Listen and Manage
	// Primary and Secondary are in clear. In a change, an empty one keeps the present key, or else gets a random one.
	Primary, Secondary string
}

// The fields of an entry of object.AccessKeys.
const (
	fieldName      = "name"
	fieldRights    = "rights"
	fieldPrimary   = "primary"
	fieldSecondary = "secondary"
)

func checkKeys(keys []Key) error {
	const maxName = 256
	if len(keys) > sas.MaxAccessKeys {
		return invalid("an entity must not have more than %d authorization rules", sas.MaxAccessKeys)
	}
	isUnknown := func(right string) bool { return right != "Send" && right != "Listen" && right != "Manage" }
	for i, k := range keys {
		switch {
		case k.Name == "" || len(k.Name) > maxName || strings.ContainsFunc(k.Name, isUnfitInName):
			return invalid("KeyName must have 1 to %d letters, digits, periods, hyphens and underscores", maxName)
		case slices.ContainsFunc(keys[:i], func(o Key) bool { return strings.EqualFold(o.Name, k.Name) }):
			return invalid("two authorization rules have the KeyName '%s'", k.Name)
		case len(k.Rights) == 0 || len(k.Rights) > 3 || slices.ContainsFunc(k.Rights, isUnknown):
			return invalid("the authorization rule '%s' needs some of the rights Send, Listen and Manage", k.Name)
		}
	}
	return nil
}

// sealedKeys returns the entries of object.AccessKeys. Their keys are encrypted.
func (e *Entity) sealedKeys() (keys []Key) {
	entries, _ := e.metadata()[object.AccessKeys].([]any)
	for _, entry := range entries[:min(len(entries), sas.MaxAccessKeys)] {
		t, _ := entry.(map[string]any)
		keys = append(keys, Key{textIn(t, fieldName), textsIn(t, fieldRights), textIn(t, fieldPrimary), textIn(t, fieldSecondary)})
	}
	return keys
}

// mayHoldKeys returns why the user must not know the keys of an entity: a key would let it do what its permissions do not.
func (ns Namespace) mayHoldKeys(e *Entity) error {
	if ns.own {
		return nil
	}
	return cmp.Or(ns.MayManage(e), ns.Access.Read(e.resource(), e.Name), ns.maySend(ns.Access, e))
}

// Keys returns the authorization rules of an entity. Keys that the user must not know, or that cannot be decrypted, are empty.
func (ns Namespace) Keys(e *Entity) []Key {
	keys := e.sealedKeys()
	shown := len(keys) > 0 && ns.mayHoldKeys(e) == nil
	for i := range keys {
		for _, key := range [...]*string{&keys[i].Primary, &keys[i].Secondary} {
			sealed := *key
			if *key = ""; shown {
				*key, _ = ns.Hub.SharedAccess().Open(ns.Host.Name(), e.Name, sealed) // the verifier logs such a key when a client needs it
			}
		}
	}
	return keys
}

// setKeys replaces the keys in the metadata of an entity.
func (ns Namespace) setKeys(e *Entity, m object.Arguments, keys []Key) error {
	present := e.sealedKeys()
	var entries []any
	for _, k := range keys {
		var old Key
		if i := slices.IndexFunc(present, func(o Key) bool { return o.Name == k.Name }); i >= 0 {
			old = present[i]
		}
		var primary, secondary error
		k.Primary, primary = ns.seal(e, k.Primary, old.Primary)
		k.Secondary, secondary = ns.seal(e, k.Secondary, old.Secondary)
		if err := cmp.Or(primary, secondary); err != nil {
			return err
		}
		if !reflect.DeepEqual(k, old) {
			if err := ns.mayHoldKeys(e); err != nil {
				return err
			}
		}
		entries = append(entries, map[string]any{fieldName: k.Name, fieldRights: listOf(k.Rights), fieldPrimary: k.Primary, fieldSecondary: k.Secondary})
	}
	if delete(m, object.AccessKeys); entries != nil {
		m[object.AccessKeys] = entries
	}
	return nil
}

// seal returns the stored form of a key that replaces a sealed one, which may be empty.
func (ns Namespace) seal(e *Entity, key, old string) (string, error) {
	if key == "" && old != "" {
		return old, nil
	}
	if err := ns.mayHoldKeys(e); err != nil { // or the answer would tell whether a guess is right
		return "", err
	}
	return ns.Hub.SharedAccess().Seal(ns.Host.Name(), e.Name, cmp.Or(key, sas.NewKey()))
}
