package server

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/turnstone-mq/turnstone/broker/internal/compat"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/listener"
)

const (
	// selfSignedLifetime is below the 825 days beyond which macOS trusts no certificate.
	selfSignedLifetime = 800 * 24 * time.Hour
	// selfSignedRenewal is how long before its expiry a start replaces the certificate.
	selfSignedRenewal = 30 * 24 * time.Hour
)

// selfSign returns the self-signed certificate in the data directory for some listeners, and its file.
func (s *Server) selfSign(addresses []netip.AddrPort) (_ *listener.Certificates, file string, err error) {
	dir, err := filepath.Abs(s.options.Config.DataDir)
	if err == nil {
		err = ensureSelfSigned(dir, addresses)
	}
	if err != nil {
		return nil, "", err
	}
	file = filepath.Join(dir, selfSignedFile)
	certificates, err := s.sockets.Certificates.Showing(file, filepath.Join(dir, selfSignedKeyFile))
	return certificates, file, err
}

// ensureSelfSigned leaves a certificate for some listeners in a directory, with its key. A present one stays while it has their ports.
// It is no authority, so trusting it gives its key no power over other names.
func ensureSelfSigned(dir string, addresses []netip.AddrPort) error {
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, selfSignedFile), filepath.Join(dir, selfSignedKeyFile))
	lacks := func(a netip.AddrPort) bool {
		return !slices.Contains(pair.Leaf.DNSNames, "localhost:"+compat.PortOf(a))
	}
	if err == nil && time.Until(pair.Leaf.NotAfter) > selfSignedRenewal && !slices.ContainsFunc(addresses, lacks) {
		return nil
	}
	template := serverTemplate(addresses)
	hosts := slices.Clone(template.DNSNames)
	for _, a := range addresses {
		for _, host := range hosts {
			template.DNSNames = append(template.DNSNames, host+":"+compat.PortOf(a)) // Microsoft's Go client verifies the name with its port
		}
	}
	return writeCertificate(dir, selfSignedFile, selfSignedKeyFile, template, nil, nil)
}

// writeCertificate writes a new key and its certificate into a directory. Without an issuer the certificate signs itself.
func writeCertificate(dir, file, keyFile string, template, issuer *x509.Certificate, signer crypto.Signer) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	if issuer == nil {
		issuer, signer = template, key
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, issuer, key.Public(), signer)
	if err != nil {
		return err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	if err := writeFile(dir, keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), compat.PrivateFile); err != nil {
		return err
	}
	return writeFile(dir, file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}), compat.PublicFile)
}

// serverTemplate returns a certificate for this machine's names, and the addresses of some listeners.
func serverTemplate(addresses []netip.AddrPort) *x509.Certificate {
	hosts := []string{"localhost"}
	if name, err := os.Hostname(); err == nil && name != "" && !strings.ContainsFunc(name, func(r rune) bool { return r > unicode.MaxASCII }) {
		hosts = slices.Compact(append(hosts, strings.ToLower(name)))
	}
	c := &x509.Certificate{
		Subject:   pkix.Name{CommonName: "Turnstone on localhost"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(selfSignedLifetime),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, BasicConstraintsValid: true,
		DNSNames: hosts, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
	}
	for _, a := range addresses {
		if ip := net.IP(a.Addr().AsSlice()); !ip.IsUnspecified() && !slices.ContainsFunc(c.IPAddresses, ip.Equal) {
			c.IPAddresses = append(c.IPAddresses, ip)
		}
	}
	return c
}
