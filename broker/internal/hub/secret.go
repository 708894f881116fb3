package hub

import (
	"bytes"
	"context"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/auth/sealing"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Secrets is the hub as it keeps the secrets of links and rules.
type Secrets struct{ hub *Hub }

// Secrets returns the hub's secrets.
func (h *Hub) Secrets() Secrets { return Secrets{h} }

// Open is catalog.Open. Its result is for the link or the rule itself, and for no response.
func (s Secrets) Open(o object.Object) (object.Object, error) {
	opened, err := catalog.Open(o, s.hub.sealer)
	if err != nil {
		return o, errcode.Wrap(errcode.Precondition, err.Error(), err)
	}
	return opened, nil
}

// NeedKey reports whether any object has a sealed text: a link, a rule, or a user or an entity with shared access keys.
func (s Secrets) NeedKey() bool {
	all, _ := s.hub.metadata.List("", "")
	return slices.ContainsFunc(all, func(o object.Object) bool { return bytes.Contains(o.Spec, []byte(sealing.Prefix)) })
}

// LackKey reports whether a link or a rule has secrets that none of the node's keys opens.
func (s Secrets) LackKey() bool {
	return slices.ContainsFunc(s.holders(), func(o object.Object) bool {
		_, err := s.Open(o)
		return err != nil
	})
}

// holders returns the objects that can have secrets.
func (s Secrets) holders() []object.Object {
	links, _ := s.hub.metadata.List("", object.KindLink)
	rules, _ := s.hub.metadata.List("", object.KindRule)
	return append(links, rules...)
}

// SealStored seals the plain secrets of the catalogue if this node leads, and reports whether none is left.
func (s Secrets) SealStored(ctx context.Context) (isSealed bool, err error) {
	if s.hasPlain() && s.hub.node.IsMetadataLeader() {
		if err = s.hub.sealer.Prepare(); err == nil {
			err = s.hub.metadata.SealStored(ctx)
		}
	}
	return !s.hasPlain(), err
}

func (s Secrets) hasPlain() bool {
	return slices.ContainsFunc(s.holders(), func(o object.Object) bool { return catalog.HasPlainSecrets(&o) })
}

// prepare returns changes that the leader can store with their secrets. It leaves invalid changes to the catalogue.
func (s Secrets) prepare(changes []object.Change) ([]object.Change, error) {
	hasSecrets := func(c object.Change) bool {
		return c.Kind.HasSecrets() && c.Delete == "" && catalog.CheckForm(c) == nil
	}
	if !slices.ContainsFunc(changes, hasSecrets) {
		return changes, nil
	}
	if !s.hub.node.AwaitsLevel(feature.Fates) {
		if !slices.ContainsFunc(changes, func(c object.Change) bool { return hasSecrets(c) && catalog.HasPlainSecrets(&c.Object) }) {
			return changes, nil
		}
		if err := s.hub.sealer.Prepare(); err != nil {
			return nil, errcode.Errorf(errcode.Unavailable, "cannot encrypt secrets: %v", err)
		}
		return changes, nil
	}
	changes = slices.Clone(changes) // the previous release would store a hidden header or URL as it stands
	for i, c := range changes {
		if !hasSecrets(c) {
			continue
		}
		if _, err := c.Canonical(); err != nil {
			continue
		}
		var stored *object.Object
		if o, exists := s.hub.metadata.Get(c.Key); exists {
			stored = &o
		}
		if err := catalog.RestoreSecrets(&changes[i].Object, stored, s.hub.sealer); err != nil {
			return nil, errcode.Errorf(errcode.Invalid, "%s: %v", c.Key, err)
		}
	}
	return changes, nil
}
