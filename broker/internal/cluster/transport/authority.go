package transport

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/turnstone-mq/turnstone/internal/textfile"
)

const (
	validity = 10 * 365 * 24 * time.Hour
	backdate = 24 * time.Hour // for nodes whose clock is behind
)

// CreateCertificates writes a certificate for the nodes of a cluster into a directory, as tls.crt and tls.key. It is issued by the
// authority in ca.crt and ca.key, which are created if the directory has neither. No file is overwritten.
func CreateCertificates(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	for _, name := range []string{certificateFile, keyFile} {
		if exists(dir, name) {
			return fmt.Errorf("%s exists: use another directory, or remove %s and %s to issue a new certificate",
				filepath.Join(dir, name), certificateFile, keyFile)
		}
	}
	if !exists(dir, authorityFile) && !exists(dir, authorityKeyFile) {
		if err := issue(authorityTemplate(), nil, filepath.Join(dir, authorityFile), filepath.Join(dir, authorityKeyFile)); err != nil {
			return err
		}
	}
	authority, err := loadAuthority(dir)
	if err != nil {
		return err
	}
	return issue(nodeTemplate(), authority, filepath.Join(dir, certificateFile), filepath.Join(dir, keyFile))
}

func exists(dir, name string) bool {
	_, err := os.Lstat(filepath.Join(dir, name))
	return !errors.Is(err, fs.ErrNotExist)
}

func loadAuthority(dir string) (*tls.Certificate, error) {
	a, err := textfile.KeyPair(os.DirFS(dir), authorityFile, authorityKeyFile)
	switch {
	case err != nil:
		return nil, fmt.Errorf("a new certificate needs both %s and %s of the authority in %s: %w", authorityFile, authorityKeyFile, dir, err)
	case !a.Leaf.IsCA || time.Now().After(a.Leaf.NotAfter):
		return nil, fmt.Errorf("%s has expired or is not an authority: use an empty directory for a new one", filepath.Join(dir, authorityFile))
	}
	return &a, nil
}

func template(name string) *x509.Certificate {
	now := time.Now()
	return &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: now.Add(-backdate), NotAfter: now.Add(validity), BasicConstraintsValid: true,
	}
}

func authorityTemplate() *x509.Certificate {
	c := template("Turnstone peer authority " + rand.Text()[:8]) // the suffix tells those of two clusters apart
	c.IsCA, c.MaxPathLenZero, c.KeyUsage = true, true, x509.KeyUsageCertSign
	return c
}

func nodeTemplate() *x509.Certificate {
	c := template(certificateName)
	c.DNSNames, c.KeyUsage = []string{certificateName}, x509.KeyUsageDigitalSignature
	c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	return c
}

// issue writes a new key and its certificate, which signs itself if there is no authority.
func issue(c *x509.Certificate, authority *tls.Certificate, certificatePath, keyPath string) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	if authority == nil {
		authority = &tls.Certificate{Leaf: c, PrivateKey: key}
	}
	signed, err := x509.CreateCertificate(rand.Reader, c, authority.Leaf, key.Public(), authority.PrivateKey)
	if err != nil {
		return fmt.Errorf("issue %s: %w", certificatePath, err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	if err := writePEM(keyPath, "PRIVATE KEY", private, 0o600); err != nil {
		return err
	}
	return writePEM(certificatePath, "CERTIFICATE", signed, 0o644)
}

func writePEM(path, kind string, data []byte, mode fs.FileMode) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	return errors.Join(pem.Encode(f, &pem.Block{Type: kind, Bytes: data}), f.Sync(), f.Close())
}
