package sas

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// EmulatorKey is the well-known key whose name is auth.EmulatorKeyName.
const EmulatorKey = "SAS_KEY_VALUE"

// MaxAccessKeys is how many entries of object.AccessKeys count.
const MaxAccessKeys = 12

// A holder is the owner of a key that a peer has proved.
type holder struct {
	principal auth.Principal
	rights    Right
	hasKey    func() bool // see Grant
}

// A search looks for the key that a peer has.
type search struct {
	*Verifier
	name   string
	proves func(key string) bool
	damage error // of a key that does not open
}

// findHolder returns the holder of the key that has the credentials' user name and passes a test. It looks at the user or the emulator, and then at
// the entities along a path, from its end.
func (v *Verifier) findHolder(c auth.Credentials, path string, proves func(key string) bool) (holder, error) {
	s := search{Verifier: v, name: c.User, proves: proves}
	user, keys, isUser := v.o.Authority.UserKeys(s.name)
	if sealed := s.proven(userOwner(s.name), keys.Primary, keys.Secondary); sealed != "" {
		return holder{user, allRights, func() bool {
			_, now, _ := v.o.Authority.UserKeys(c.User)
			return sealed == now.Primary || sealed == now.Secondary
		}}, nil
	}
	if !isUser && s.name == auth.EmulatorKeyName && proves(EmulatorKey) {
		p, err := v.o.Authority.EmulatorPrincipal(c)
		return holder{principal: p, rights: allRights}, err
	}
	vhost := cmp.Or(c.VirtualHost, v.o.Config().ServiceBus.DefaultVirtualHost())
	for ; path != ""; path = path[:max(strings.LastIndexByte(path, '/'), 0)] {
		if h, ok := s.inEntity(vhost, path); ok {
			return h, nil
		}
	}
	return holder{}, s.refusal()
}

// UserOf returns the user of a name if one of its keys passes a test. It serves signatures of other kinds.
func (v *Verifier) UserOf(name string, proves func(key string) bool) (auth.Principal, error) {
	s := search{Verifier: v, name: name, proves: proves}
	user, keys, _ := v.o.Authority.UserKeys(name)
	if s.proven(userOwner(name), keys.Primary, keys.Secondary) == "" {
		return auth.Principal{}, s.refusal()
	}
	return user, nil
}

// refusal returns the error of a search that has found no key.
func (s *search) refusal() error {
	why := "the key or its signature is wrong, or there is no such key"
	refusal := &auth.Failure{Err: auth.OpenRefusal("%s", why), Why: why}
	if s.damage != nil {
		refusal.Why = s.damage.Error()
	}
	return refusal
}

// inEntity looks at the keys of the entity at a path.
func (s *search) inEntity(vhost, path string) (holder, bool) {
	v, name := s.Verifier, s.name
	entity, r := v.ruleOf(vhost, path, name)
	sealed := s.proven(entityOwner(vhost, entity), r.keys[:]...)
	if sealed == "" {
		return holder{}, false
	}
	return holder{auth.EntityPrincipal(vhost, entity, name, v.o.IsQueue(vhost, entity)), r.rights, func() bool {
		_, now := v.ruleOf(vhost, entity, name)
		return slices.Contains(now.keys[:], sealed) && now.rights.Has(r.rights)
	}}, true
}

// proven returns the one among the sealed keys of an owner that the peer has; empty for none.
func (s *search) proven(o owner, sealedKeys ...string) (found string) {
	for _, sealed := range sealedKeys {
		if sealed == "" {
			continue
		}
		key, err := s.open(o, sealed)
		if err != nil {
			s.damage = err
			if minute := time.Now().Unix() / 60; s.logged.Swap(minute) != minute {
				s.o.Logger.Error("clients cannot log in with a shared access key", "error", err)
			}
		} else if s.proves(key) {
			found = sealed
		}
	}
	return found
}

// A rule is an entry of object.AccessKeys.
type rule struct {
	rights Right
	keys   [2]string // sealed
}

// ruleOf returns the name of the entity at a path, and its rule of a name. Clients can write anything into the metadata, so the rule is zero
// unless it is well-formed and gives a right.
func (v *Verifier) ruleOf(vhost, path, name string) (entity string, r rule) {
	entity, metadata, ok := v.o.Lookup(vhost, path)
	if !ok {
		return "", rule{}
	}
	entries, _ := metadata[object.AccessKeys].([]any)
	for _, entry := range entries[:min(len(entries), MaxAccessKeys)] {
		table, _ := entry.(map[string]any)
		if own, ok := table["name"].(string); !ok || own != name {
			continue
		}
		rights, _ := table["rights"].([]any)
		for _, right := range rights {
			text, _ := right.(string)
			r.rights |= rightsByName[text]
		}
		if r.rights != 0 {
			r.keys[0], _ = table["primary"].(string)
			r.keys[1], _ = table["secondary"].(string)
		}
		break
	}
	return entity, r
}
