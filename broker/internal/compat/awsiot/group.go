package awsiot

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

type groupProperties struct {
	Description *string           `json:"thingGroupDescription"`
	Attributes  *attributePayload `json:"attributePayload"`
}

func (p groupProperties) applyTo(g *registry.Group) {
	if g.Attributes = p.Attributes.applyTo(g.Attributes); p.Description != nil {
		g.Description = *p.Description
	}
}

type createGroupRequest struct {
	Parent     string          `json:"parentGroupName"`
	Properties groupProperties `json:"thingGroupProperties"`
	Tags       tagList         `json:"tags"`
}

func createGroup(r *call, in createGroupRequest) (any, error) {
	want := registry.Group{Name: r.args[0], Meta: in.Tags.meta(), Parent: in.Parent}
	in.Properties.applyTo(&want)
	g, err := createOrMatch(r, &r.registry.Groups, want.Name, want, func(g *registry.Group) bool {
		return g.Parent == want.Parent && g.Description == want.Description && maps.Equal(g.Attributes, want.Attributes)
	})
	if err != nil {
		return nil, err
	}
	return fields{"thingGroupName": g.Name, "thingGroupArn": r.arn(kindGroup, g.Name), "thingGroupId": g.UID}, nil
}

func (r *call) groupReference(name string) any {
	return fields{"groupName": name, "groupArn": r.arn(kindGroup, name)}
}

func describeGroup(r *call, g *registry.Group) (any, error) {
	names, err := r.registry.AncestorsOf(g)
	if err != nil {
		return nil, err
	}
	var ancestors []any
	for _, name := range names {
		ancestors = append(ancestors, r.groupReference(name))
	}
	return fields{
		"thingGroupName": g.Name, "thingGroupArn": r.arn(kindGroup, g.Name), "thingGroupId": g.UID, "version": g.Version,
		"thingGroupProperties": fields{"thingGroupDescription": g.Description, "attributePayload": only(len(g.Attributes) > 0, fields{"attributes": g.Attributes})},
		"thingGroupMetadata":   fields{"creationDate": date(g.Created), "parentGroupName": g.Parent, "rootToParentThingGroups": only(ancestors != nil, ancestors)},
	}, nil
}

type updateGroupRequest struct {
	Properties groupProperties `json:"thingGroupProperties"`
	Version    *uint64         `json:"expectedVersion"`
}

func updateGroup(r *call, in updateGroupRequest) (any, error) {
	g, err := r.registry.Groups.Update(r.ctx, r.args[0], func(g *registry.Group) error {
		in.Properties.applyTo(g)
		return registry.CheckVersion(in.Version, g.Version)
	})
	if err != nil {
		return nil, err
	}
	return fields{"version": g.Version}, nil
}

func listGroups(r *call) (any, error) {
	parent, prefix := r.query.Get("parentGroup"), r.query.Get("namePrefixFilter")
	recursive := !r.query.Has("recursive") || r.flag("recursive")
	var family []string
	if recursive && parent != "" {
		var err error
		if family, err = r.registry.Descendants(r.ctx, nil, parent); err != nil {
			return nil, err
		}
	}
	return page(r, "thingGroups", r.registry.Groups.All, func(g *registry.Group) (string, any) {
		_, isBelow := slices.BinarySearch(family, g.Parent)
		below := g.Parent == parent || recursive && (parent == "" || isBelow)
		return g.Name, only(below && strings.HasPrefix(g.Name, prefix), r.groupReference(g.Name))
	})
}

func listMembers(r *call, _ *registry.Group) (_ any, err error) {
	groups := r.args[:1]
	if r.flag("recursive") {
		if groups, err = r.registry.Descendants(r.ctx, nil, groups[0]); err != nil {
			return nil, err
		}
	}
	items := func(_ context.Context, after string) iter.Seq2[string, error] {
		return func(yield func(string, error) bool) {
			names, err := r.firstMembers(groups, after)
			if err != nil {
				yield("", err)
			}
			for i := 0; i < len(names) && yield(names[i], nil); {
				i++
			}
		}
	}
	return page(r, "things", items, func(name string) (string, any) { return name, name })
}

// firstMembers returns the members of some groups behind a name, as far as it takes to fill a page and to know whether another follows.
func (r *call) firstMembers(groups []string, after string) (names []string, _ error) {
	for _, g := range groups {
		before := len(names)
		for name, err := range r.registry.Members(r.ctx, g, after) {
			if err != nil {
				return nil, err
			}
			if names = append(names, name); len(names)-before > maxPage {
				break
			}
		}
		slices.Sort(names)
		names = slices.Compact(names)
		names = names[:min(len(names), maxPage+1)]
	}
	return names, nil
}

func listGroupsOfThing(r *call, d *registry.Device) (any, error) {
	return pageOfNames(r, "thingGroups", d.Groups, r.groupReference)
}

func changeMember(joins bool) func(*call) (any, error) {
	return func(r *call) (any, error) {
		var in struct {
			Group    string `json:"thingGroupName"`
			GroupARN string `json:"thingGroupArn"`
			Thing    string `json:"thingName"`
			ThingARN string `json:"thingArn"`
			// There are no dynamic groups that it could concern.
			Override bool `json:"overrideDynamicGroups"`
		}
		if err := r.Decode(&in); err != nil {
			return nil, err
		}
		group, _ := nameIn(in.GroupARN, kindGroup) // empty without an ARN
		thing, _ := nameIn(in.ThingARN, kindThing)
		if group, thing = cmp.Or(in.Group, group), cmp.Or(in.Thing, thing); group == "" || thing == "" {
			return nil, invalid("the request needs the name or the ARN of a thing, and of a group")
		}
		if r.args = []string{thing, group}; joins {
			return nil, r.registry.Join(r.ctx, thing, group)
		}
		return nil, r.registry.Leave(r.ctx, thing, group)
	}
}

type updateGroupsOfThingRequest struct {
	Thing    string   `json:"thingName"`
	Add      []string `json:"thingGroupsToAdd"`
	Remove   []string `json:"thingGroupsToRemove"`
	Override bool     `json:"overrideDynamicGroups"`
}

func updateGroupsOfThing(r *call, in updateGroupsOfThingRequest) (any, error) {
	r.args = []string{in.Thing}
	_, err := r.registry.Devices.Update(r.ctx, in.Thing, func(d *registry.Device) error {
		d.Groups = slices.DeleteFunc(append(d.Groups, in.Add...), func(g string) bool { return slices.Contains(in.Remove, g) })
		return nil
	})
	return nil, err
}
