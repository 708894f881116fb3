package config

import (
	"crypto/tls"
	"slices"
	"strings"
)

// A CipherSuite is a cipher suite that the listeners can offer.
type CipherSuite struct {
	ID      uint16
	OpenSSL string // its name there
}

// CipherSuites are the values of tls.cipherSuites. RC4 and 3DES are broken, and left out.
var CipherSuites = []CipherSuite{
	{tls.TLS_AES_128_GCM_SHA256, "TLS_AES_128_GCM_SHA256"},
	{tls.TLS_AES_256_GCM_SHA384, "TLS_AES_256_GCM_SHA384"},
	{tls.TLS_CHACHA20_POLY1305_SHA256, "TLS_CHACHA20_POLY1305_SHA256"},
	{tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, "ECDHE-ECDSA-AES128-GCM-SHA256"},
	{tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, "ECDHE-RSA-AES128-GCM-SHA256"},
	{tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, "ECDHE-ECDSA-AES256-GCM-SHA384"},
	{tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384, "ECDHE-RSA-AES256-GCM-SHA384"},
	{tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, "ECDHE-ECDSA-CHACHA20-POLY1305"},
	{tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256, "ECDHE-RSA-CHACHA20-POLY1305"},
	{tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA, "ECDHE-ECDSA-AES128-SHA"},
	{tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA, "ECDHE-RSA-AES128-SHA"},
	{tls.TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA, "ECDHE-ECDSA-AES256-SHA"},
	{tls.TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA, "ECDHE-RSA-AES256-SHA"},
	{tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256, "ECDHE-ECDSA-AES128-SHA256"},
	{tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256, "ECDHE-RSA-AES128-SHA256"},
	{tls.TLS_RSA_WITH_AES_128_GCM_SHA256, "AES128-GCM-SHA256"},
	{tls.TLS_RSA_WITH_AES_256_GCM_SHA384, "AES256-GCM-SHA384"},
	{tls.TLS_RSA_WITH_AES_128_CBC_SHA256, "AES128-SHA256"},
	{tls.TLS_RSA_WITH_AES_128_CBC_SHA, "AES128-SHA"},
	{tls.TLS_RSA_WITH_AES_256_CBC_SHA, "AES256-SHA"},
}

// FindCipherSuite returns the suite that IANA or OpenSSL calls by a name.
func FindCipherSuite(name string) (_ CipherSuite, ok bool) {
	i := slices.IndexFunc(CipherSuites, func(s CipherSuite) bool { return name == s.OpenSSL || name == tls.CipherSuiteName(s.ID) })
	if i < 0 {
		return CipherSuite{}, false
	}
	return CipherSuites[i], true
}

// IsTLS13 reports whether the suite belongs to TLS 1.3, and not to TLS 1.2.
func (s CipherSuite) IsTLS13() bool { return strings.HasPrefix(s.OpenSSL, "TLS_") }

// Suites returns the valid entries of CipherSuites for each version; nil for the version's default.
func (t TLS) Suites() (tls12, tls13 []uint16) {
	for _, name := range t.CipherSuites {
		switch s, ok := FindCipherSuite(name); {
		case !ok:
		case s.IsTLS13():
			tls13 = append(tls13, s.ID)
		default:
			tls12 = append(tls12, s.ID)
		}
	}
	return tls12, tls13
}

func (t TLS) validateCipherSuites(errs *problems) {
	var known []string
	for _, s := range CipherSuites {
		known = append(known, s.OpenSSL)
	}
	for _, name := range t.CipherSuites {
		if _, ok := FindCipherSuite(name); !ok {
			errs.add("tls.cipherSuites: %q is not one of %v, or IANA's name for one of them", name, known)
		}
	}
}
