package object

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// RoleSpec is rights of many users in a virtual host, beside the Permission of each. Configure, Write and Read are regular
// expressions over names as in PermissionSpec; a role whose topic rules allow publishing or subscribing needs none of them
// for the exchange of MQTT.
type RoleSpec struct {
	// Users are patterns of the names of the users that have the role; * stands for any text. They do not match the users of login
	// sources, which get roles by the grants of their source.
	Users []string `json:"users"`
	// Priority decides between the rules of several roles: those of the highest come first, then those of the smaller name.
	Priority  int    `json:"priority,omitempty"`
	Configure string `json:"configure,omitempty"` // regular expression over names; empty matches nothing
	Write     string `json:"write,omitempty"`
	Read      string `json:"read,omitempty"`
	// Topics are evaluated in their order, and the first that matches a topic decides. A role without any allows all topics
	// of the exchanges that it opens.
	Topics []RoleRule `json:"topics,omitempty"`
	// NoWildcards denies every subscription with a wildcard that no earlier role has allowed.
	NoWildcards bool `json:"noWildcards,omitempty"`
	// Roles are further roles that the users of this role have. A role with nothing else is a group.
	Roles []RoleAssignment `json:"roles,omitempty" jsonschema:"maxItems=1000"`
	// DisplayName and Description are for people.
	DisplayName string `json:"displayName,omitempty"`
	Description string `json:"description,omitempty"` // for people; 1024 bytes at most
}

// A RoleAssignment names a role in the same virtual host. It has no effect while there is no such role.
type RoleAssignment struct {
	Name string `json:"name"`
	// Priority orders assigned roles whose own priorities are equal: the highest comes first, then the smaller name.
	Priority int `json:"priority,omitempty"`
}

// Compare orders assignments as they are evaluated.
func (a RoleAssignment) Compare(o RoleAssignment) int {
	return cmp.Or(cmp.Compare(o.Priority, a.Priority), cmp.Compare(a.Name, o.Name))
}

// RoleRule allows topics or, with Deny, forbids them. In Filter, %u stands for the user's name, %c for the MQTT client id,
// and {certificate.NAME} for an attribute of the client's certificate; their values are literal.
type RoleRule struct {
	// MQTT topic filter; %u is the user's name, %c the client id, {certificate.common-name} and the like an attribute of the client's certificate.
	Filter    string `json:"filter"`
	Publish   bool   `json:"publish,omitempty"`
	Subscribe bool   `json:"subscribe,omitempty"`
	Deny      bool   `json:"deny,omitempty"` // the rule forbids the topics
	// Receive concerns the messages of a subscription, and Unsubscribe its end. Both are allowed unless a rule denies them.
	Receive     bool `json:"receive,omitempty"`
	Unsubscribe bool `json:"unsubscribe,omitempty"` // concerns the end of a subscription, which is allowed unless a rule denies it
	// Match is how Filter is compared.
	Match RuleMatch `json:"match,omitempty"`
	// Priority moves the rule ahead of the role's rules with a lower priority.
	Priority int `json:"priority,omitempty"`
}

// A RuleMatch is a way to compare a rule's filter. With the zero value, a rule allows the subscriptions that it covers, and denies the
// subscriptions that it overlaps. With the other values, the prefix $share/GROUP/ counts as a part of a subscription.
type RuleMatch string

const (
	// MatchExact matches only the subscription with the same text. Such rules come before all other rules of their role.
	MatchExact RuleMatch = "exact"
	// MatchCovering denies only the subscriptions that it covers, and its wildcards also match topics that begin with $.
	MatchCovering RuleMatch = "covering"
)

// The attributes of a certificate that rules can name: the first of each in its subject or among its alternative names, and the
// serial number in hexadecimal digits.
const (
	AttributeCommonName         = "common-name"
	AttributeOrganization       = "organization"
	AttributeOrganizationalUnit = "organizational-unit"
	AttributeSerialNumber       = "serial-number"
	AttributeDNSName            = "dns-name"
	AttributeEmail              = "email"
	AttributeURI                = "uri"
)

// CertificateAttributes lists them.
var CertificateAttributes = []string{
	AttributeCommonName, AttributeOrganization, AttributeOrganizationalUnit, AttributeSerialNumber, AttributeDNSName, AttributeEmail, AttributeURI,
}

const attributePrefix = "{certificate."

// CertificatePlaceholder returns the placeholder of an attribute in a filter.
func CertificatePlaceholder(attribute string) string { return attributePrefix + attribute + "}" }

// HasCertificateAttribute reports whether a text has a placeholder for an attribute of a certificate.
func HasCertificateAttribute(text string) bool { return strings.Contains(text, attributePrefix) }

// Bounds of a role.
const (
	maxRoleUsers     = 10_000
	maxRolePattern   = 255 // bytes, as a user's name
	maxRoleRules     = 1000
	maxRoleFilter    = 1024 // bytes
	roleUserWildcard = "*"
)

// Check returns an error if a role is invalid. It does not check its regular expressions and the form of its filters.
func (s *RoleSpec) Check() error {
	if len(s.Users) > maxRoleUsers {
		return fmt.Errorf("users: %d patterns are more than %d: write * for a part of the names", len(s.Users), maxRoleUsers)
	}
	for i, u := range s.Users {
		if u == "" || len(u) > maxRolePattern || strings.ContainsRune(u, 0) {
			return fmt.Errorf("users[%d]: must be a name of 1 to %d bytes, in which %s stands for any text", i, maxRolePattern, roleUserWildcard)
		}
	}
	if len(s.Topics) > maxRoleRules {
		return fmt.Errorf("topics: %d rules are more than %d", len(s.Topics), maxRoleRules)
	}
	if s.Configure == "" && s.Write == "" && s.Read == "" && len(s.Topics)+len(s.Roles) == 0 && !s.NoWildcards && len(s.Users) > 0 {
		return errors.New("topics: the role allows nothing: set topics, configure, write or read")
	}
	for i, r := range s.Topics {
		if err := r.check(); err != nil {
			return fmt.Errorf("topics[%d]%w", i, err)
		}
	}
	return nil
}

func (r RoleRule) check() error {
	switch {
	case !r.Publish && !r.Subscribe && !r.Receive && !r.Unsubscribe:
		return errors.New(": has no action: set publish, subscribe, receive or unsubscribe")
	case r.Match == MatchExact && (r.Publish || r.Receive):
		return fmt.Errorf(".match: %s is only for subscribe and unsubscribe", MatchExact)
	case r.Receive && HasCertificateAttribute(r.Filter): // the node of a publisher decides, which does not know the certificate
		return errors.New(".filter: a rule for receive cannot name an attribute of the certificate: write %u or %c")
	case r.Match != "" && r.Match != MatchExact && r.Match != MatchCovering:
		return fmt.Errorf(".match: %.40q does not exist; there are %s and %s", r.Match, MatchExact, MatchCovering)
	}
	if len(r.Filter) > maxRoleFilter {
		return fmt.Errorf(".filter: is %d bytes long, the maximum is %d", len(r.Filter), maxRoleFilter)
	}
	for _, after := range strings.Split(r.Filter, attributePrefix)[1:] {
		if name, _, closed := strings.Cut(after, "}"); !closed || !slices.Contains(CertificateAttributes, name) {
			return fmt.Errorf(".filter: %q has an unknown attribute of a certificate; there are %s", r.Filter, strings.Join(CertificateAttributes, ", "))
		}
	}
	return nil
}
