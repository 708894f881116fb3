package auth

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// identifyByCertificate identifies a peer that shows a certificate and no password.
func (a *Authority) identifyByCertificate(c Credentials) (Principal, error) {
	name := a.CertificateUser(c.Certificate)
	p := a.principalOf(name)
	if !a.admits(p) || c.User != "" && c.User != name || name == GuestName && a.KeepsGuest() {
		return Principal{}, refuse(cmp.Or(c.User, name), "the certificate names no user, or another one")
	}
	return p, nil
}

// admitsBearers reports whether the name in a certificate needs no user.
func (a *Authority) admitsBearers() bool {
	c := a.config().Auth
	return c.CertificateUsers == config.CertificateUsersAny && c.CertificateName != config.CertificateNone
}

// OverridesPassword reports whether a certificate, which may be nil, identifies an MQTT client whatever password it sends.
func (a *Authority) OverridesPassword(c *x509.Certificate) bool {
	return c != nil && a.admitsBearers() && a.CertificateUser(c) != ""
}

// CertificateUser returns the name of the user that a certificate stands for; empty if it names none.
func (a *Authority) CertificateUser(c *x509.Certificate) string {
	if attribute := a.config().Auth.CertificateName; attribute != "" {
		return attributeOf(c, attribute) // config.CertificateNone is no attribute
	}
	return cmp.Or(c.Subject.CommonName, first(c.DNSNames), first(c.EmailAddresses))
}

// A Certificates is the Authenticator of a login source of the kind certificate.
type Certificates config.CertificateSource

// Authenticate implements Authenticator.
func (s Certificates) Authenticate(_ context.Context, c Credentials) (Claims, error) {
	if !c.showsCertificate() {
		return Claims{}, ErrNextSource
	}
	values := func(attribute string) []string { return valuesOf(c.Certificate, attribute) }
	names := []string{object.AttributeCommonName, object.AttributeDNSName, object.AttributeEmail, object.AttributeURI}
	if s.Name != "" {
		names = []string{s.Name}
	}
	for _, attribute := range names {
		if name := first(values(attribute)); name != "" {
			return Claims{User: name, Expires: c.Certificate.NotAfter, Attribute: values}, nil
		}
	}
	return Claims{}, UnknownUser("the certificate has no %s", strings.Join(names, " or "))
}

// PeerCertificate returns the client's certificate if a connection showed one that a known authority signed; nil otherwise.
func PeerCertificate(s tls.ConnectionState) *x509.Certificate {
	if len(s.VerifiedChains) == 0 || len(s.PeerCertificates) == 0 {
		return nil
	}
	return s.PeerCertificates[0]
}

// ShownCertificate returns the client's certificate, whoever has signed it; nil for none.
func ShownCertificate(s *tls.ConnectionState) *x509.Certificate {
	if len(s.PeerCertificates) == 0 {
		return nil
	}
	return s.PeerCertificates[0]
}
