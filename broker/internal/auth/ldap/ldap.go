// Package ldap is the login source for directories such as OpenLDAP and Active Directory. It verifies a password by binding as its user,
// and finds the user's groups. Package loginsource makes a Source for each directory.
package ldap

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	goldap "github.com/go-ldap/ldap/v3"
	"golang.org/x/text/unicode/norm"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// A Source asks one directory. It is safe for concurrent use.
type Source struct {
	config       config.LDAPSource
	bindPassword string
	servers      *servers
	needsGroups  bool // rights depend on them
}

const (
	defaultUserFilter  = "(uid=%u)"
	defaultGroupFilter = "(|(member=%d)(uniqueMember=%d)(memberUid=%u))"
)

// New returns the source of a valid configuration. Files has the contents of the files that the configuration names. The caller must
// close the source.
func New(source config.LoginSource, files map[string][]byte, secure *tls.Config) (*Source, error) {
	c := *source.LDAP
	c.UserFilter, c.GroupFilter = cmp.Or(c.UserFilter, defaultUserFilter), cmp.Or(c.GroupFilter, defaultGroupFilter)
	for _, filter := range []string{c.UserFilter, c.GroupFilter} {
		if _, err := goldap.CompileFilter(fillFilter(filter, "user", "cn=user")); err != nil {
			return nil, fmt.Errorf("%q is no LDAP filter such as %s: %w", filter, defaultUserFilter, err)
		}
	}
	s := &Source{config: c, bindPassword: c.BindPassword}
	s.needsGroups = slices.Contains(source.Attributes(), "group") || slices.Contains(source.Attributes(), "groupName")
	if c.BindPasswordFile != "" {
		text, err := textfile.Secret(files[c.BindPasswordFile])
		if s.bindPassword = string(text); err == nil && s.bindPassword == "" {
			err = errors.New("the file is empty")
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", c.BindPasswordFile, err)
		}
	}
	var err error
	s.servers, err = newServers(c, secure)
	return s, err
}

// Close closes the idle connections, and the others when their logins end.
func (s *Source) Close() error {
	s.servers.close()
	return nil
}

// Question implements auth.Directory. An empty password is not for the source: a server takes it for an anonymous bind, which
// succeeds. RFC 4513 §5.1.2
func (s *Source) Question(c auth.Credentials) []string {
	if c.Token || c.Anonymous || c.User == "" || c.Password == "" {
		return nil
	}
	return []string{c.User, c.Password}
}

const (
	maxNameBytes     = 255
	maxPasswordBytes = 1024
)

// Authenticate implements auth.Authenticator.
func (s *Source) Authenticate(ctx context.Context, c auth.Credentials) (claims auth.Claims, err error) {
	switch {
	case s.Question(c) == nil:
		return claims, auth.ErrNextSource
	case !isPlainName(c.User):
		return claims, auth.UnknownUser("the name is too long, or has control characters, variants of letters or needless spaces")
	case len(c.Password) > maxPasswordBytes: // a server may close the connection, which would count against it
		return claims, auth.UnknownUser("the password has more than %d bytes", maxPasswordBytes)
	}
	err = s.servers.with(ctx, func(conn *goldap.Conn) (err error) {
		claims, err = (&lookup{Source: s, conn: conn, user: c.User}).logIn(c.Password)
		return err
	})
	return claims, err
}

// isPlainName reports whether a name has none of the characters that a directory ignores in comparisons, by which one user could have
// any number of names.
func isPlainName(name string) bool {
	ignored := func(r rune) bool { return !unicode.IsPrint(r) }
	return len(name) <= maxNameBytes && utf8.ValidString(name) && norm.NFKC.IsNormalString(name) && !strings.ContainsFunc(name, ignored) &&
		strings.Join(strings.Fields(name), " ") == name
}

// fillFilter puts a user's name and a DN into a filter, as text.
func fillFilter(filter, user, dn string) string {
	return strings.NewReplacer("%u", goldap.EscapeFilter(user), "%d", goldap.EscapeFilter(dn)).Replace(filter)
}

// A lookup is one login on a connection, which may still be bound as an earlier user.
type lookup struct {
	*Source
	conn *goldap.Conn
	user string // as the client has sent it
}

func (l *lookup) logIn(password string) (auth.Claims, error) {
	entry, err := l.verify(password)
	if err != nil {
		return auth.Claims{}, err
	}
	name, err := l.nameOf(entry)
	if err != nil {
		return auth.Claims{}, err
	}
	groups, err := l.groupsOf(entry, name)
	if err != nil {
		return auth.Claims{}, err
	}
	attributes := map[string][]string{"dn": {normalize(entry.DN)}, "group": groups}
	for _, dn := range groups {
		attributes["groupName"] = append(attributes["groupName"], firstValue(dn))
	}
	attribute := func(name string) []string { return attributes[name] }
	return auth.Claims{User: name, IgnoreCase: true, Attribute: attribute, NormalizePattern: normalizePattern}, nil
}

// verify binds as the user, and returns the user's entry. It leaves the connection ready to search for groups.
func (l *lookup) verify(password string) (*goldap.Entry, error) {
	if l.config.UserDN == "" {
		if err := l.bindForSearch(); err != nil {
			return nil, err
		}
		return l.findAndBind(password)
	}
	dn := strings.ReplaceAll(l.config.UserDN, "%u", l.user)
	if isDN(l.config.UserDN) { // with the pattern %u, the name may be a whole DN
		dn = strings.ReplaceAll(l.config.UserDN, "%u", goldap.EscapeDN(l.user))
	}
	if err := l.conn.Bind(dn, password); isRefusedBind(err) { // the answer is the same for a user that does not exist
		return nil, auth.UnknownUser("the directory has no %q, or refuses the password: %v", dn, err)
	} else if err != nil {
		return nil, fmt.Errorf("bind as %q: %w", dn, err)
	}
	if l.config.BindDN != "" {
		if err := l.bindForSearch(); err != nil {
			return nil, err
		}
	}
	if l.config.UserBase != "" { // the search may find another account than the name that has been bound
		return l.findAndBind(password)
	}
	return l.readUser(dn)
}

// isDN tells a DN from the other names with which Active Directory binds, such as ann@corp.example and CORP\ann. These have no escapes.
func isDN(name string) bool { return strings.Contains(name, "=") }

// findAndBind searches the user's entry, and verifies that the password is that entry's.
func (l *lookup) findAndBind(password string) (*goldap.Entry, error) {
	entry, err := l.findUser()
	if err != nil {
		return nil, err
	}
	if err := l.conn.Bind(entry.DN, password); isRefusedBind(err) {
		return nil, auth.Refusal("the directory refuses the password of %q: %v", entry.DN, err)
	} else if err != nil {
		return nil, fmt.Errorf("bind as %q: %w", entry.DN, err)
	}
	if l.config.BindDN == "" || l.config.GroupBase == "" {
		return entry, nil
	}
	return entry, l.bindForSearch()
}

// isRefusedBind reports whether the error of a bind is about its user. Servers report locked accounts with various codes.
func isRefusedBind(err error) bool {
	return goldap.IsErrorAnyOf(err, goldap.LDAPResultInvalidCredentials, goldap.LDAPResultInvalidDNSyntax, goldap.LDAPResultNoSuchObject,
		goldap.LDAPResultInappropriateAuthentication, goldap.LDAPResultConstraintViolation, goldap.LDAPResultUnwillingToPerform)
}

// bindForSearch binds as the account that searches, or anonymously if there is none.
func (l *lookup) bindForSearch() error {
	request := &goldap.SimpleBindRequest{Username: l.config.BindDN, Password: l.bindPassword, AllowEmptyPassword: l.config.BindDN == ""}
	if _, err := l.conn.SimpleBind(request); err != nil {
		return fmt.Errorf("bind as ldap.bindDN %q with its configured password: %w", l.config.BindDN, err)
	}
	return nil
}

// search returns up to limit entries, and whether there are more. Referrals are not followed.
func (l *lookup) search(base string, scope int, filter string, limit int, attributes ...string) (entries []*goldap.Entry, more bool, err error) {
	const noAttributes = "1.1" // RFC 4511 §4.5.1.8
	if attributes = slices.DeleteFunc(attributes, func(name string) bool { return name == "" }); len(attributes) == 0 {
		attributes = []string{noAttributes}
	}
	result, err := l.conn.Search(&goldap.SearchRequest{BaseDN: base, Scope: scope, SizeLimit: limit + 1, Filter: filter, Attributes: attributes})
	switch {
	case goldap.IsErrorWithCode(err, goldap.LDAPResultSizeLimitExceeded):
		return nil, true, nil
	case err != nil:
		return nil, false, fmt.Errorf("search %q: %w", base, err)
	}
	return result.Entries, len(result.Entries) > limit, nil
}

const (
	memberOf = "memberOf"
	anyEntry = "(objectClass=*)"
)

func (l *lookup) findUser() (*goldap.Entry, error) {
	filter := fillFilter(l.config.UserFilter, l.user, "")
	entries, more, err := l.search(l.config.UserBase, goldap.ScopeWholeSubtree, filter, 1, l.config.UserAttribute, memberOf)
	switch {
	case err != nil:
		return nil, err
	case more:
		return nil, auth.Refusal("several entries match %s", filter)
	case len(entries) == 0:
		return nil, auth.UnknownUser("no entry below %q matches %s", l.config.UserBase, filter)
	}
	return entries[0], nil
}

// readUser returns the entry of a name that has been bound. It has no attributes if the name is no DN, or the entry is hidden.
func (l *lookup) readUser(dn string) (*goldap.Entry, error) {
	if !isDN(dn) {
		if l.needsGroups && (l.config.GroupBase == "" || strings.Contains(l.config.GroupFilter, "%d")) {
			return nil, auth.Refusal("the groups of %q are unknown, since the name is no DN: set ldap.userBase and ldap.userFilter", dn)
		}
		return &goldap.Entry{DN: dn}, nil
	}
	entries, _, err := l.search(dn, goldap.ScopeBaseObject, anyEntry, 1, l.config.UserAttribute, memberOf)
	switch {
	case len(entries) == 1:
		return entries[0], nil
	case err != nil && !goldap.IsErrorAnyOf(err, goldap.LDAPResultNoSuchObject, goldap.LDAPResultInvalidDNSyntax, goldap.LDAPResultInsufficientAccessRights):
		return nil, err
	case l.needsGroups && l.config.GroupBase == "":
		return nil, auth.Refusal("the groups of %q are unknown, since its entry cannot be read: set ldap.bindDN or ldap.groupBase", dn)
	}
	return &goldap.Entry{DN: dn}, nil
}

// nameOf returns the user's name in the broker.
func (l *lookup) nameOf(entry *goldap.Entry) (string, error) {
	if l.config.UserAttribute == "" {
		return strings.ToLower(l.user), nil
	}
	names := entry.GetEqualFoldAttributeValues(l.config.UserAttribute)
	if len(names) == 0 {
		return "", auth.Refusal("%q has no readable attribute %s", entry.DN, l.config.UserAttribute)
	}
	return names[max(slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, l.user) }), 0)], nil
}
