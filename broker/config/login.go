package config

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"
)

// A LoginSource is an entry of auth.sources. Exactly one of Internal, Anonymous, Token, LDAP, HTTP and Certificate is set.
type LoginSource struct {
	// Name identifies the source in the log, in metrics and in the sessions of its users.
	Name string `json:"name"`
	// Listeners are the listeners that ask the source, as schemes or as entries of Config.Listeners. An empty list means all.
	Listeners []string `json:"listeners,omitempty"`
	// VirtualHosts are the virtual hosts that the source's users may enter. An empty list means all.
	VirtualHosts []string `json:"virtualHosts,omitempty"`

	// Internal stands for the broker's own users. Without such an entry they are asked last, on all listeners.
	Internal *struct{} `json:"internal,omitempty"`
	// Anonymous admits clients without a user name, as auth.anonymous: always does.
	Anonymous   *struct{}          `json:"anonymous,omitempty"`
	Token       *TokenSource       `json:"token,omitempty"`
	LDAP        *LDAPSource        `json:"ldap,omitempty"`
	HTTP        *HTTPSource        `json:"http,omitempty"`
	Certificate *CertificateSource `json:"certificate,omitempty"`

	// Require refuses users whose attributes do not match. In its patterns, %u stands for the user name that the client has sent, and
	// %c for its MQTT client id.
	Require Match `json:"require,omitempty"`
	// Grants give roles and tags. A user gets every grant that matches.
	Grants []Grant `json:"grants,omitempty"`
	// RoleUsersPrefix lets roles name the source's users: those patterns in a role's users apply that begin with this text.
	RoleUsersPrefix string `json:"roleUsersPrefix,omitempty"`
	// UserPrefix is put in front of the names of the source's users.
	UserPrefix string `json:"userPrefix,omitempty"`
	// SharedNames means that a name stands for the same user as in the other sources. Otherwise, of the sources without a UserPrefix, all
	// but the first put their own name and a colon in front of their users' names.
	SharedNames bool `json:"sharedNames,omitempty"`
	// InternalUsers has the source only verify who a client is: the name must be a user of the broker, whose rights apply.
	InternalUsers bool `json:"internalUsers,omitempty"`
	// MaxLoginSeconds ends a login after this time, also if its credential lasts longer. 0 is no limit.
	MaxLoginSeconds int `json:"maxLoginSeconds,omitempty"`
	// CacheSeconds is how long a server's answer, or an issuer's keys, are used without asking again. The default is 60.
	CacheSeconds int `json:"cacheSeconds,omitempty"`
	// OutageSeconds is how long a web service's yes about a right, or an issuer's keys, stay in use while the server is down. The default is
	// an hour for rights, and a day for keys.
	OutageSeconds *int `json:"outageSeconds,omitempty"`
	// TimeoutMillis is how long the source may take for an answer. The default is 4000.
	TimeoutMillis int `json:"timeoutMillis,omitempty"`
}

// A Match has patterns by the names of attributes, in which * stands for any text. It holds if every pattern matches some value of its
// attribute. Every source has the attribute "user".
type Match map[string]string

// A Grant gives roles and tags to the users of a login source that match. An empty Match holds for all.
type Grant struct {
	Match Match `json:"match,omitempty"`
	// Roles are the names of Roles. A name applies in each virtual host that has such a role.
	Roles []string `json:"roles,omitempty"`
	Tags  []string `json:"tags,omitempty"`
}

// A TokenSource accepts the JSON Web Tokens of one issuer as passwords. Its attributes are a token's claims.
type TokenSource struct {
	// Issuer is the claim iss of the tokens. Unless the keys come from elsewhere, it is also the base of OpenID Connect's discovery.
	Issuer string `json:"issuer,omitempty"`
	// DiscoveryURL is the issuer's metadata, if that is not at /.well-known/openid-configuration below Issuer.
	DiscoveryURL string `json:"discoveryURL,omitempty"`
	// KeysURL is the issuer's JSON Web Key Set.
	KeysURL string `json:"keysURL,omitempty"`
	// Keys are keys in files.
	Keys []TokenKey `json:"keys,omitempty"`
	// AllowHTTP allows URLs without TLS, with which the network can forge keys.
	AllowHTTP bool      `json:"allowHTTP,omitempty"`
	TLS       ClientTLS `json:"tls,omitzero"`
	// Algorithms limits the signature algorithms, such as RS256.
	Algorithms []string `json:"algorithms,omitempty"`

	// Audiences are the names of this broker, of which the claim aud must have one.
	Audiences []string `json:"audiences,omitempty"`
	// AnyAudience accepts tokens whatever their claim aud.
	AnyAudience bool `json:"anyAudience,omitempty"`
	// UserClaims are the claims of which the first present is the user's name. %u is the name that the client has sent. The default is sub.
	UserClaims []string `json:"userClaims,omitempty"`
	// ScopePrefix begins the scopes that are meant for this broker. The default is the first audience and a dot.
	ScopePrefix *string `json:"scopePrefix,omitempty"`
	// ScopeClaims are claims that have further scopes, beside the claim scope.
	ScopeClaims []string `json:"scopeClaims,omitempty"`
	// ScopeAliases has the scopes for which a scope stands.
	ScopeAliases map[string][]string `json:"scopeAliases,omitempty"`
	// TopicsNeedKeys lets a scope without a routing key grant no topic, as in RabbitMQ. Without it, that is so in a token that has a
	// scope with a key.
	TopicsNeedKeys bool `json:"topicsNeedKeys,omitempty"`
	// IgnoreACL is for an issuer whose claim acl does not have topic rules for this broker.
	IgnoreACL bool `json:"ignoreACL,omitempty"`
}

// A TokenKey is a key that verifies tokens. It has File or SecretFile.
type TokenKey struct {
	// ID restricts the key to tokens with this kid, and to tokens without a kid.
	ID string `json:"id,omitempty"`
	// File has public keys or certificates in PEM form, a JSON Web Key, or a set of them.
	File string `json:"file,omitempty"`
	// SecretFile has the shared secret of HS256, HS384 or HS512.
	SecretFile string `json:"secretFile,omitempty"`
}

// TokenAlgorithms are the signature algorithms of tokens.
var TokenAlgorithms = []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA", "HS256", "HS384", "HS512"}

// SecretBytes returns how long a shared secret must be for an algorithm; 0 if the algorithm takes none. RFC 7518 §3.2
func SecretBytes(algorithm string) int {
	return map[string]int{"HS256": 32, "HS384": 48, "HS512": 64}[algorithm]
}

// CheckSecret returns an error if a shared secret of some length is too short for all of the source's algorithms that take one.
func (t *TokenSource) CheckSecret(bytes int) error {
	for _, name := range TokenAlgorithms { // the shortest secret first
		if need := SecretBytes(name); need > 0 && slices.Contains(t.Algorithms, name) {
			if bytes < need {
				return fmt.Errorf("the secret has %d bytes, and %s needs at least %d", bytes, name, need)
			}
			break
		}
	}
	return nil
}

// An LDAPSource verifies passwords by binding to a directory. Its attributes are dn, group and groupName, whose case does not matter.
type LDAPSource struct {
	// Servers are URLs such as ldaps://HOST or ldap://HOST:389. The next one is asked when a server does not answer.
	Servers []string `json:"servers"`
	// StartTLS encrypts the connections to servers with the scheme ldap. The default is true, except for a server on loopback if TLS is not set.
	StartTLS *bool     `json:"startTLS,omitempty"`
	TLS      ClientTLS `json:"tls,omitzero"`
	// BindDN is the account that searches. Without it, users are searched anonymously, and their groups with their own login.
	BindDN           string `json:"bindDN,omitempty"`
	BindPasswordFile string `json:"bindPasswordFile,omitempty"`
	// BindPassword stands in for the file where another broker's configuration has the password itself. It is never written or shown.
	BindPassword string `json:"-"`

	// UserDN is the name with which a user binds, such as uid=%u,ou=people,dc=example,dc=org or %u@example.org.
	UserDN string `json:"userDN,omitempty"`
	// UserBase is where a user's entry is searched.
	UserBase string `json:"userBase,omitempty"`
	// UserFilter finds a user's entry. The default is (uid=%u).
	UserFilter string `json:"userFilter,omitempty"`
	// UserAttribute has the user's name in the broker. Without it, that is the name which the client has sent, in lower case.
	UserAttribute string `json:"userAttribute,omitempty"`

	// GroupBase is where groups are searched. Without it, the groups are the attribute memberOf of the user's entry.
	GroupBase string `json:"groupBase,omitempty"`
	// GroupFilter finds the groups of a member, whose DN is %d. The default is (|(member=%d)(uniqueMember=%d)(memberUid=%u)).
	GroupFilter string `json:"groupFilter,omitempty"`
	// NestedGroups also finds the groups of groups.
	NestedGroups bool `json:"nestedGroups,omitempty"`
}

// StartsTLS reports whether the connection to one of the servers begins without TLS, and is then encrypted.
func (l *LDAPSource) StartsTLS(server *url.URL) bool {
	switch {
	case server.Scheme != "ldap":
		return false
	case l.StartTLS != nil:
		return *l.StartTLS
	}
	address, _ := netip.ParseAddr(server.Hostname()) // zero for a name
	isLoopback := address.IsLoopback() || strings.EqualFold(server.Hostname(), "localhost")
	return !isLoopback || l.TLS != ClientTLS{}
}

// A CertificateSource admits the clients whose certificate a listener has verified. Its attributes are subject, issuer, and
// object.CertificateAttributes with all their values.
type CertificateSource struct {
	// Name is the attribute with the user's name. The default is the first present of common-name, dns-name, email and uri.
	Name string `json:"name,omitempty"`
}

// ClientTLS configures the connections from the broker to a server.
type ClientTLS struct {
	// CAFile has the authorities of the server's certificate. The default is the authorities of the system.
	CAFile string `json:"caFile,omitempty"`
	// CertFile and KeyFile are the broker's client certificate.
	CertFile string `json:"certFile,omitempty"`
	KeyFile  string `json:"keyFile,omitempty"`
	// ServerName is the name in the server's certificate, if that is not the host of the URL.
	ServerName string `json:"serverName,omitempty"`
}

// Source returns the login source of a name; nil if there is none.
func (a *Auth) Source(name string) *LoginSource {
	for i := range a.Sources {
		if a.Sources[i].Name == name {
			return &a.Sources[i]
		}
	}
	return nil
}

// ServesListener reports whether an entry of Config.Listeners asks the source.
func (s *LoginSource) ServesListener(listener string) bool {
	return len(s.Listeners) == 0 || slices.ContainsFunc(s.Listeners, func(name string) bool { return namesListener(name, listener) })
}

// namesListener reports whether a name is a listener's URL or its scheme.
func namesListener(name, listener string) bool {
	scheme, _, _ := strings.Cut(listener, "://")
	return name == listener || name == scheme
}

// Kind returns the key that makes the source's kind, such as ldap. It is empty unless the source has exactly one such key.
func (s *LoginSource) Kind() string {
	kinds := map[string]bool{
		"internal": s.Internal != nil, "anonymous": s.Anonymous != nil, "token": s.Token != nil,
		"ldap": s.LDAP != nil, "http": s.HTTP != nil, "certificate": s.Certificate != nil,
	}
	maps.DeleteFunc(kinds, func(_ string, isSet bool) bool { return !isSet })
	if len(kinds) != 1 {
		return ""
	}
	return slices.Collect(maps.Keys(kinds))[0]
}

// Attributes returns the names of the attributes that Require and Grants depend on, in order.
func (s *LoginSource) Attributes() []string {
	names := slices.Collect(maps.Keys(s.Require))
	for _, g := range s.Grants {
		names = slices.AppendSeq(names, maps.Keys(g.Match))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// ServesVirtualHost reports whether the source's users may enter a virtual host.
func (s *LoginSource) ServesVirtualHost(name string) bool {
	return len(s.VirtualHosts) == 0 || slices.Contains(s.VirtualHosts, name)
}

const (
	defaultLoginCacheSeconds  = 60
	defaultLoginTimeoutMillis = 4000
)

// CacheTime returns how long an answer of the source is used.
func (s *LoginSource) CacheTime() time.Duration {
	return time.Duration(cmp.Or(s.CacheSeconds, defaultLoginCacheSeconds)) * time.Second
}

// OutageTime returns how long an outdated answer of the source is used while its server is down.
func (s *LoginSource) OutageTime() time.Duration {
	switch {
	case s.OutageSeconds != nil:
		return time.Duration(*s.OutageSeconds) * time.Second
	case s.Token != nil:
		return 24 * time.Hour
	}
	return time.Hour
}

// Timeout returns how long the source may take for an answer.
func (s *LoginSource) Timeout() time.Duration {
	return time.Duration(cmp.Or(s.TimeoutMillis, defaultLoginTimeoutMillis)) * time.Millisecond
}

// AsksServer reports whether the broker connects to a server for the source.
func (s *LoginSource) AsksServer() bool {
	if t := s.Token; t != nil {
		return len(t.Keys) == 0 || t.KeysURL != "" || t.DiscoveryURL != ""
	}
	return s.LDAP != nil || s.HTTP != nil
}

// ClientTLS returns the settings for the source's servers.
func (s *LoginSource) ClientTLS() ClientTLS {
	switch {
	case s.Token != nil:
		return s.Token.TLS
	case s.LDAP != nil:
		return s.LDAP.TLS
	case s.HTTP != nil:
		return s.HTTP.TLS
	}
	return ClientTLS{}
}

// Files returns the files that the source names.
func (s *LoginSource) Files() []string {
	t := s.ClientTLS()
	files := []string{t.CAFile, t.CertFile, t.KeyFile}
	if s.Token != nil {
		for _, k := range s.Token.Keys {
			files = append(files, k.File, k.SecretFile)
		}
	}
	if s.LDAP != nil {
		files = append(files, s.LDAP.BindPasswordFile)
	}
	if s.HTTP != nil {
		for _, h := range s.HTTP.Headers {
			files = append(files, h.ValueFile)
		}
	}
	return slices.DeleteFunc(files, func(name string) bool { return name == "" })
}
