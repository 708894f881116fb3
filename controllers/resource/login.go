package resource

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	goldap "github.com/go-ldap/ldap/v3"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/config"
)

// loginFields puts the fields of the spec in place of the broker's keys in an error.
var loginFields = strings.NewReplacer("bindPasswordFile", "bindPasswordSecretRef", "valueFile", "valueSecretRef",
	"file or secretFile", "publicKeySecretRef or sharedSecretRef")

// pageLoginFields does the same for the web page's login.
var pageLoginFields = strings.NewReplacer("auth.pageLogin", "configuration.pageLogin", "auth.sources", "loginSources")

// LoginSources returns the broker's auth.sources, given the issuer of service accounts. It fails if the broker would refuse them.
func LoginSources(b *v1.MessageBroker, issuer Issuer) (chain []config.LoginSource, err error) {
	for n, given := range b.Spec.LoginSources {
		sources, err := loginSource(b, given, issuer)
		for _, s := range sources {
			if slices.ContainsFunc(chain, func(o config.LoginSource) bool { return o.Name == s.Name }) {
				err = fmt.Errorf("name: %q is taken, since each source of service accounts also has its name with %s: choose another", s.Name, usersSuffix)
			}
			if s.Internal != nil && slices.ContainsFunc(chain, func(o config.LoginSource) bool { return o.Internal != nil }) {
				err = errors.New("internal: an earlier source is internal too: remove one")
			}
		}
		if err != nil {
			return nil, fmt.Errorf("loginSources[%d].%s", n, loginFields.Replace(err.Error()))
		}
		chain = append(chain, sources...)
	}
	return chain, nil
}

// loginSource converts one entry of the spec. An error begins with the entry's field.
func loginSource(b *v1.MessageBroker, given v1.LoginSource, issuer Issuer) ([]config.LoginSource, error) {
	s, files := convertSource(given)
	if err := files.checkNames(); err != nil {
		return nil, err
	}
	for i, name := range s.Listeners {
		s.Listeners[i] = schemeOf(b, name)
		if !slices.ContainsFunc(listenersOf(b), func(p port) bool { return schemeOf(b, p.name) == s.Listeners[i] }) {
			return nil, fmt.Errorf("listeners: the broker has no listener %q: name https, or one of spec.listeners such as mqtts", name)
		}
	}
	switch {
	case given.ServiceAccounts != nil:
		return serviceAccountSources(b, s, *given.ServiceAccounts, issuer)
	case s.Certificate != nil && (b.Spec.TLS == nil || b.Spec.TLS.ClientAuthentication == nil):
		return nil, errors.New("certificate: no client is asked for one: set spec.tls.clientAuthentication")
	case s.Internal != nil && !s.ServesListener(AdminListener):
		s.Listeners = append(s.Listeners, AdminListener) // Prometheus and the check of the default user's password need it
	case s.LDAP != nil:
		for _, filter := range []string{s.LDAP.UserFilter, s.LDAP.GroupFilter} {
			if _, err := goldap.CompileFilter(filter); err != nil && filter != "" {
				return nil, fmt.Errorf("ldap: %q is no filter such as (uid=%%u)", filter)
			}
		}
	}
	if errs := s.Check(); len(errs) > 0 {
		return nil, errs[0]
	}
	return []config.LoginSource{s}, nil
}

// convertSource returns an entry of the spec with files in place of its Secrets, and those files.
func convertSource(given v1.LoginSource) (s config.LoginSource, files loginFiles) {
	if err := Overlay(&s, given); err != nil {
		panic("resource: a field of a login source has another type than its key: " + err.Error())
	}
	if t := given.Token; t != nil {
		files.addTLS("token.tls", t.TLS, &s.Token.TLS)
		checkSecret := func(content []byte) error {
			return cmp.Or(checkSharedSecret(content), s.Token.CheckSecret(len(content)))
		}
		for n, k := range t.Keys {
			s.Token.Keys[n].File = files.add(fmt.Sprintf("token.keys[%d].publicKeySecretRef", n), k.PublicKeySecretRef, checkPublicKeys)
			s.Token.Keys[n].SecretFile = files.add(fmt.Sprintf("token.keys[%d].sharedSecretRef", n), k.SharedSecretRef, checkSecret)
		}
	}
	if l := given.LDAP; l != nil {
		files.addTLS("ldap.tls", l.TLS, &s.LDAP.TLS)
		s.LDAP.BindPasswordFile = files.add("ldap.bindPasswordSecretRef", l.BindPasswordSecretRef, checkLine)
	}
	if h := given.HTTP; h != nil {
		files.addTLS("http.tls", h.TLS, &s.HTTP.TLS)
		for n, header := range h.Headers {
			s.HTTP.Headers[n].ValueFile = files.add(fmt.Sprintf("http.headers[%d].valueSecretRef", n), header.ValueSecretRef, checkLine)
		}
	}
	return s, files
}

// convertPageLogin returns the web page's login with a file in place of its Secret, and that file.
func convertPageLogin(u *v1.Configuration) (p config.PageLogin, files loginFiles) {
	if u == nil || u.PageLogin == nil {
		return p, nil
	}
	given := u.PageLogin
	p = config.PageLogin{Source: given.Source, ClientID: given.ClientID, Scopes: slices.Clone(given.Scopes), Audience: given.Audience, IDToken: given.IDToken}
	p.ClientSecretFile = files.add("configuration.pageLogin.clientSecretRef", given.ClientSecretRef, checkLine)
	return p, files
}

// asksServer reports whether the broker connects to a server for a source.
func asksServer(given v1.LoginSource) bool {
	s, _ := convertSource(given)
	return s.AsksServer() || given.ServiceAccounts != nil && given.ServiceAccounts.KeysURL != ""
}

// toLoginServers allows pods to reach the servers of their login sources. The ports of the URLs would not do: a policy applies to the
// port behind a Service, and discovery may lead to another server.
func toLoginServers(b *v1.MessageBroker) []networkingv1.NetworkPolicyEgressRule {
	if !slices.ContainsFunc(b.Spec.LoginSources, asksServer) {
		return nil
	}
	servers := networkingv1.NetworkPolicyEgressRule{Ports: []networkingv1.NetworkPolicyPort{{Protocol: new(corev1.ProtocolTCP)}}}
	if n := b.Spec.NetworkPolicy; n != nil {
		servers.To = n.LoginServers
	}
	return []networkingv1.NetworkPolicyEgressRule{toDNS(), servers}
}
