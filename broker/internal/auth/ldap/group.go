package ldap

import (
	"slices"
	"strings"

	goldap "github.com/go-ldap/ldap/v3"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
)

const (
	// maxGroups bounds the groups of a user. A user with more is refused, because a role that is left out might deny something.
	maxGroups = 2000
	// membersPerSearch is for how many groups one search finds the groups that contain them.
	membersPerSearch = 50
)

// groupsOf returns the normalized DNs of a user's groups. Each group is followed once, so cycles end.
func (l *lookup) groupsOf(entry *goldap.Entry, name string) (groups []string, err error) {
	if l.config.GroupBase == "" {
		for _, dn := range entry.GetEqualFoldAttributeValues(memberOf) {
			groups = append(groups, normalize(dn))
		}
		return groups, nil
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
