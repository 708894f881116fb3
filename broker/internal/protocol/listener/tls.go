package listener

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/internal/revocation"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// Certificates are the certificates in the TLS files. New handshakes use the certificates that were loaded last; a file that
// cannot be used leaves them in force.
type Certificates struct {
	files       config.TLS
	logger      *slog.Logger
	current     atomic.Pointer[tls.Config]
	revocations revocations
	others      map[string]*Certificates // of schemes that show another certificate

	mu          sync.Mutex
	seen        [][]byte        // the contents that were tried last, nil when a file could not be read; guarded by mu
	authorities []byte          // the content of the ClientCAFile in force; guarded by mu
	generated   []*Certificates // see Showing; guarded by mu
	expired     bool            // the log has told that a revocation list has expired; guarded by mu
}

// NewCertificates returns the certificates of some files, which the caller loads.
func NewCertificates(files config.TLS, logger *slog.Logger) *Certificates {
	c := &Certificates{files: files, logger: logger, others: map[string]*Certificates{}}
	for _, l := range files.Certificates {
		c.others[l.Listener] = c.with(l.CertFile, l.KeyFile)
	}
	return c
}

func (c *Certificates) with(certFile, keyFile string) *Certificates {
	files := c.files
	files.CertFile, files.KeyFile = certFile, keyFile
	return &Certificates{files: files, logger: c.logger}
}

// Showing loads a generated certificate, whose listeners have the same rules for clients as all others. Load reads its files again.
func (c *Certificates) Showing(certFile, keyFile string) (*Certificates, error) {
	generated := c.with(certFile, keyFile)
	if _, err := generated.loadOwn(); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.generated = append(c.generated, generated)
	return generated, nil
}

// Load reads the files and reports whether they have changed since the last call. On an error the former certificates stay.
func (c *Certificates) Load() (changed bool, err error) {
	changed, err = c.loadOwn()
	c.mu.Lock()
	rest := slices.AppendSeq(slices.Clone(c.generated), maps.Values(c.others))
	c.mu.Unlock()
	for _, o := range rest {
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
	defer c.reportExpiryLocked()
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
	made, err := c.make(contents[0], contents[1], contents[2])
	if err == nil || c.current.Load() != nil && bytes.Equal(contents[2], c.authorities) { // a faulty key must not delay a revocation
		err = errors.Join(err, c.loadRevocations(contents[3], contents[2]))
	}
	if err != nil {
		return true, err
	}
	c.authorities = contents[2]
	c.current.Store(made)
	return true, nil
}

func (c *Certificates) loadRevocations(file, authorities []byte) error {
	if c.files.CRLFile == "" {
		return nil
	}
	lists, err := revocation.Read(file, authorities)
	if err != nil {
		return fmt.Errorf("TLS: %s: %w", c.files.CRLFile, err)
	}
	c.revocations.replace(lists, func(peer net.Addr, cause error) {
		c.logger.Info("connection closed because of a revocation", "peer", peer, "error", cause)
	})
	return nil
}

func (c *Certificates) reportExpiryLocked() {
	lists := c.revocations.lists.Load()
	if lists == nil {
		return
	}
	err := lists.Expired(time.Now())
	if err != nil && !c.expired {
		c.logger.Error("the certificates of an authority are refused", "file", c.files.CRLFile, "error", err)
	}
	c.expired = err != nil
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
		contents = append(contents, textfile.PEM(b))
	}
	return contents, nil
}

func (c *Certificates) make(cert, key, clientCA []byte) (*tls.Config, error) {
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
	return made, nil
}

// server returns the configuration of a listener: each handshake takes the certificates of its time. Resumption works across
// them, since the keys of tickets are this configuration's.
func (c *Certificates) server(scheme string, protocols ...string) *tls.Config {
	if o, ok := c.others[scheme]; ok {
		c = o
	}
	lenient := Administrative(scheme) && c.files.AdminWithoutCert
	tls12, tls13 := c.files.Suites()
	return &tls.Config{
		NextProtos: protocols,
		MinVersion: tls.VersionTLS12,
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			now := c.current.Load()
			if now == nil {
				return nil, errors.New("no certificate is loaded")
			}
			now = now.Clone()
			now.NextProtos, now.CipherSuites = protocols, tls12
			if !allowsHTTP2(hello, tls12) {
				now.NextProtos = slices.DeleteFunc(slices.Clone(protocols), func(name string) bool { return name == "h2" })
			}
			steerTLS13(hello, tls13)
			socket := hello.Conn
			now.VerifyConnection = func(s tls.ConnectionState) error { // also when a session is resumed
				return errors.Join(checkTLS13(s, tls13), checkDepth(s, c.files.MaxIntermediates), c.revocations.verify(socket, s))
			}
			if lenient && now.ClientAuth == tls.RequireAndVerifyClientCert {
				now.ClientAuth = tls.VerifyClientCertIfGiven
			}
			return now, nil
		},
	}
}

// checkDepth returns an error if each chain of a client has more intermediate authorities than a limit, which may be nil.
func checkDepth(s tls.ConnectionState, limit *uint8) error {
	const ends = 2 // the client's certificate and the trusted authority
	isShort := func(chain []*x509.Certificate) bool { return len(chain)-ends <= int(*limit) }
	if limit == nil || len(s.VerifiedChains) == 0 || slices.ContainsFunc(s.VerifiedChains, isShort) {
		return nil
	}
	return fmt.Errorf("the client's certificate has more than %d intermediate authorities: raise tls.maxIntermediates", *limit)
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
