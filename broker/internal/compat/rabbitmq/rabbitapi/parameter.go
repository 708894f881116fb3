package rabbitapi

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Shovels and upstreams are links, and a set of upstreams is a name in each of its members. A link has one name for both components.

type link = entry[object.LinkSpec]

func linkKey(r *request) object.Key {
	return object.Key{Kind: object.KindLink, VirtualHost: r.path["vhost"], Name: r.path["name"]}
}

// linkParameterOf names the link's user only if it is not the caller: tools compare the URIs with those that they have written.
func linkParameterOf(r *request, l link) fields {
	if l.spec.User == r.caller.User() || !isInternal(r.caller) {
		l.spec.User = ""
	}
	value, _ := definitions.ParameterOf(l.VirtualHost, l.spec)
	return fields{"component": definitions.ComponentOf(l.spec), "vhost": l.VirtualHost, "name": l.Name, "value": fields(value)}
}

// isInternal reports whether a link can act as a caller: the control socket has no user, and a user of a login source exists only while logged in.
func isInternal(c *management.Caller) bool { return c.User() != "" && c.ExternalSource() == nil }

// parameters returns the parameters of the path's component and virtual host, as far as it names them. They have no secrets.
func (c *catalogue) parameters(r *request) (all []fields, err error) {
	limited, err := c.limitedHosts(r)
	if err != nil {
		return nil, err
	}
	for _, v := range limited {
		all = append(all, parameterOf(v))
	}
	links, err := entries[object.LinkSpec](c, r, object.KindLink)
	byHost := make(map[string]map[string]object.LinkSpec)
	for _, l := range links {
		if definitions.ComponentOf(l.spec) != "" {
			all = append(all, linkParameterOf(r, l))
		}
		if byHost[l.VirtualHost] == nil {
			byHost[l.VirtualHost] = make(map[string]object.LinkSpec)
		}
		byHost[l.VirtualHost][l.Name] = l.spec
	}
	for _, vhost := range slices.Sorted(maps.Keys(byHost)) {
		sets := definitions.SetsOf(byHost[vhost])
		for _, name := range slices.Sorted(maps.Keys(sets)) {
			all = append(all, fields{"component": definitions.UpstreamSet, "vhost": vhost, "name": name, "value": sets[name]})
		}
	}
	component := r.path["component"]
	return slices.DeleteFunc(all, func(p fields) bool { return component != "" && p["component"] != component }), err
}

// linkParameters has the handlers of the shovels, or of the upstreams.
type linkParameters struct {
	*catalogue
	component string
}

// find returns the path's link.
func (p linkParameters) find(r *request) (link, error) {
	l, err := lookup[object.LinkSpec](p.catalogue, r, linkKey(r))
	if err == nil && definitions.ComponentOf(l.spec) != p.component {
		err = errNotFound
	}
	return l, err
}

func replyWithLink(r *request, l link) error { return r.reply(linkParameterOf(r, l)) }

// linkValue returns the body's field "value", if the caller may change the links in the path's virtual host.
func (c *catalogue) linkValue(r *request) (json.RawMessage, error) {
	var body struct {
		Value json.RawMessage `json:"value"`
	}
	if err := r.decode(c.service.MayApply(r.caller, linkKey(r)), &body); err != nil {
		return nil, err
	}
	if _, err := c.service.Object(r.caller, hostKey(r.path["vhost"])); err != nil {
		return nil, err
	}
	if body.Value == nil {
		return nil, badRequest("value is required")
	}
	return body.Value, nil
}

// put replaces a link, which stays paused and in its sets. The header Warning names the keys without effect.
func (p linkParameters) put(r *request, value json.RawMessage) error {
	k := linkKey(r)
	spec, warnings, err := definitions.LinkOf(p.component, k.VirtualHost, value)
	if err != nil {
		return badRequest("%s %q: %v", p.component, k.Name, err)
	}
	p.editing.Lock()
	defer p.editing.Unlock()
	before, err := lookup[object.LinkSpec](p.catalogue, r, k)
	if err == nil && definitions.ComponentOf(before.spec) != p.component {
		return badRequest("there is a link %q that is no %s: shovels, upstreams and other links need different names", k.Name, p.component)
	} else if err != nil && errcode.CodeOf(err) != errcode.NotFound {
		return err
	}
	spec.Paused, spec.Federation.Sets = before.spec.Paused, before.spec.Federation.Sets
	changes, err := p.assignUser(r, &spec, before.spec.User)
	if err != nil {
		return err
	}
	o, err := object.New(k.Kind, k.VirtualHost, k.Name, spec)
	if err != nil {
		return err
	}
	results, err := p.apply(r, append(changes, object.Change{Object: o})...)
	if err != nil {
		return err
	}
	for _, w := range warnings {
		r.w.Header().Add("Warning", "299 - "+strconv.QuoteToASCII(w)) // RFC 7234 §5.5
	}
	return r.stored(results[len(changes)].Outcome == object.Created, nil)
}

// assignUser gives a link without a user the caller. For an administrator that a link cannot act as, it keeps the former user or
// chooses one as an import does, and returns the changes that make that user.
func (c *catalogue) assignUser(r *request, spec *object.LinkSpec, former string) (changes []object.Change, err error) {
	if isInternal(r.caller) || !r.caller.Has(management.Administrator) {
		former = r.caller.User()
	}
	if spec.User = cmp.Or(spec.User, former); spec.User != "" {
		return nil, nil
	}
	var access []object.Object
	for _, kind := range []object.Kind{object.KindUser, object.KindPermission} {
		l, err := c.service.Objects(r.caller, management.Query{Kind: kind})
		if err != nil {
			return nil, err
		}
		access = slices.AppendSeq(access, l.Items)
	}
	user, missing := definitions.NewLinkUsers(access).Choose(r.path["vhost"], *spec, "")
	spec.User = user
	for _, o := range missing {
		changes = append(changes, object.Change{Object: o})
	}
	return changes, nil
}

func (p linkParameters) delete(r *request) error {
	if err := p.service.MayApply(r.caller, linkKey(r)); err != nil {
		return err
	}
	if _, err := p.find(r); err != nil {
		return err
	}
	return p.remove(r, linkKey(r))
}

func (c *catalogue) findUpstreamSet(r *request) (fields, error) {
	all, err := c.parameters(r)
	if err != nil {
		return nil, err
	}
	return find(slices.Values(all), func(p fields) bool { return p["component"] == definitions.UpstreamSet && p["name"] == r.path["name"] })
}

func (c *catalogue) putUpstreamSet(r *request, value json.RawMessage) error {
	members, err := definitions.MembersOf(r.path["name"], value)
	if err != nil {
		return badRequest("%s %q: %v", definitions.UpstreamSet, r.path["name"], err)
	}
	existed, err := c.setMembers(r, members)
	return r.stored(!existed, err)
}

func (c *catalogue) deleteUpstreamSet(r *request) error {
	if err := c.service.MayApply(r.caller, linkKey(r)); err != nil {
		return err
	}
	existed, err := c.setMembers(r, nil)
	if err == nil && !existed {
		return errNotFound
	}
	return r.done(err)
}

// setMembers makes some upstreams the only members of the path's set, and reports whether the set had any.
func (c *catalogue) setMembers(r *request, members []string) (existed bool, err error) {
	c.editing.Lock()
	defer c.editing.Unlock()
	links, err := entries[object.LinkSpec](c, r, object.KindLink)
	if err != nil {
		return false, err
	}
	for _, name := range members {
		if !slices.ContainsFunc(links, func(l link) bool { return l.Name == name && l.spec.Mode == object.LinkFederate }) {
			return false, badRequest("upstream %q does not exist: make it before the set", name)
		}
	}
	var changes []object.Change
	for _, l := range links {
		sets := &l.spec.Federation.Sets
		n, wanted := slices.Index(*sets, r.path["name"]), slices.Contains(members, l.Name)
		switch existed = existed || n >= 0; {
		case wanted == (n >= 0):
			continue
		case wanted:
			*sets = append(*sets, r.path["name"])
		default:
			*sets = slices.Delete(*sets, n, n+1)
		}
		o, err := object.New(l.Kind, l.VirtualHost, l.Name, l.spec)
		if err != nil {
			return false, err
		}
		changes = append(changes, object.Change{Object: o})
	}
	if len(changes) > 0 {
		_, err = c.apply(r, changes...)
	}
	return existed, err
}

func refuseParameter(r *request) error {
	return badRequest("parameters of component %.40q are not supported: the broker has no such plug-in", r.path["component"])
}
