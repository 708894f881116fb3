package registry

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// A Group is a set of devices. The members of a group are also members of its ancestors, for policies and for jobs.
type Group struct {
	Name string `json:"name"`
	Meta
	// Parent changes only for a declared group. Ancestors has the result of AncestorsOf at the creation, for members of the previous release.
	Parent      string            `json:"parent,omitempty"`
	Ancestors   []string          `json:"ancestors,omitempty"`
	Description string            `json:"description,omitempty"`
	Attributes  map[string]string `json:"attributes,omitempty"`
	// Version begins at 1, and the registry raises it with each change of Description or Attributes.
	Version  uint64   `json:"version"`
	Policies []string `json:"policies,omitempty"`
}

// MaxGroupDepth is how many levels groups can have.
const MaxGroupDepth = 7

func (g *Group) indexes() []string {
	return append(prefixed(groupsWith, g.Policies...), prefixed(childrenOf, g.Parent)...)
}

func (r *Registry) prepareGroup(ctx context.Context, tx *document.Tx, before, g *Group) error {
	if g == nil {
		return r.checkChildless(ctx, before.Name)
	}
	old := orZero(before)
	if g.Version = old.Version; before == nil || g.Description != old.Description || !maps.Equal(g.Attributes, old.Attributes) {
		g.Version++
	}
	if len(g.Policies) < len(old.Policies) {
		tx.SetEssential()
	}
	if before != nil && g.Parent != before.Parent {
		return Invalid("group %q cannot get another parent", g.Name)
	}
	if before == nil && g.Parent != "" {
		_, err := r.Groups.Get(ctx, g.Parent)
		if err == nil {
			g.Ancestors, err = r.AncestorsOf(g)
		}
		if err != nil {
			return err
		}
		if len(g.Ancestors) >= MaxGroupDepth {
			return Invalid("groups can have at most %d levels", MaxGroupDepth)
		}
	}
	if err := cmp.Or(CheckName(groups, g.Name), CheckDescription(g.Description), CheckPairs("attributes", g.Attributes), g.Touch(tx)); err != nil {
		return err
	}
	return checkReferences(ctx, &r.Policies, old.Policies, &g.Policies, maxPolicies)
}

// AncestorsOf returns the names of a group's ancestors as this node's replicas have them, from the root to the parent.
func (r *Registry) AncestorsOf(g *Group) (names []string, _ error) {
	for name := g.Parent; name != "" && !slices.Contains(names, name); {
		parent, err := r.Groups.Peek(name)
		if err != nil {
			return nil, err
		}
		names = append(names, name)
		name = orZero(parent).Parent
	}
	slices.Reverse(names)
	return names, nil
}

func (r *Registry) checkChildless(ctx context.Context, name string) error {
	return r.checkUnused(ctx, childrenOf+name, "group %q has groups below it: delete those first", name)
}

// DeleteGroup takes the members out of a group, and deletes it. The version may be nil. A call that has failed can be repeated.
func (r *Registry) DeleteGroup(ctx context.Context, name string, version *uint64) error {
	g, err := r.Groups.Get(ctx, name)
	if err != nil {
		return err
	}
	if err := cmp.Or(r.Groups.CheckUndeclared(name), CheckVersion(version, g.Version), r.checkChildless(ctx, name)); err != nil {
		return err
	}
	for device, err := range r.Members(ctx, name, "") { // before the first member leaves
		if err := cmp.Or(err, r.Devices.CheckUndeclared(device)); err != nil {
			return err
		}
	}
	err = Each(r.Members(ctx, name, ""), func(device string) error { return IgnoreAbsence(r.Leave(ctx, device, name)) })
	if err != nil {
		return err
	}
	return r.Groups.Delete(ctx, name, nil)
}

// Join adds a device to a group.
func (r *Registry) Join(ctx context.Context, device, group string) error {
	return edit(ctx, &r.Devices, device, func(d *Device) { d.Groups = append(d.Groups, group) })
}

// Leave is the reverse of Join.
func (r *Registry) Leave(ctx context.Context, device, group string) error {
	return edit(ctx, &r.Devices, device, func(d *Device) { d.Groups = Without(d.Groups, group) })
}

// Members yields the names of a group's own devices behind a name, in their order.
func (r *Registry) Members(ctx context.Context, group, after string) iter.Seq2[string, error] {
	return r.o.Store.Owners(ctx, membersOf+group, after)
}

// CountMembers returns the number of a group's own devices.
func (r *Registry) CountMembers(ctx context.Context, group string) (n int, _ error) {
	for _, err := range r.Members(ctx, group, "") {
		if err != nil {
			return 0, err
		}
		n++
	}
	return n, nil
}

// Descendants returns some groups together with all groups below them. It adds what decides about their members to a watch, which may be nil.
func (r *Registry) Descendants(ctx context.Context, w *document.Watch, roots ...string) ([]string, error) {
	all, seen := slices.Clone(roots), make(map[string]bool)
	for i := 0; i < len(all); i++ {
		if w != nil {
			w.Add(document.Key{Collection: childrenOf + all[i]})
			w.Add(document.Key{Collection: membersOf + all[i]})
		}
		for child, err := range r.o.Store.Owners(ctx, childrenOf+all[i], "") {
			if err != nil {
				return nil, err
			}
			if !seen[child] { // two declarations at one moment can close a circle
				seen[child] = true
				all = append(all, child)
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(all))), nil
}

// together is how many calls Each makes at a time. Their changes share entries of the log.
const together = 64

// Each calls a function for all names of a sequence, several at a time, until the first error.
func Each(names iter.Seq2[string, error], fn func(name string) error) (first error) {
	var running crash.Group
	var mu sync.Mutex
	note := func(err error) bool {
		mu.Lock()
		defer mu.Unlock()
		first = cmp.Or(first, err)
		return first != nil
	}
	places := make(chan struct{}, together)
	for name, err := range names {
		if places <- struct{}{}; note(err) {
			break
		}
		running.Go(func() { // ends with its call
			note(fn(name))
			<-places
		})
	}
	running.Wait()
	return first
}
