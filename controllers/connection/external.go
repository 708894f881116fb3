package connection

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// A broker without a MessageBroker is identified by its connection Secret: by the name External(secret), which no
// object of Kubernetes can have, in the Secret's namespace.
const external = "secret/"

// External returns the name that identifies the broker of a connection Secret.
func External(secret string) string { return external + secret }

// SecretOf returns the connection Secret of such a name; ok is false for the name of a MessageBroker.
func SecretOf(broker string) (secret string, ok bool) { return strings.CutPrefix(broker, external) }

// The keys of a connection Secret.
const (
	KeyURL      = "url"
	KeyUsername = "username"
	KeyPassword = "password"
	KeyToken    = "token"
	KeyCA       = "ca.crt"
)

// SecretError is a problem of a connection Secret.
type SecretError struct {
	Missing bool // it does not exist
	Text    string
}

func (e *SecretError) Error() string { return e.Text }

// NoSecret returns the error for a missing connection Secret.
func NoSecret(namespace, name string) *SecretError {
	return &SecretError{Missing: true, Text: fmt.Sprintf("connection Secret %q does not exist in namespace %q: create it, with the keys url, username and password", name, namespace)}
}

// toExternal returns the client of a broker by its connection Secret, which is read anew each time.
func (p *Pool) toExternal(ctx context.Context, broker types.NamespacedName, secret string) (*admin.Client, error) {
	s := &corev1.Secret{}
	err := p.Live.Get(ctx, types.NamespacedName{Namespace: broker.Namespace, Name: secret}, s)
	if apierrors.IsNotFound(err) {
		return nil, NoSecret(broker.Namespace, secret)
	}
	if err != nil {
		return nil, fmt.Errorf("connection secret %s: %w", secret, err)
	}
	return p.known(broker, fmt.Sprint(s.UID, s.ResourceVersion), func() (admin.Options, error) {
		o, err := connectionOptions(s)
		if err == nil {
			err = p.restrict(&o)
		}
		if err != nil {
			return o, &SecretError{Text: fmt.Sprintf("connection Secret %q: %v", secret, err)}
		}
		return o, nil
	})
}

// restrict limits a client to the allowed networks. Behind a proxy the client connects to the proxy alone, so the host
// of the URL is checked. The proxy resolves names, possibly to other addresses than the operator would: names are refused
// unless all addresses are allowed.
func (p *Pool) restrict(o *admin.Options) error {
	if p.Proxy == nil {
		o.Allow = func(a netip.AddrPort) error { return p.allows(a.Addr()) }
		return nil
	}
	u, err := url.Parse(o.URL)
	if err != nil {
		return fmt.Errorf("key %s is invalid", KeyURL)
	}
	if a, err := netip.ParseAddr(u.Hostname()); err == nil {
		return p.allows(a)
	}
	if !slices.ContainsFunc(p.Networks, func(n netip.Prefix) bool { return n.Bits() == 0 }) {
		return fmt.Errorf("key %s needs an IP address: behind its --broker-proxy, this operator cannot check a name against --connection-networks", KeyURL)
	}
	return nil
}

// errNetwork is the error of a connection to an address that connection Secrets may not name.
var errNetwork = errors.New("this operator may not connect there: add the network to its --connection-networks (connectionNetworks in the chart)")

// allows keeps connection Secrets, which every user may write, from making the operator connect to hosts that only it reaches.
func (p *Pool) allows(a netip.Addr) error {
	to := a.Unmap()
	// The entry for all addresses includes private addresses, but neither loopback nor link-local ones.
	if !slices.ContainsFunc(p.Networks, func(n netip.Prefix) bool { return n.Contains(to) && (n.Bits() > 0 || to.IsGlobalUnicast()) }) {
		return errNetwork
	}
	return nil
}

// connectionOptions reads a connection Secret.
func connectionOptions(s *corev1.Secret) (admin.Options, error) {
	text := func(key string) string { return strings.TrimSpace(string(s.Data[key])) }
	o := admin.Options{URL: text(KeyURL), User: text(KeyUsername), Password: string(s.Data[KeyPassword]), Token: text(KeyToken)}
	u, err := url.Parse(o.URL)
	switch {
	case o.URL == "":
		return o, fmt.Errorf("key %s is missing or empty: write https://HOST:PORT of the broker's admin API", KeyURL)
	case err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http":
		// Its content is not quoted: a user who may read the condition may lack the permission for the Secret.
		return o, fmt.Errorf("key %s is invalid: write https://HOST:PORT of the broker's admin API", KeyURL)
	case u.User != nil || u.RawQuery != "" || u.Fragment != "":
		return o, fmt.Errorf("key %s must be an address alone: a user goes into the keys %s and %s", KeyURL, KeyUsername, KeyPassword)
	}
	return o, credentials(s, &o, u.Scheme == "https")
}

// credentials reads the user and the trusted authorities.
func credentials(s *corev1.Secret, o *admin.Options, secure bool) error {
	certificate, key := textfile.PEM(s.Data[corev1.TLSCertKey]), textfile.PEM(s.Data[corev1.TLSPrivateKeyKey])
	byPassword, byToken, byCertificate := o.User != "" || o.Password != "", o.Token != "", len(certificate) > 0 || len(key) > 0
	ways := 0
	for _, has := range []bool{byPassword, byToken, byCertificate} {
		if has {
			ways++
		}
	}
	switch {
	case ways != 1:
		return fmt.Errorf("must have exactly one of %s and %s, %s, or %s and %s", KeyUsername, KeyPassword, KeyToken, corev1.TLSCertKey, corev1.TLSPrivateKeyKey)
	case byPassword && (o.User == "" || o.Password == ""):
		return fmt.Errorf("keys %s and %s go together: one of them is missing or empty", KeyUsername, KeyPassword)
	case byCertificate && !secure:
		return fmt.Errorf("key %s: a client certificate needs an https address", KeyURL)
	}
	if !secure {
		return nil
	}
	o.TLS = &tls.Config{MinVersion: tls.VersionTLS12}
	if ca := s.Data[KeyCA]; len(ca) > 0 {
		o.TLS.RootCAs = x509.NewCertPool()
		if !o.TLS.RootCAs.AppendCertsFromPEM(textfile.PEM(ca)) {
			return fmt.Errorf("key %s holds no certificate in PEM", KeyCA)
		}
	}
	if byCertificate {
		pair, err := tls.X509KeyPair(certificate, key)
		if err != nil {
			return fmt.Errorf("keys %s and %s: %w", corev1.TLSCertKey, corev1.TLSPrivateKeyKey, err)
		}
		o.TLS.Certificates = []tls.Certificate{pair}
	}
	return nil
}

// Last returns the previous client of a broker, nil for none: it may serve to delete the remaining objects when the
// Secret was deleted first.
func (p *Pool) Last(broker types.NamespacedName) *admin.Client {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.clients[broker].client
}
