// Package certs makes X.509 certificates for tests. Its functions panic for an invalid template, which is a fault of the test.
package certs

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/internal/testkit/must"
)

// SelfSigned returns a certificate for some host names and IP addresses. It can serve as a server, as a client and as an authority.
func SelfSigned(name string, hosts ...string) tls.Certificate {
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage:    x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	return Issue(nil, template)
}

// Issue returns a certificate with a new key on the curve P-256. The certificate signs itself if the issuer is nil.
func Issue(issuer *tls.Certificate, template *x509.Certificate) tls.Certificate {
	return IssueForKey(issuer, template, must.Get(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)))
}

// IssueForKey returns a certificate for a key. The certificate signs itself if the issuer is nil. Unless the template has an expiry,
// the certificate is valid from yesterday for a year, so that a clock may be hours off.
func IssueForKey(issuer *tls.Certificate, template *x509.Certificate, key crypto.Signer) tls.Certificate {
	if template.NotAfter.IsZero() {
		template.NotBefore, template.NotAfter = time.Now().AddDate(0, 0, -1), time.Now().AddDate(1, 0, 0)
	}
	if issuer == nil {
		issuer = &tls.Certificate{Leaf: template, PrivateKey: key}
	}
	der := must.Get(x509.CreateCertificate(rand.Reader, template, issuer.Leaf, key.Public(), issuer.PrivateKey))
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: must.Get(x509.ParseCertificate(der))}
}

// PEM returns the text of a certificate.
func PEM(c tls.Certificate) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Certificate[0]})
}

// KeyPEM returns the text of a certificate's private key, in the format PKCS #8.
func KeyPEM(c tls.Certificate) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must.Get(x509.MarshalPKCS8PrivateKey(c.PrivateKey))})
}

// Write writes a certificate and its key to the files NAME.crt and NAME.key of a directory, and returns their paths.
func Write(t testing.TB, c tls.Certificate, dir, name string) (certFile, keyFile string) {
	t.Helper()
	certFile, keyFile = filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key")
	if err := errors.Join(os.WriteFile(keyFile, KeyPEM(c), 0o600), os.WriteFile(certFile, PEM(c), 0o600)); err != nil {
		t.Fatal(err)
	}
	return certFile, keyFile
}

// Pool returns a pool that trusts some certificates.
func Pool(trusted ...tls.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range trusted {
		pool.AddCert(c.Leaf)
	}
	return pool
}
