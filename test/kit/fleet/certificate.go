package fleet

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"time"
)

// An Issuer makes self-signed certificates that share one key, which is cheap. It is safe for concurrent use.
type Issuer struct{ key crypto.Signer }

// NewIssuer returns an issuer with a new key of Ed25519.
func NewIssuer() (Issuer, error) {
	_, key, err := ed25519.GenerateKey(nil)
	return Issuer{key}, err
}

// Issue returns a certificate for a name. It is valid also by a clock that is hours off.
func (i Issuer) Issue(name string) (tls.Certificate, error) {
	now := time.Now()
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, NotBefore: now.AddDate(0, 0, -1), NotAfter: now.AddDate(1, 0, 0),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, i.key.Public(), i.key)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: i.key}, err
}

func idOf(c tls.Certificate) string  { return hash(c.Certificate[0]) }
func arnOf(c tls.Certificate) string { return arnPrefix + "cert/" + idOf(c) }

func pemOf(c tls.Certificate) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Certificate[0]}))
}

// Configure writes a server certificate and an encryption key into a directory. It returns the keys of a broker's configuration that name
// them and make "/" a fleet. The text ends with the mapping auth, to which the caller may add lines.
func Configure(dir string) (yaml string, _ error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return "", err
	}
	c, issueErr := Issuer{key}.Issue("localhost")
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err = errors.Join(issueErr, err); err != nil {
		return "", err
	}
	certFile, keyFile, encryptionFile := filepath.Join(dir, "server.crt"), filepath.Join(dir, "server.key"), filepath.Join(dir, "encryption.key")
	const text = "fleets: [{virtualHost: /, dialect: aws-iot}]\ntls: {certFile: %q, keyFile: %q}\nauth:\n  encryptionKeyFile: %q\n"
	return fmt.Sprintf(text, certFile, keyFile, encryptionFile), errors.Join(
		os.WriteFile(certFile, []byte(pemOf(c)), 0o600),
		os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), 0o600),
		os.WriteFile(encryptionFile, []byte(rand.Text()+rand.Text()), 0o600),
	)
}
