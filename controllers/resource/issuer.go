package resource

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/config"
)

// An Issuer signs the tokens of the cluster's service accounts. Its keys are public, so they are in the broker's ConfigMap, and the
// pods need no access to the API server. The zero Issuer is not known yet.
type Issuer struct {
	Name string // the claim iss
	Keys string // a JSON Web Key Set
}

// The keys of the ConfigMap with the Issuer.
const (
	keyIssuer     = "service-account-issuer"
	keyIssuerKeys = "service-account-keys.json"
)

// AddTo puts the issuer into a broker's ConfigMap.
func (i Issuer) AddTo(m *corev1.ConfigMap) {
	if i != (Issuer{}) {
		m.Data[keyIssuer], m.Data[keyIssuerKeys] = i.Name, i.Keys
	}
}

// IssuerIn returns the issuer in a broker's ConfigMap, which may be nil.
func IssuerIn(m *corev1.ConfigMap) Issuer {
	if m == nil {
		return Issuer{}
	}
	return Issuer{Name: m.Data[keyIssuer], Keys: m.Data[keyIssuerKeys]}
}

// unknownIssuer stands for the name of the zero Issuer, since a broker may read the keys' file before the configuration that comes with it.
const unknownIssuer = "urn:turnstone:unknown-issuer"

// usersSuffix ends the name of the source for the service accounts that have a User.
const usersSuffix = "-users"

// serviceAccountSources returns two sources of tokens with the common settings in s: one for service accounts that have a User, and one
// for the others, which have only roles.
func serviceAccountSources(b *v1.MessageBroker, s config.LoginSource, given v1.ServiceAccountSource, issuer Issuer) ([]config.LoginSource, error) {
	s.Token = &config.TokenSource{Issuer: issuer.Name, Audiences: given.Audiences, KeysURL: given.KeysURL}
	if len(given.Audiences) == 0 {
		s.Token.Audiences = []string{Host(types.NamespacedName{Namespace: b.Namespace, Name: b.Name})}
	}
	copied := []config.TokenKey{{File: configDir + "/" + keyIssuerKeys}}
	if given.KeysURL == "" {
		s.Token.Keys = copied
	}
	switch errs := s.Check(); {
	case s.UserPrefix != "":
		return nil, errors.New("userPrefix: Users and Roles could not name the service accounts: remove it")
	case given.KeysURL == "" && (s.CacheSeconds != 0 || s.TimeoutMillis != 0):
		return nil, errors.New("cacheSeconds: it and timeoutMillis need serviceAccounts.keysURL: remove them")
	case given.KeysURL != "" && !strings.HasPrefix(given.KeysURL, "https://"):
		return nil, errors.New("serviceAccounts.keysURL: must begin with https://")
	case len(errs) > 0:
		return nil, errors.New(strings.Replace(errs[0].Error(), "token.", "serviceAccounts.", 1))
	case slices.Contains(given.Audiences, issuer.Name):
		return nil, fmt.Errorf("serviceAccounts.audiences: clients would give the broker their access to the API server: remove %q", issuer.Name)
	}
	if issuer.Name == "" {
		// An empty issuer would admit every iss, and the audiences are not checked yet. The keys' file comes only with the issuer.
		s.Token.Issuer, s.Token.KeysURL, s.Token.Keys = unknownIssuer, "", copied
	}
	users := s
	users.Name, users.InternalUsers, users.Grants = s.Name+usersSuffix, true, nil
	if s.InternalUsers {
		return []config.LoginSource{users}, nil
	}
	s.RoleUsersPrefix = v1.ServiceAccountPrefix
	return []config.LoginSource{users, s}, nil
}
