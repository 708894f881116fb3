package definitions

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A parameterLink is a link that a parameter of the file stands for.
type parameterLink struct {
	component string
	userless  bool // the file names no user for it
}

func linkKey(vhost, name string) object.Key {
	return object.Key{Kind: object.KindLink, VirtualHost: vhost, Name: name}
}

// link takes over a shovel or an upstream. Origin is the virtual host that it had in its own broker.
func (i *importer) link(at string, p parameter, origin string) {
	k := linkKey(i.in(p.VirtualHost), p.Name)
	if before, ok := i.out.links[k]; ok && before.component != p.Component {
		i.skip(at, "the file has a %s of that name, and both would be one link: rename one", before.component)
		return
	}
	spec, warnings, err := LinkOf(p.Component, cmp.Or(origin, k.VirtualHost), p.Value)
	if err != nil {
		i.skip(at, "%v", err)
		return
	}
	for _, w := range warnings {
		i.translate(at, "%s", w)
	}
	spec.User = cmp.Or(spec.User, p.User)
	spec.AsClient = spec.AsClient && !p.KeepsKeys
	spec.Sealed = p.Sealed
	i.out.links[k] = parameterLink{component: p.Component, userless: spec.User == ""}
	i.add(at, k.Kind, k.VirtualHost, k.Name, spec)
}

// upstreamSet adds a set to its members. Keep adds it to the members that only the broker has.
func (i *importer) upstreamSet(at string, p parameter) {
	members, err := MembersOf(p.Name, p.Value)
	if err != nil {
		i.skip(at, "%v", err)
	}
	join := func(spec *object.LinkSpec) { spec.Federation.Sets = append(spec.Federation.Sets, p.Name) }
	for _, name := range members {
		k, at := linkKey(i.in(p.VirtualHost), name), fmt.Sprintf("%s member %q", at, name)
		found := false
		for n, o := range i.out.Objects {
			if o.Key == k && componentOf(o) == Upstream {
				keep(&i.out.Objects[n], o, func(spec, _ *object.LinkSpec) { join(spec) })
				found = true
			}
		}
		if !found {
			i.skip(at, "there is no such upstream: make it, and import the set again")
		}
		if _, isShovel := i.out.links[k]; !found && !isShovel {
			restrict(i, at, k, join)
		}
	}
}

func componentOf(o object.Object) string {
	spec, err := object.Decode[object.LinkSpec](o)
	if err != nil {
		return ""
	}
	return ComponentOf(spec)
}

// keepLinks applies the rules for a parameter whose link is present: it replaces only a link of its own component, and that link stays
// paused and in its sets.
func (i *Imported) keepLinks(present []object.Object) {
	for _, p := range present {
		l, ok := i.links[p.Key]
		if !ok {
			continue
		}
		n := slices.IndexFunc(i.Objects, func(o object.Object) bool { return o.Key == p.Key })
		switch {
		case n < 0:
		case componentOf(p) != l.component:
			i.Skipped = append(i.Skipped, client.Skipped{What: i.At[n], Why: "the broker has a link of that name that is no " + l.component + ": rename one"})
			i.Objects, i.At = slices.Delete(i.Objects, n, n+1), slices.Delete(i.At, n, n+1)
		case i.foreign:
			keep(&i.Objects[n], p, func(spec, was *object.LinkSpec) {
				spec.Paused, spec.Federation.Sets = was.Paused, append(spec.Federation.Sets, was.Federation.Sets...)
			})
		}
	}
}

// LinkUser is the user without a password that is made for links, where no administrator has the permissions that they need.
const LinkUser = "turnstone-links"

// guest is the user of a broker without users.
const guest = "guest"

// LinkUsers chooses the users of links whose parameters name none.
type LinkUsers struct {
	administrators []string // sorted
	// known has the users and the permissions, each with whether it is an enabled administrator, or allows everything.
	known    map[object.Key]bool
	hasUsers bool
}

// NewLinkUsers returns the choice among the users and permissions of some objects. The last object of a key counts.
func NewLinkUsers(objects []object.Object) *LinkUsers {
	u := &LinkUsers{known: make(map[object.Key]bool)}
	all := func(expression string) bool { return expression == ".*" || expression == "^.*$" }
	for _, o := range objects {
		switch o.Kind {
		case object.KindUser:
			s, err := object.Decode[object.UserSpec](o)
			u.known[o.Key], u.hasUsers = err == nil && !s.Disabled && slices.Contains(s.Tags, catalog.TagAdministrator), true
		case object.KindPermission:
			s, err := object.Decode[object.PermissionSpec](o)
			u.known[o.Key] = err == nil && !s.NoAccess && all(s.Configure) && all(s.Write) && all(s.Read)
		}
	}
	for k, isAdministrator := range u.known {
		if k.Kind == object.KindUser && isAdministrator {
			u.administrators = append(u.administrators, k.Name)
		}
	}
	slices.Sort(u.administrators)
	return u
}

// Choose returns the user for a link in a virtual host: an administrator with all permissions in the link's virtual hosts, the preferred
// one if possible. Without one it returns LinkUser, and the objects of that user which are missing; it returns each of them only once.
// A broker without users gets none, since the first user would end the access of guest and of anonymous clients.
func (u *LinkUsers) Choose(vhost string, spec object.LinkSpec, preferred string) (user string, missing []object.Object) {
	if !u.hasUsers {
		return guest, nil
	}
	hosts := []string{vhost}
	for _, e := range []object.LinkEnd{spec.Source, spec.Target} {
		if len(e.URLs) == 0 && e.VirtualHost != "" {
			hosts = append(hosts, e.VirtualHost)
		}
	}
	for _, name := range append([]string{preferred}, u.administrators...) {
		lacks := func(host string) bool {
			return !u.known[object.Key{Kind: object.KindPermission, VirtualHost: host, Name: name}]
		}
		if u.known[object.Key{Kind: object.KindUser, Name: name}] && !slices.ContainsFunc(hosts, lacks) {
			return name, nil
		}
	}
	need := func(kind object.Kind, host, spec string) {
		k := object.Key{Kind: kind, VirtualHost: host, Name: LinkUser}
		if _, exists := u.known[k]; !exists {
			u.known[k], missing = false, append(missing, object.Object{Key: k, Spec: []byte(spec)})
		}
	}
	need(object.KindUser, "", `{"noPassword":true}`)
	for _, host := range hosts {
		need(object.KindPermission, host, `{"configure":".*","write":".*","read":".*"}`)
	}
	return LinkUser, missing
}

// assignUsers gives a user to each link for which the file names none, and reports it. A present link keeps its user. It returns the objects
// of LinkUser that are missing.
func (i *Imported) assignUsers(present []object.Object) (missing []object.Object) {
	if len(i.links) == 0 {
		return nil
	}
	users, before := NewLinkUsers(slices.Concat(present, i.Objects)), make(map[object.Key]string)
	users.hasUsers = users.hasUsers || present == nil // the file alone does not tell
	for _, p := range present {
		if i.links[p.Key].userless {
			before[p.Key] = catalog.Stored[object.LinkSpec](&p).User
		}
	}
	for n, o := range i.Objects {
		if !i.links[o.Key].userless {
			continue
		}
		what := i.At[n] + " user"
		i.Translated = slices.DeleteFunc(i.Translated, func(s client.Skipped) bool { return s.What == what })
		keep(&i.Objects[n], o, func(spec, _ *object.LinkSpec) {
			if spec.User = before[o.Key]; spec.User != "" && (spec.User != guest || !users.hasUsers || users.known[object.Key{Kind: object.KindUser, Name: guest}]) {
				return
			}
			user, more := users.Choose(o.VirtualHost, *spec, i.Caller)
			spec.User, missing = user, append(missing, more...)
			why := fmt.Sprintf("the link acts as the administrator %q, and stops if that user is deleted", user)
			if user == LinkUser {
				why = fmt.Sprintf("no administrator has all permissions there, so the link acts as %q, a user without a password that needs them", user)
			}
			i.Translated = append(i.Translated, client.Skipped{What: what, Why: why})
		})
	}
	return missing
}

// insert adds objects that the file does not have, in the order in which they can be applied.
func (i *Imported) insert(objects []object.Object) {
	for _, o := range objects {
		n := slices.IndexFunc(i.Objects, func(other object.Object) bool { return other.Kind.Rank() > o.Kind.Rank() }) // a link at the latest
		i.Objects, i.At = slices.Insert(i.Objects, n, o), slices.Insert(i.At, n, o.Key.String())
	}
}

// putLinks writes the links of a virtual host, or of all: as parameters where those lose nothing, and else in this broker's own section.
func (d *document) putLinks(objects []object.Object, vhost string) error {
	upstreams := make(map[string]map[string]object.LinkSpec) // by virtual host, as the file names it
	for _, o := range objects {
		if o.Kind != object.KindLink || vhost != "" && o.VirtualHost != vhost {
			continue
		}
		spec, err := object.Decode[object.LinkSpec](o)
		if err != nil {
			return err
		}
		in, user, sealed := o.VirtualHost, spec.User, spec.Sealed
		if spec.User, spec.Sealed = "", ""; vhost != "" {
			in = ""
		}
		value, exact := ParameterOf(o.VirtualHost, spec)
		if !exact {
			d.putOwn(in, o)
			continue
		}
		d.putParameter(ComponentOf(spec), in, o.Name, value)
		d.Parameters[len(d.Parameters)-1].User = user
		d.Parameters[len(d.Parameters)-1].Sealed = sealed
		d.Parameters[len(d.Parameters)-1].KeepsKeys = ComponentOf(spec) == Shovel && !spec.AsClient
		if upstreams[in] == nil {
			upstreams[in] = make(map[string]object.LinkSpec)
		}
		upstreams[in][o.Name] = spec
	}
	for _, in := range slices.Sorted(maps.Keys(upstreams)) {
		sets := SetsOf(upstreams[in])
		for _, name := range slices.Sorted(maps.Keys(sets)) {
			d.putParameter(UpstreamSet, in, name, sets[name])
		}
	}
	return nil
}
