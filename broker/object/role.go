package object

import (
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
	Configure string `json:"configure,omitempty"`
	Write     string `json:"write,omitempty"`
	Read      string `json:"read,omitempty"`
	// Topics are evaluated in their order, and the first that matches a topic decides. A role without any allows all topics
	// of the exchanges that it opens.
	Topics []RoleRule `json:"topics,omitempty"`
}

// RoleRule allows topics or, with Deny, forbids them. In Filter, %u stands for the user's name, %c for the MQTT client id,
// and {certificate.NAME} for an attribute of the client's certificate; their values are literal.
type RoleRule struct {
	Filter    string `json:"filter"`
	Publish   bool   `json:"publish,omitempty"`
	Subscribe bool   `json:"subscribe,omitempty"`
	Deny      bool   `json:"deny,omitempty"`
}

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
	if s.Configure == "" && s.Write == "" && s.Read == "" && len(s.Topics) == 0 {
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
	if !r.Publish && !r.Subscribe {
		return errors.New(": has neither publish nor subscribe: set one of them, or both")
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
