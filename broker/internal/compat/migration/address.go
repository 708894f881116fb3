package migration

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// requestTimeout bounds one request to the old broker.
const requestTimeout = 2 * time.Minute

// An Address says how the command and the links reach the old broker.
type Address struct {
	// URL is the address for the command. It may have a user and a password.
	URL string
	// Password is used if URL has none.
	Password string
	// LinkURL is the address for the links. If it is empty, the address of an earlier run counts, or else one that follows from URL.
	LinkURL string
	// CA has the authorities of the old broker's certificates, in PEM form; empty means the system's.
	CA string
}

// An access is a checked Address.
type access struct {
	url            *url.URL // without a login
	user, password string
	linkURL, ca    string
	tls            *tls.Config
}

// check returns errors that do not repeat a URL, which may have a password.
func (a Address) check(schemes, linkSchemes []string) (access, error) {
	u, err := url.Parse(a.URL)
	if err != nil || u.Hostname() == "" || !slices.Contains(schemes, u.Scheme) || u.RawQuery+u.Fragment != "" || strings.Contains(u.Path, "@") {
		return access{}, fmt.Errorf("the old broker's URL must have the form %s://[USER[:PASSWORD]@]HOST[:PORT], with special characters escaped", strings.Join(schemes, "|"))
	}
	c := access{url: u, user: u.User.Username(), password: a.Password, ca: a.CA, tls: &tls.Config{MinVersion: tls.VersionTLS12}}
	if password, given := u.User.Password(); given {
		c.password = password
	}
	u.User = nil
	if a.LinkURL != "" {
		l, err := url.Parse(a.LinkURL)
		if err != nil || l.Hostname() == "" || !slices.Contains(linkSchemes, l.Scheme) || l.User != nil || len(l.Path) > 1 || l.RawQuery+l.Fragment != "" {
			return access{}, fmt.Errorf("--link-url must have the form %s://HOST[:PORT]: the links log in as the command does", strings.Join(linkSchemes, "|"))
		}
		c.linkURL = l.Scheme + "://" + l.Host
	}
	if a.CA != "" {
		if c.tls.RootCAs = x509.NewCertPool(); !c.tls.RootCAs.AppendCertsFromPEM([]byte(a.CA)) {
			return access{}, errors.New("--old-ca: the file has no certificate in PEM form")
		}
	}
	return c, nil
}

// end returns the old broker as the end of a link. If no authorities are given, it keeps the present links' authorities.
func (a access) end(address string, present inventory) object.LinkEnd {
	e := object.LinkEnd{URLs: []string{address}, Username: a.user, Password: a.password}
	if scheme, _, _ := strings.Cut(address, ":"); !object.IsSecureLinkScheme(scheme) {
		return e
	}
	e.TLS.CA = a.ca
	for _, o := range present.objects {
		if e.TLS.CA == "" && o.Kind == object.KindLink && o.Owner == Owner && o.Ref == refTemporary {
			spec, _ := object.Decode[object.LinkSpec](o) // the catalogue has checked it
			e.TLS.CA = spec.Source.TLS.CA + spec.Target.TLS.CA
		}
	}
	return e
}

// connectionError explains the failure of a connection to the old broker.
func connectionError(err error) error {
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		return fmt.Errorf("%w; check the old broker's host name, or give its certificate's authority with --old-ca", err)
	}
	if strings.Contains(err.Error(), `response "AMQP`) {
		return errors.New("the URL has the AMQP port: use RabbitMQ's management port, usually 15672")
	}
	return &unreachableError{err}
}
