package rabbitmq

import (
	"regexp"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// RabbitMQ asks a directory about rights with queries, which are Erlang terms. A query becomes grants if it depends on the user's groups
// alone. Any other query holds for no one, and nothing negates a query, so the grants never reach more users than the queries did.

// queryKeys are the queries of the directory in rabbitmq.conf, by their keys in advanced.config.
var queryKeys = map[string]string{
	"vhost_access_query": "queries.vhost_access", "resource_access_query": "queries.resource_access",
	"topic_access_query": "queries.topic_access", "tag_queries": "queries.tags",
}

// directoryRole is the role of the users whom RabbitMQ would allow everything. The import does not create it.
const directoryRole = "ldap"

// An audience is the users for whom a query holds: all, or the members of some groups. The zero value is no one.
type audience struct {
	all    bool
	groups []string
}

// grants returns the grants that give the roles and tags of g to the audience.
func (a audience) grants(g config.Grant) (out []config.Grant) {
	if a.all {
		return []config.Grant{g}
	}
	for _, dn := range a.groups {
		g.Match = config.Match{"group": dn}
		out = append(out, g)
	}
	return out
}

// queries converts the queries of one directory, and collects how they find groups.
type queries struct {
	*backend
	groups         []string
	attribute      string // of a group, with the DNs of its members
	direct, nested bool   // a query asks for such members
}

// ldapGrants returns the grants of the queries, and sets how groups are searched. Base is where RabbitMQ searches for nested groups.
func (b *backend) ldapGrants(l *config.LDAPSource, base string) []config.Grant {
	q := &queries{backend: b}
	grants := q.access().grants(config.Grant{Roles: []string{directoryRole}})
	if len(grants) > 0 {
		b.out.Translate(b.at, "the users whom RabbitMQ would allow everything have the role %q, and no rights without it: create that role in their virtual hosts", directoryRole)
	}
	if grants = append(grants, q.tags()...); len(q.groups) == 0 {
		return grants
	}
	l.GroupBase, l.GroupFilter = commonBase(q.groups), "("+q.attribute+"=%d)"
	switch {
	case q.nested && !q.direct && base != "":
		l.GroupBase, l.NestedGroups = base, true
	case q.nested:
		b.out.Translate(b.at, "only direct members of groups count: write in_group_nested in all queries, and set auth_ldap.group_lookup_base")
	}
	return grants
}

// access returns the users who may use all virtual hosts, resources and topics.
func (q *queries) access() audience {
	allowed := audience{all: true}
	for _, name := range []string{"vhost_access", "resource_access", "topic_access"} {
		s := q.settings.find("auth_ldap.queries." + name)
		if s == nil {
			continue
		}
		switch a := q.audience(s, s.query()); {
		case allowed.all:
			allowed = a
		case a.all || slices.Equal(a.groups, allowed.groups):
		case len(a.groups) > 0 && len(allowed.groups) > 0:
			allowed = q.lose(s)
		default:
			allowed = audience{}
		}
	}
	return allowed
}

// tags converts [{TAG, QUERY}, …].
func (q *queries) tags() (grants []config.Grant) {
	s := q.settings.find("auth_ldap.queries.tags")
	if s == nil {
		return nil
	}
	all := s.query()
	if all.kind != list {
		q.lose(s)
		return nil
	}
	for _, item := range all.items {
		if tag, query, _ := item.pair(); slices.Contains(object.Tags, tag) {
			grants = append(grants, q.audience(s, query).grants(config.Grant{Tags: []string{tag}})...)
		} else {
			q.out.Skip(s, "tags other than %s grant nothing here", strings.Join(object.Tags, ", "))
		}
	}
	return grants
}

// query returns the term of a setting; the zero term if it cannot be read.
func (s *setting) query() term {
	if s.term != nil {
		return *s.term
	}
	t, err := parseTerm(strings.TrimSuffix(s.value, ".") + "\n.")
	if err != nil {
		return term{}
	}
	return t
}

// lose reports a query that cannot be converted.
func (q *queries) lose(s *setting) audience {
	q.out.Skip(s, "a query that asks for more than membership in one of some fixed groups grants nothing: "+
		"write its rights as roles, and give them by grants in auth.sources")
	return audience{}
}

// audience converts a query that is a part of a setting.
func (q *queries) audience(s *setting, t term) (a audience) {
	if t.kind != tuple || len(t.items) < 2 {
		return q.lose(s)
	}
	switch name, arguments := t.items[0].text, t.items[1:]; name {
	case "constant":
		return audience{all: arguments[0].text == "true"}
	case "or":
		for _, item := range arguments[0].items {
			one := q.audience(s, item)
			a.all, a.groups = a.all || one.all, append(a.groups, one.groups...)
		}
		return a
	case "in_group", "in_group_nested":
		if dn, ok := q.group(arguments); ok {
			q.direct, q.nested = q.direct || name == "in_group", q.nested || name != "in_group"
			return audience{groups: []string{dn}}
		}
	}
	return q.lose(s)
}

var separatorOfDN = regexp.MustCompile(`\s*([,=])\s*`)

// group reads the arguments DN, ATTRIBUTE and SCOPE, of which the last two are optional. A source has one attribute for all groups.
func (q *queries) group(arguments []term) (dn string, ok bool) {
	given := []string{"", "member", "subtree"}
	for n, a := range arguments[:min(len(arguments), len(given))] {
		given[n] = a.text
	}
	dn, attribute, scope := strings.ToLower(separatorOfDN.ReplaceAllString(given[0], "$1")), given[1], given[2]
	if dn == "" || strings.ContainsAny(dn, `$*\`) || scope != "subtree" || q.attribute != "" && !strings.EqualFold(q.attribute, attribute) {
		return "", false
	}
	q.attribute, q.groups = attribute, append(q.groups, dn)
	return dn, true
}

// commonBase returns the longest DN with which all of some DNs end.
func commonBase(dns []string) string {
	base := dns[0]
	for _, dn := range dns {
		for base != "" && !strings.HasSuffix(","+dn, ","+base) {
			_, base, _ = strings.Cut(base, ",")
		}
	}
	return base
}
