package listener

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
)

// Certificates are the certificates in the TLS files. New handshakes use the certificates that were loaded last; a file that
// cannot be used leaves them in force.
type Certificates struct {
	files   config.TLS
	current atomic.Pointer[tls.Config]
	others  map[string]*Certificates // of schemes that show another certificate

	mu   sync.Mutex
	seen [][]byte // the contents that were tried last, nil when a file could not be read; guarded by mu
}

// NewCertificates returns the certificates of some files, which the caller loads.
func NewCertificates(files config.TLS) *Certificates {
	c := &Certificates{files: files, others: map[string]*Certificates{}}
	for _, l := range files.Certificates {
		files.CertFile, files.KeyFile = l.CertFile, l.KeyFile
		c.others[l.Listener] = &Certificates{files: files}
	}
	return c
}

// Load reads the files and reports whether they have changed since the last call. On an error the former certificates stay.
func (c *Certificates) Load() (changed bool, err error) {
	changed, err = c.loadOwn()
	for _, o := range c.others {
		also, problem := o.loadOwn()
		changed, err = changed || also, errors.Join(err, problem)
	}
	return changed, err
}

// loadOwn is Load for one certificate.
func (c *Certificates) loadOwn() (changed bool, err error) {
	if c.files.CertFile == "" {
		return false, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	contents, err := c.read()
	if err != nil {
		changed = c.seen != nil || c.current.Load() == nil
		c.seen = nil
		return changed, err
	}
	if c.seen != nil && slices.EqualFunc(contents, c.seen, bytes.Equal) {
		return false, nil
	}
	c.seen = contents
	made, err := c.make(contents[0], contents[1], contents[2], contents[3])
	if err != nil {
		return true, err
	}
	c.current.Store(made)
	return true, nil
}

// read returns the contents of certificate, key, client authorities and revocation lists; empty where no file is configured.
func (c *Certificates) read() (contents [][]byte, err error) {
	for _, name := range []string{c.files.CertFile, c.files.KeyFile, c.files.ClientCAFile, c.files.CRLFile} {
		var b []byte
		if name != "" {
			if b, err = os.ReadFile(name); err != nil {
				return nil, fmt.Errorf("TLS: %w", err)
			}
		}
		contents = append(contents, b)
	}
	return contents, nil
}

func (c *Certificates) make(cert, key, clientCA, lists []byte) (*tls.Config, error) {
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("TLS: %s and %s are no pair: %w", c.files.CertFile, c.files.KeyFile, err)
	}
	made := &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}
	if c.files.MinVersion == "1.3" {
		made.MinVersion = tls.VersionTLS13
	}
	if c.files.ClientCAFile == "" {
		return made, nil
	}
	made.ClientCAs = x509.NewCertPool()
	if !made.ClientCAs.AppendCertsFromPEM(clientCA) {
		return nil, fmt.Errorf("TLS: %s holds no certificate in PEM form", c.files.ClientCAFile)
	}
	made.ClientAuth = tls.VerifyClientCertIfGiven
	if c.files.RequireClientCert {
		made.ClientAuth = tls.RequireAndVerifyClientCert
	}
	if c.files.CRLFile != "" {
		revoked, err := readRevocations(lists)
		if err != nil {
			return nil, fmt.Errorf("TLS: %s: %w", c.files.CRLFile, err)
		}
		made.VerifyConnection = revoked.verify // also when a session is resumed
	}
	return made, nil
}

// server returns the configuration of a listener: each handshake takes the certificates of its time. Resumption works across
// them, since the keys of tickets are this configuration's.
func (c *Certificates) server(scheme string, protocols ...string) *tls.Config {
	if o, ok := c.others[scheme]; ok {
		c = o
	}
	lenient := Administrative(scheme) && c.files.AdminWithoutCert
	return &tls.Config{
		NextProtos: protocols,
		MinVersion: tls.VersionTLS12,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			now := c.current.Load()
			if now == nil {
				return nil, errors.New("no certificate is loaded")
			}
			now = now.Clone()
			now.NextProtos = protocols
			if lenient && now.ClientAuth == tls.RequireAndVerifyClientCert {
				now.ClientAuth = tls.VerifyClientCertIfGiven
			}
			return now, nil
		},
	}
}

// Expiries returns when the certificates in force expire.
func (c *Certificates) Expiries() (all []time.Time) {
	if current := c.current.Load(); current != nil && current.Certificates[0].Leaf != nil {
		all = append(all, current.Certificates[0].Leaf.NotAfter)
	}
	for _, other := range c.others {
		all = append(all, other.Expiries()...)
	}
	return all
}

// NotAfter returns when the first certificate in force expires, in seconds since 1970; zero when there is none.
func (c *Certificates) NotAfter() float64 {
	all := c.Expiries()
	if len(all) == 0 {
		return 0
	}
	return float64(slices.MinFunc(all, time.Time.Compare).Unix())
}
