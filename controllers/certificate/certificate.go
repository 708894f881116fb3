// Package certificate makes the certificates of brokers: an authority for each broker and the server certificate
// that it signs. It is pure except for random numbers: time is an argument, storage is the caller's.
package certificate

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/internal/revocation"
)

// How long certificates live. Each is renewed when a third of its life is left.
const (
	authorityLife = 10 * 365 * 24 * time.Hour
	serverLife    = 90 * 24 * time.Hour
	clockSkew     = 5 * time.Minute
)

// Pair is a certificate and its key, in PEM.
type Pair struct{ Certificate, Key []byte }

// NewAuthority makes a self-signed authority.
func NewAuthority(name string, now time.Time) (Pair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Pair{}, fmt.Errorf("make key of authority: %w", err)
	}
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: name},
		NotBefore: now.Add(-clockSkew), NotAfter: now.Add(authorityLife),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	return sign(template, template, key, key)
}

// Issue makes a server certificate for DNS names and IP addresses, signed by the authority.
func (a Pair) Issue(names []string, now time.Time) (Pair, error) {
	return a.issue(names, now, x509.ExtKeyUsageServerAuth)
}

// peerName is the DNS name that the members of a cluster require of each other.
const peerName = "turnstone-peer"

// IssuePeer makes the certificate for both ends of the connections between the members of a cluster.
func (a Pair) IssuePeer(now time.Time) (Pair, error) {
	return a.issue([]string{peerName}, now, x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth)
}

// IsPeerOf reports whether members that trust a bundle of authorities accept the certificate.
func (a Pair) IsPeerOf(bundle []byte, now time.Time) bool {
	roots := x509.NewCertPool()
	leaf, err := a.Leaf()
	if err != nil || !roots.AppendCertsFromPEM(bundle) {
		return false
	}
	_, err = leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: peerName, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	return err == nil
}

func (a Pair) issue(names []string, now time.Time, usages ...x509.ExtKeyUsage) (Pair, error) {
	parent, err := a.Leaf()
	if err != nil {
		return Pair{}, fmt.Errorf("authority: %w", err)
	}
	parentKey, err := a.key()
	if err != nil {
		return Pair{}, fmt.Errorf("authority: %w", err)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Pair{}, fmt.Errorf("make key of server: %w", err)
	}
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: names[0]},
		NotBefore: now.Add(-clockSkew), NotAfter: now.Add(serverLife),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: usages,
	}
	for _, n := range names {
		if ip := net.ParseIP(n); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, n)
		}
	}
	return sign(template, parent, key, parentKey)
}

// Leaf returns the parsed certificate.
func (a Pair) Leaf() (*x509.Certificate, error) {
	block, _ := pem.Decode(a.Certificate)
	if block == nil {
		return nil, errors.New("certificate is not PEM")
	}
	return x509.ParseCertificate(block.Bytes)
}

// Due reports whether the pair must be replaced: a third of its life or less is left, or it is damaged.
func (a Pair) Due(now time.Time) bool {
	_, badKey := a.key()
	renewal, err := a.Renewal()
	return badKey != nil || err != nil || now.After(renewal)
}

// Usable returns why a pair from another source cannot be used; nil if it can.
func (a Pair) Usable(now time.Time) error {
	pair, err := tls.X509KeyPair(a.Certificate, a.Key)
	if err != nil {
		return fmt.Errorf("certificate and key do not match: %s", strings.TrimPrefix(err.Error(), "tls: "))
	}
	if !now.Before(pair.Leaf.NotAfter) {
		return fmt.Errorf("the certificate expired at %s", pair.Leaf.NotAfter.UTC().Format(time.RFC3339))
	}
	return nil
}

// IssuedBy reports whether the certificate is signed by the authority.
func (a Pair) IssuedBy(authority Pair) bool {
	leaf, err := a.Leaf()
	if err != nil {
		return false
	}
	parent, err := authority.Leaf()
	return err == nil && leaf.CheckSignatureFrom(parent) == nil
}

// IssuedByAny reports whether the certificate is signed by an authority of a bundle.
func (a Pair) IssuedByAny(bundle []byte) bool {
	for block, rest := pem.Decode(bundle); block != nil; block, rest = pem.Decode(rest) {
		if a.IssuedBy(Pair{Certificate: pem.EncodeToMemory(block)}) {
			return true
		}
	}
	return false
}

// Missing returns those of the names, DNS names and IP addresses, for which the certificate is not valid.
func (a Pair) Missing(names []string) (missing []string) {
	leaf, err := a.Leaf()
	if err != nil {
		return names
	}
	for _, n := range names {
		if leaf.VerifyHostname(n) != nil {
			missing = append(missing, n)
		}
	}
	return missing
}

// maxFormer limits the number of previous certificates that are still recognized.
const maxFormer = 4

// Former puts the replaced certificate before those that were replaced earlier and are still valid, so that clients
// that recognize the server by its certificate do so until it shows the next one.
func Former(replaced Pair, before []byte, now time.Time) []byte {
	leaf, err := replaced.Leaf()
	if err != nil {
		return before
	}
	newest := Pair{Certificate: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: leaf.Raw})}
	out := []byte{}
	for n, rest := 0, Bundle(newest, before, now); n < maxFormer; n++ {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			break
		}
		out = append(out, pem.EncodeToMemory(block)...)
	}
	return out
}

// CheckAuthorities returns an error if a text in PEM holds no certificates to trust.
func CheckAuthorities(text []byte) error {
	if !x509.NewCertPool().AppendCertsFromPEM(text) {
		return errors.New("it holds no certificate in PEM form")
	}
	return nil
}

// CheckRevocations returns an error if a broker would refuse a text as the revocation lists of some authorities.
func CheckRevocations(text, authorities []byte) error {
	_, err := revocation.Read(text, authorities)
	return err
}

// CheckExpiry returns an error if a broker with some revocation lists refuses all clients of an authority, because its list has expired.
func CheckExpiry(text, authorities []byte, now time.Time) error {
	lists, err := revocation.Read(text, authorities)
	if err != nil {
		return err
	}
	return lists.Expired(now)
}

// Renewal returns when the pair becomes due.
func (a Pair) Renewal() (time.Time, error) {
	leaf, err := a.Leaf()
	if err != nil {
		return time.Time{}, err
	}
	return leaf.NotAfter.Add(-leaf.NotAfter.Sub(leaf.NotBefore) / 3), nil
}

// Serves reports whether the certificate is signed by the authority and valid for all the names.
func (a Pair) Serves(authority Pair, names []string) bool {
	leaf, err := a.Leaf()
	if err != nil || !a.IssuedBy(authority) {
		return false
	}
	for _, n := range names {
		ip := net.ParseIP(n)
		if ip == nil && !slices.Contains(leaf.DNSNames, n) || ip != nil && !slices.ContainsFunc(leaf.IPAddresses, ip.Equal) {
			return false
		}
	}
	return true
}

// Bundle puts the current authority before earlier ones that are still valid, so that a client that trusts the
// bundle accepts servers of the old authority until it ends.
func Bundle(current Pair, before []byte, now time.Time) []byte {
	out := bytes.Clone(current.Certificate)
	for block, rest := pem.Decode(before); block != nil; block, rest = pem.Decode(rest) {
		whole := pem.EncodeToMemory(block)
		if c, err := x509.ParseCertificate(block.Bytes); err == nil && now.Before(c.NotAfter) && !bytes.Contains(out, whole) {
			out = append(out, whole...)
		}
	}
	return out
}

// GivenAuthority returns the first certificate of a pair that a user brought, with its key, or why that cannot be the authority.
func GivenAuthority(given Pair, now time.Time) (Pair, error) {
	if err := given.Usable(now); err != nil {
		return Pair{}, err
	}
	leaf, err := given.Leaf()
	switch {
	case err != nil:
		return Pair{}, err
	case !leaf.IsCA:
		return Pair{}, errors.New("the certificate is no authority: make one with the basic constraint CA:TRUE")
	case leaf.CheckSignatureFrom(leaf) != nil:
		return Pair{}, errors.New("the authority is not self-signed, or may not sign certificates: use spec.tls.issuerRef for an intermediate authority")
	}
	return Pair{Certificate: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: leaf.Raw}), Key: given.Key}, nil
}

func (a Pair) key() (crypto.Signer, error) {
	pair, err := tls.X509KeyPair(a.Certificate, a.Key)
	if err != nil {
		return nil, fmt.Errorf("parse key: %w", err)
	}
	key, ok := pair.PrivateKey.(crypto.Signer)
	if !ok {
		return nil, fmt.Errorf("a key of the type %T cannot sign", pair.PrivateKey)
	}
	return key, nil
}

func sign(template, parent *x509.Certificate, key *ecdsa.PrivateKey, parentKey crypto.Signer) (Pair, error) {
	der, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, parentKey)
	if err != nil {
		return Pair{}, fmt.Errorf("sign certificate: %w", err)
	}
	pkcs8, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return Pair{}, fmt.Errorf("encode key: %w", err)
	}
	return Pair{
		Certificate: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		Key:         pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: pkcs8}),
	}, nil
}
