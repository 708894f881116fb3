package server

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// authorityLifetime is long, because devices that have got the authority are hard to change.
const authorityLifetime = 30 * 365 * 24 * time.Hour

// ensureIssued leaves an authority in a directory, and its certificate for some listeners and names. A present certificate stays while it
// has all of those.
func ensureIssued(dir string, addresses []netip.AddrPort, names []string) error {
	authority, err := ensureAuthority(dir)
	if err != nil {
		return err
	}
	template := serverTemplate(addresses)
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else if name != "" {
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	if slices.ContainsFunc(addresses, func(a netip.AddrPort) bool { return a.Addr().IsUnspecified() }) {
		template.IPAddresses = append(template.IPAddresses, interfaceAddresses()...)
	}
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, issuedFile), filepath.Join(dir, issuedKeyFile))
	if err == nil && time.Until(pair.Leaf.NotAfter) > selfSignedRenewal && pair.Leaf.CheckSignatureFrom(authority.Leaf) == nil &&
		slices.Equal(pair.Leaf.DNSNames, template.DNSNames) && slices.EqualFunc(pair.Leaf.IPAddresses, template.IPAddresses, net.IP.Equal) {
		return nil
	}
	return writeCertificate(dir, issuedFile, issuedKeyFile, template, authority.Leaf, authority.PrivateKey.(crypto.Signer))
}

// ensureAuthority returns the authority in a directory. It makes one if there is none, but never replaces one that devices may trust.
func ensureAuthority(dir string) (tls.Certificate, error) {
	if _, err := os.Stat(filepath.Join(dir, authorityFile)); errors.Is(err, fs.ErrNotExist) {
		template := &x509.Certificate{
			Subject:   pkix.Name{CommonName: "Turnstone authority for devices"},
			NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(authorityLifetime),
			KeyUsage: x509.KeyUsageCertSign, IsCA: true, MaxPathLenZero: true, BasicConstraintsValid: true,
		}
		if err := writeCertificate(dir, authorityFile, authorityKeyFile, template, nil, nil); err != nil {
			return tls.Certificate{}, err
		}
	}
	pair, err := textfile.KeyPair(os.DirFS(dir), authorityFile, authorityKeyFile)
	if err != nil {
		return pair, fmt.Errorf("%w: restore %s and %s in %s, or delete both and give the devices the new authority", err, authorityFile, authorityKeyFile, dir)
	}
	return pair, nil
}

// interfaceAddresses returns the addresses by which other machines may reach this one.
func interfaceAddresses() (all []net.IP) {
	networks, _ := net.InterfaceAddrs() // none after an error
	for _, n := range networks {
		if network, ok := n.(*net.IPNet); ok && network.IP.IsGlobalUnicast() {
			all = append(all, network.IP)
		}
	}
	return all
}
