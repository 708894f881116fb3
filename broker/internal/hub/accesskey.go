package hub

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/auth/sas"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// SharedAccess returns the verifier of shared access signatures and their keys.
func (h *Hub) SharedAccess() *sas.Verifier { return h.sharedAccess }

// keyring is the hub as it finds and stores shared access keys.
type keyring struct{ *Hub }

// lookUp is a sas.Lookup.
func (h keyring) lookUp(vhost, path string) (name string, metadata map[string]any, ok bool) {
	v, err := h.VirtualHost(vhost)
	if err != nil {
		return "", nil, false
	}
	n, _, ok := v.lookUpAnyCase(path)
	metadata, _ = n.Arguments[object.Metadata].(map[string]any)
	return n.Name, metadata, ok
}

// isQueue reports whether an entity is a queue.
func (h keyring) isQueue(vhost, name string) bool {
	v, err := h.VirtualHost(vhost)
	if err != nil {
		return false
	}
	n, _, _ := v.lookUpAnyCase(name)
	return n.Queue != nil
}

// seal returns changes in which the keys of users are encrypted, so that they reach no other node and no log in clear. It leaves invalid
// changes to the catalogue, which refuses them one by one.
func (h keyring) seal(changes []object.Change) ([]object.Change, error) {
	changes = slices.Clone(changes)
	for i, c := range changes {
		if !isUser(c) || c.Delete != "" || catalog.CheckForm(c) != nil {
			continue
		}
		u, err := object.Decode[object.UserSpec](c.Object)
		if err != nil || u.PrimaryKey == "" && u.SecondaryKey == "" {
			continue
		}
		err = cmp.Or(h.sealKey(c.Name, &u.PrimaryKey, &u.SealedKeys.Primary), h.sealKey(c.Name, &u.SecondaryKey, &u.SealedKeys.Secondary))
		if err == nil {
			changes[i].Spec, err = json.Marshal(u)
		}
		if err != nil {
			return nil, err
		}
	}
	return changes, nil
}

// sealKey moves a valid key of a user to its sealed form.
func (h keyring) sealKey(user string, key, sealed *string) (err error) {
	if object.CheckAccessKey(*key) == nil {
		*sealed, err = h.sharedAccess.SealForUser(user, *key)
		*key = ""
	}
	return err
}
