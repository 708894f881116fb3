package fleet

import (
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"
	"os"
	"path/filepath"

	"github.com/turnstone-mq/turnstone/internal/testkit/certs"
)

// An Issuer makes self-signed certificates that share one key, which is cheap. It is safe for concurrent use.
type Issuer struct{ key crypto.Signer }

// NewIssuer returns an issuer with a new key of Ed25519.
func NewIssuer() (Issuer, error) {
	_, key, err := ed25519.GenerateKey(nil)
	return Issuer{key}, err
}

// Issue returns a certificate for a name. It is valid also by a clock that is hours off.
func (i Issuer) Issue(name string) tls.Certificate {
	return certs.IssueForKey(nil, &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}}, i.key)
}

func idOf(c tls.Certificate) string  { return hash(c.Certificate[0]) }
func arnOf(c tls.Certificate) string { return arnPrefix + "cert/" + idOf(c) }

// Configure writes a server certificate and an encryption key into a directory. It returns the keys of a broker's configuration that name
// them and make "/" a fleet. The text ends with the mapping auth, to which the caller may add lines.
func Configure(dir string) (yaml string, _ error) {
	c := certs.Issue(nil, &x509.Certificate{Subject: pkix.Name{CommonName: "localhost"}})
	certFile, keyFile, encryptionFile := filepath.Join(dir, "server.crt"), filepath.Join(dir, "server.key"), filepath.Join(dir, "encryption.key")
	const text = "fleets: [{virtualHost: /, dialect: aws-iot}]\ntls: {certFile: %q, keyFile: %q}\nauth:\n  encryptionKeyFile: %q\n"
	return fmt.Sprintf(text, certFile, keyFile, encryptionFile), errors.Join(
		os.WriteFile(certFile, certs.PEM(c), 0o600),
		os.WriteFile(keyFile, certs.KeyPEM(c), 0o600),
		os.WriteFile(encryptionFile, []byte(rand.Text()+rand.Text()), 0o600),
	)
}
