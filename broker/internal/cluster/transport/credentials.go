package transport

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// The files in the directory of certificates.
const (
	authorityFile    = "ca.crt"
	authorityKeyFile = "ca.key"
	certificateFile  = "tls.crt"
	keyFile          = "tls.key"
)

// certificateName is the DNS name in the certificate of every node, whatever its address.
const certificateName = "turnstone-peer"

// credentials are the certificates in a directory.
type credentials struct {
	dir string

	mu     sync.Mutex
	files  pemFiles
	config *tls.Config // made of files
}

type pemFiles struct{ authority, certificate, key string }

// load returns the configuration for both ends of a new connection. With an error it returns the last one that was valid:
// the files may be in the middle of their replacement.
func (c *credentials) load() (*tls.Config, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	files, err := readPEMFiles(c.dir)
	if err != nil {
		return c.config, fmt.Errorf("read the certificates for peers, which \"turnstone peer-certs\" creates: %w", err)
	}
	if c.config == nil || files != c.files {
		config, err := files.config()
		if err != nil {
			return c.config, fmt.Errorf("read the certificates for peers in %s: %w", c.dir, err)
		}
		c.files, c.config = files, config
	}
	return c.config, nil
}

func readPEMFiles(dir string) (f pemFiles, err error) {
	read := func(name string) string {
		var data []byte
		if err == nil {
			data, err = os.ReadFile(filepath.Join(dir, name))
		}
		return string(textfile.PEM(data))
	}
	f = pemFiles{read(authorityFile), read(certificateFile), read(keyFile)}
	return f, err
}

func (f pemFiles) config() (*tls.Config, error) {
	authorities := x509.NewCertPool()
	if !authorities.AppendCertsFromPEM([]byte(f.authority)) {
		return nil, fmt.Errorf("%s has no certificate in PEM format", authorityFile)
	}
	own, err := tls.X509KeyPair([]byte(f.certificate), []byte(f.key))
	if err != nil {
		return nil, fmt.Errorf("%s and %s: %w", certificateFile, keyFile, err)
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		// A client would otherwise withhold a certificate of another authority, and neither end could say what is wrong.
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &own, nil },
		Certificates:         []tls.Certificate{own},
		RootCAs:              authorities,
		ClientCAs:            authorities,
		ClientAuth:           tls.RequireAndVerifyClientCert,
		ServerName:           certificateName,
		// TLS checks only the server's name, and the authority may issue certificates for other purposes.
		VerifyConnection:            func(s tls.ConnectionState) error { return s.PeerCertificates[0].VerifyHostname(certificateName) },
		SessionTicketsDisabled:      true,
		DynamicRecordSizingDisabled: true,
	}, nil
}
