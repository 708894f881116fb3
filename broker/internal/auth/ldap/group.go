package ldap

import (
	"slices"
	"strconv"
	"strings"

	goldap "github.com/go-ldap/ldap/v3"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
)

const (
	// maxGroups bounds the groups of a user. A user with more is refused, because a role that is left out might deny something.
	maxGroups = 2000
	// maxRangedGroups bounds the values of memberOf, which cost no search each.
	maxRangedGroups = 10_000
	// membersPerSearch is for how many groups one search finds the groups that contain them.
	membersPerSearch = 50
)

// groupsOf returns the normalized DNs of a user's groups. Each group is followed once, so cycles end.
func (l *lookup) groupsOf(entry *goldap.Entry, name string) (groups []string, err error) {
	if l.config.GroupBase == "" {
		return l.readMemberOf(entry)
	}
	seen := make(map[string]bool)
	for filters := []string{fillFilter(l.config.GroupFilter, name, entry.DN)}; len(filters) > 0; {
		n := min(len(filters), membersPerSearch)
		found, more, err := l.search(l.config.GroupBase, goldap.ScopeWholeSubtree, "(|"+strings.Join(filters[:n], "")+")", maxGroups)
		if err != nil {
			return nil, err
		}
		filters = slices.Delete(filters, 0, n)
		for _, group := range found {
			dn := normalize(group.DN)
			if seen[dn] {
				continue
			}
			if seen[dn], groups = true, append(groups, dn); l.config.NestedGroups {
				filters = append(filters, fillFilter(l.config.GroupFilter, group.DN, group.DN)) // a group has no user name
			}
		}
		if more || len(groups) > maxGroups {
			return nil, auth.Refusal("%q has more groups than %d, or than the server returns: narrow ldap.groupBase or ldap.groupFilter", entry.DN, maxGroups)
		}
	}
	return groups, nil
}

// readMemberOf returns the normalized values of an entry's memberOf. Active Directory sends a long attribute in ranges, such as
// memberOf;range=0-1499, of which the last ends with *. MS-ADTS §3.1.1.3.1.3.3
func (l *lookup) readMemberOf(entry *goldap.Entry) (groups []string, err error) {
	const ranged = memberOf + ";range="
	isRange := func(a *goldap.EntryAttribute) bool {
		return strings.HasPrefix(strings.ToLower(a.Name), strings.ToLower(ranged))
	}
	if !slices.ContainsFunc(entry.Attributes, isRange) || !l.needsGroups {
		return appendNormalized(nil, entry.GetEqualFoldAttributeValues(memberOf)), nil
	}
	if l.config.BindDN != "" {
		if err := l.bindForSearch(); err != nil {
			return nil, err
		}
	}
	for entries := []*goldap.Entry{entry}; len(entries) == 1; {
		i := slices.IndexFunc(entries[0].Attributes, isRange)
		if i < 0 {
			break
		}
		part := entries[0].Attributes[i]
		first, last, _ := strings.Cut(part.Name[len(ranged):], "-")
		if first != strconv.Itoa(len(groups)) || len(part.Values) == 0 && last != "*" {
			break
		}
		groups = appendNormalized(groups, part.Values)
		switch {
		case len(groups) > maxRangedGroups:
			return nil, auth.Refusal("%q has more groups than %d: narrow them with ldap.groupBase", entry.DN, maxRangedGroups)
		case last == "*":
			return groups, nil
		}
		if entries, _, err = l.search(entry.DN, goldap.ScopeBaseObject, anyEntry, 1, ranged+strconv.Itoa(len(groups))+"-*"); err != nil {
			return nil, err
		}
	}
	return nil, auth.Refusal("the directory sends no more than %d of the groups of %q: set ldap.groupBase", len(groups), entry.DN)
}

func appendNormalized(all, dns []string) []string {
	for _, dn := range dns {
		all = append(all, normalize(dn))
	}
	return all
}

// normalize returns a DN without needless spaces and escapes.
func normalize(dn string) string {
	parsed, err := goldap.ParseDN(dn)
	if err != nil {
		return dn
	}
	names := make([]string, len(parsed.RDNs))
	for i, rdn := range parsed.RDNs {
		var pairs []string
		for _, a := range rdn.Attributes {
			pairs = append(pairs, a.Type+"="+goldap.EscapeDN(a.Value))
		}
		names[i] = strings.Join(pairs, "+")
	}
	return strings.Join(names, ",")
}

// normalizePattern implements auth.Claims.NormalizePattern. A pattern as a whole may be no DN, so it is normalized between its separators.
func normalizePattern(attribute, pattern string) string {
	if attribute != "dn" && attribute != "group" || !strings.Contains(pattern, "=") { // a user's dn may be a name such as CORP\ann
		return pattern
	}
	var done strings.Builder
	begin := 0
	for i := 0; i < len(pattern); i++ {
		switch pattern[i] {
		case '\\':
			i++
		case ',', '+':
			done.WriteString(normalizePair(pattern[begin:i]) + pattern[i:i+1])
			begin = i + 1
		}
	}
	return done.String() + normalizePair(pattern[begin:])
}

// normalizePair normalizes a type with its value in a pattern. A wildcard may stand for the type.
func normalizePair(pair string) string {
	someType := ""
	if !strings.Contains(pair, "=") {
		someType = "cn="
	}
	normal := strings.TrimPrefix(normalize(someType+pair), someType)
	if strings.Count(normal, "*") != strings.Count(pair, "*") { // \2a must not become a wildcard
		return pair
	}
	return normal
}

// firstValue returns the value with which a DN begins, such as ops for cn=ops,ou=groups.
func firstValue(dn string) string {
	parsed, err := goldap.ParseDN(dn)
	if err != nil || len(parsed.RDNs) == 0 || len(parsed.RDNs[0].Attributes) == 0 {
		return dn
	}
	return parsed.RDNs[0].Attributes[0].Value
}
