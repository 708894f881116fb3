package v1

import "slices"

// The fields of login sources have the names of the broker's keys, with references to Secrets in place of files. The broker's own
// rules check them, and the status reports the result.

// LoginSource is an entry of the chain of login sources.
// +kubebuilder:validation:XValidation:rule="[has(self.serviceAccounts), has(self.token), has(self.ldap), has(self.http), has(self.certificate), has(self.internal), has(self.anonymous)].exists_one(k, k)",message="a login source needs exactly one of serviceAccounts, token, ldap, http, certificate, internal and anonymous"
type LoginSource struct {
	// Name in the log and in metrics. Renaming a source disconnects its users.
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([a-z0-9-]{0,48}[a-z0-9])?$`
	Name string `json:"name"`
	// Listeners that ask the source, such as mqtts, or https for the admin API; unset, all.
	Listeners []string `json:"listeners,omitempty"`
	// VirtualHosts that its users may enter; unset, all.
	VirtualHosts []string `json:"virtualHosts,omitempty"`

	// ServiceAccounts admits pods by their projected tokens.
	ServiceAccounts *ServiceAccountSource `json:"serviceAccounts,omitempty"`
	// Token admits the JSON Web Tokens of one issuer.
	Token *TokenSource `json:"token,omitempty"`
	// LDAP verifies passwords in a directory.
	LDAP *LDAPSource `json:"ldap,omitempty"`
	// HTTP asks a web service.
	HTTP *HTTPSource `json:"http,omitempty"`
	// Certificate admits the clients that tls.clientAuthentication has verified.
	Certificate *CertificateSource `json:"certificate,omitempty"`
	// Internal stands for the broker's own users, whom the admin API always admits.
	Internal *PlainSource `json:"internal,omitempty"`
	// Anonymous admits clients without a user name.
	Anonymous *PlainSource `json:"anonymous,omitempty"`

	// Require refuses users whose attributes do not match these patterns.
	Require map[string]string `json:"require,omitempty"`
	// Grants give roles and tags to the users that match.
	Grants []Grant `json:"grants,omitempty"`
	// UserPrefix is put in front of its users' names.
	UserPrefix string `json:"userPrefix,omitempty"`
	// SharedNames makes a name the same user as in other sources.
	SharedNames bool `json:"sharedNames,omitempty"`
	// InternalUsers only verifies who a client is; the rights are those of the User with that name.
	InternalUsers bool `json:"internalUsers,omitempty"`
	// MaxLoginSeconds ends a login before its credential expires.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	MaxLoginSeconds int32 `json:"maxLoginSeconds,omitempty"`
	// CacheSeconds is how long a server's answer is used; unset, 60.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	CacheSeconds int32 `json:"cacheSeconds,omitempty"`
	// OutageSeconds is how long rights and keys outlast their server; unset, an hour and a day.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	OutageSeconds *int32 `json:"outageSeconds,omitempty"`
	// TimeoutMillis is how long a server may take; unset, 4000.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	TimeoutMillis int32 `json:"timeoutMillis,omitempty"`
}

// PlainSource is a kind of login source without settings.
type PlainSource struct{}

// Grant gives roles and tags.
type Grant struct {
	// Match has patterns by attribute; unset, all users match.
	Match map[string]string `json:"match,omitempty"`
	// Roles by their names in the broker, in every virtual host.
	Roles []string `json:"roles,omitempty"`
	// Tags as in a User.
	Tags []string `json:"tags,omitempty"`
}

// ServiceAccountSource admits the service accounts of the operator's cluster.
type ServiceAccountSource struct {
	// Audiences of which a token needs one; unset, NAME.NAMESPACE.svc of the broker.
	Audiences []string `json:"audiences,omitempty"`
	// KeysURL is where the broker fetches the cluster's keys; unset, the operator copies them from the API server.
	KeysURL string `json:"keysURL,omitempty"`
}

// TokenSource admits the JSON Web Tokens of one issuer.
type TokenSource struct {
	// Issuer is the claim iss, and the base of the keys' discovery.
	Issuer string `json:"issuer,omitempty"`
	// DiscoveryURL is the issuer's metadata.
	DiscoveryURL string `json:"discoveryURL,omitempty"`
	// KeysURL is the issuer's JSON Web Key Set.
	KeysURL string `json:"keysURL,omitempty"`
	// Keys in Secrets.
	Keys []TokenKey `json:"keys,omitempty"`
	// AllowHTTP allows URLs without TLS.
	AllowHTTP bool `json:"allowHTTP,omitempty"`
	// TLS to the issuer.
	TLS *ClientTLS `json:"tls,omitempty"`
	// Algorithms of signatures; unset, all.
	Algorithms []string `json:"algorithms,omitempty"`
	// Audiences of which the claim aud needs one.
	Audiences []string `json:"audiences,omitempty"`
	// AnyAudience ignores the claim aud.
	AnyAudience bool `json:"anyAudience,omitempty"`
	// UserClaims have the user's name; unset, sub.
	UserClaims []string `json:"userClaims,omitempty"`
	// ScopePrefix begins this broker's scopes; unset, the first audience and a dot.
	ScopePrefix *string `json:"scopePrefix,omitempty"`
	// ScopeClaims have further scopes.
	ScopeClaims []string `json:"scopeClaims,omitempty"`
	// ScopeAliases replace a scope by others.
	ScopeAliases map[string][]string `json:"scopeAliases,omitempty"`
	// TopicsNeedKeys lets no scope without a key grant topics.
	TopicsNeedKeys bool `json:"topicsNeedKeys,omitempty"`
	// IgnoreACL ignores the claim acl.
	IgnoreACL bool `json:"ignoreACL,omitempty"`
}

// TokenKey verifies tokens.
type TokenKey struct {
	// ID is the tokens' kid.
	ID string `json:"id,omitempty"`
	// PublicKeySecretRef has public keys in PEM form, or JSON Web Keys.
	PublicKeySecretRef *SecretKeyReference `json:"publicKeySecretRef,omitempty"`
	// SharedSecretRef has an HMAC secret of at least 32 bytes.
	SharedSecretRef *SecretKeyReference `json:"sharedSecretRef,omitempty"`
}

// LDAPSource verifies passwords in a directory.
type LDAPSource struct {
	// Servers are URLs with ldaps or ldap.
	Servers []string `json:"servers"`
	// StartTLS encrypts ldap URLs. The default is true, except on loopback.
	StartTLS *bool `json:"startTLS,omitempty"`
	// TLS as in token.
	TLS *ClientTLS `json:"tls,omitempty"`
	// BindDN is the account that searches.
	BindDN string `json:"bindDN,omitempty"`
	// BindPasswordSecretRef has that account's password.
	BindPasswordSecretRef *SecretKeyReference `json:"bindPasswordSecretRef,omitempty"`
	// UserDN binds without a search; %u is the user's name.
	UserDN string `json:"userDN,omitempty"`
	// UserBase is where users are searched.
	UserBase string `json:"userBase,omitempty"`
	// UserFilter finds a user; unset, (uid=%u).
	UserFilter string `json:"userFilter,omitempty"`
	// UserAttribute has the user's name in the broker.
	UserAttribute string `json:"userAttribute,omitempty"`
	// GroupBase is where groups are searched; unset, memberOf has them.
	GroupBase string `json:"groupBase,omitempty"`
	// GroupFilter finds the groups of the DN %d.
	GroupFilter string `json:"groupFilter,omitempty"`
	// NestedGroups also finds the groups of groups.
	NestedGroups bool `json:"nestedGroups,omitempty"`
}

// HTTPSource asks a web service.
type HTTPSource struct {
	// RabbitMQ is a service for rabbitmq_auth_backend_http.
	RabbitMQ *RabbitMQService `json:"rabbitmq,omitempty"`
	// EMQX is a service for EMQX.
	EMQX *EMQXService `json:"emqx,omitempty"`
	// Headers of every request, each with value or valueSecretRef.
	Headers []HTTPHeader `json:"headers,omitempty"`
	// TLS as in token.
	TLS *ClientTLS `json:"tls,omitempty"`
}

// HTTPHeader is a header of requests.
type HTTPHeader struct {
	// Name of the header.
	Name string `json:"name"`
	// Value of the header.
	Value string `json:"value,omitempty"`
	// ValueSecretRef has a value that is secret.
	ValueSecretRef *SecretKeyReference `json:"valueSecretRef,omitempty"`
}

// RabbitMQService is a web service in RabbitMQ's dialect.
type RabbitMQService struct {
	// UserURL is asked about logins.
	UserURL string `json:"userURL"`
	// VirtualHostURL is asked about virtual hosts.
	VirtualHostURL string `json:"virtualHostURL,omitempty"`
	// ResourceURL is asked about exchanges and queues.
	ResourceURL string `json:"resourceURL,omitempty"`
	// TopicURL is asked about topics.
	TopicURL string `json:"topicURL,omitempty"`
	// Method is get or post; unset, post.
	Method string `json:"method,omitempty"`
}

// EMQXService is a web service in EMQX's dialect.
type EMQXService struct {
	// Authentication is the request about a login.
	Authentication EMQXRequest `json:"authentication"`
	// Authorization is the request about a topic, with the same fields.
	Authorization *EMQXRequest `json:"authorization,omitempty"`
}

// EMQXRequest is a request with placeholders.
type EMQXRequest struct {
	// URL, with placeholders such as ${username}.
	URL string `json:"url"`
	// Method is get or post; unset, post.
	Method string `json:"method,omitempty"`
	// Form sends a form instead of JSON.
	Form bool `json:"form,omitempty"`
	// Body has fields with placeholders.
	Body map[string]string `json:"body,omitempty"`
}

// CertificateSource admits clients by their certificates.
type CertificateSource struct {
	// Name is the attribute with the user's name, such as uri.
	Name string `json:"name,omitempty"`
}

// ClientTLS configures the connections from the broker to a server.
type ClientTLS struct {
	// CASecretRef has the server's authorities; unset, the public authorities.
	CASecretRef *SecretKeyReference `json:"caSecretRef,omitempty"`
	// CertificateSecretName names a Secret with the broker's tls.crt and tls.key.
	CertificateSecretName string `json:"certificateSecretName,omitempty"`
	// ServerName in the server's certificate; unset, the URL's host.
	ServerName string `json:"serverName,omitempty"`
}

// PageLogin is the web page's client at an identity provider.
type PageLogin struct {
	// Source names a login source of the kind token.
	Source string `json:"source"`
	// ClientID at the source's issuer.
	ClientID string `json:"clientID"`
	// ClientSecretRef has a confidential client's secret.
	ClientSecretRef *SecretKeyReference `json:"clientSecretRef,omitempty"`
	// Scopes to ask for; unset, openid.
	Scopes []string `json:"scopes,omitempty"`
	// Audience to ask for.
	Audience string `json:"audience,omitempty"`
	// IDToken uses the ID token, not the access token.
	IDToken bool `json:"idToken,omitempty"`
}

// SecretKeyReference names a key of a Secret in the namespace.
type SecretKeyReference struct {
	// Name of the Secret.
	Name string `json:"name"`
	// Key in the Secret.
	Key string `json:"key"`
}

// ServiceAccountPrefix begins the user name of every service account, in Kubernetes and in the broker.
const ServiceAccountPrefix = "system:serviceaccount:"

// ServiceAccountUser returns the user name of a service account, which is the subject of its tokens.
func ServiceAccountUser(namespace, name string) string {
	return ServiceAccountPrefix + namespace + ":" + name
}

// AdmitsServiceAccounts reports whether the broker has a login source for service accounts.
func (b *MessageBroker) AdmitsServiceAccounts() bool {
	return slices.ContainsFunc(b.Spec.LoginSources, func(s LoginSource) bool { return s.ServiceAccounts != nil })
}
