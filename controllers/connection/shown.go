package connection

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// trust identifies a broker: by its own authority, and by other certificates that it may show.
type trust struct {
	authority *corev1.Secret
	shown     shown
}

func (p *Pool) trust(ctx context.Context, b *v1.MessageBroker) (t trust, err error) {
	if t.authority, err = p.secret(ctx, b.Namespace, resource.AuthoritySecret(b.Name)); err == nil {
		t.shown, err = p.shown(ctx, b)
	}
	return t, err
}

// TLS returns the configuration for connections to any listener of a broker: they are verified like those to its admin API.
func (p *Pool) TLS(ctx context.Context, b *v1.MessageBroker) (*tls.Config, error) {
	t, err := p.trust(ctx, b)
	if err != nil {
		return nil, err
	}
	return t.tls(resource.Host(client.ObjectKeyFromObject(b)))
}

// version returns a hash of the content.
func (t trust) version() string {
	return fmt.Sprint(t.shown.version(), t.authority.UID, t.authority.ResourceVersion)
}

func (t trust) tls(serverName string) (*tls.Config, error) {
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(t.authority.Data[resource.KeyCA]) {
		return nil, fmt.Errorf("secret %s: key %s holds no certificate", t.authority.Name, resource.KeyCA)
	}
	return &tls.Config{
		ServerName: serverName, MinVersion: tls.VersionTLS13,
		// VerifyConnection replaces the skipped verification, and accepts known certificates of other authorities.
		InsecureSkipVerify: true, VerifyConnection: t.shown.verifier(roots),
	}, nil
}

// shown has the certificates that a broker may show beside those of its own authority: certificates that users brought
// need not be valid for the name by which the operator connects, nor signed by an authority that it trusts. So it
// knows them one by one, the current one, and earlier ones, which the broker shows until it has read the current one.
type shown struct {
	certificates [][]byte // DER
	secret       *corev1.Secret
}

func (p *Pool) shown(ctx context.Context, b *v1.MessageBroker) (shown, error) {
	s := &corev1.Secret{}
	if err := p.Reader.Get(ctx, types.NamespacedName{Namespace: b.Namespace, Name: resource.ServerSecret(b.Name)}, s); err != nil {
		return shown{}, client.IgnoreNotFound(fmt.Errorf("secret %s: %w", resource.ServerSecret(b.Name), err))
	}
	out := shown{secret: s}
	if block, _ := pem.Decode(s.Data[corev1.TLSCertKey]); block != nil && s.Annotations[resource.AnnotationSource] != "" {
		out.certificates = append(out.certificates, block.Bytes)
	}
	if own, has := resource.ReadShown(s).Listeners[resource.AdminListener]; has {
		if block, _ := pem.Decode(own.Certificate); block != nil {
			out.certificates = append(out.certificates, block.Bytes)
		}
	}
	for block, rest := pem.Decode(s.Data[resource.KeyFormer]); block != nil; block, rest = pem.Decode(rest) {
		out.certificates = append(out.certificates, block.Bytes)
	}
	return out, nil
}

// version returns a hash of the relevant content.
func (s shown) version() string {
	if len(s.certificates) == 0 {
		return ""
	}
	return fmt.Sprint(s.secret.UID, s.secret.ResourceVersion)
}

// verifier returns a function that accepts a known certificate, or one of the roots for the server's name.
func (s shown) verifier(roots *x509.CertPool) func(tls.ConnectionState) error {
	return func(c tls.ConnectionState) error {
		if len(c.PeerCertificates) == 0 {
			return errors.New("the broker presents no certificate")
		}
		leaf, chain := c.PeerCertificates[0], x509.NewCertPool()
		if slices.ContainsFunc(s.certificates, func(known []byte) bool { return bytes.Equal(known, leaf.Raw) }) {
			return nil
		}
		for _, between := range c.PeerCertificates[1:] {
			chain.AddCert(between)
		}
		_, err := leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: chain, DNSName: c.ServerName})
		return err
	}
}
