package listener

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
)

// steerTLS13 lets a handshake of TLS 1.3 choose among the allowed suites, unless they are nil. Package tls has no setting for that, but
// it chooses from the slice that the hello shows, and hashes the hello as it was received. checkTLS13 does not rely on this.
func steerTLS13(hello *tls.ClientHelloInfo, allowed []uint16) {
	const family, unassigned = 0x13, 0x0a0a // RFC 8446 §B.4, RFC 8701
	for i, id := range hello.CipherSuites {
		if allowed != nil && id>>8 == family && !slices.Contains(allowed, id) {
			hello.CipherSuites[i] = unassigned
		}
	}
}

func checkTLS13(s tls.ConnectionState, allowed []uint16) error {
	if allowed != nil && s.Version == tls.VersionTLS13 && !slices.Contains(allowed, s.CipherSuite) {
		return fmt.Errorf("the cipher suite %s is not in tls.cipherSuites", tls.CipherSuiteName(s.CipherSuite))
	}
	return nil
}

// allowsHTTP2 reports whether a client and some suites of TLS 1.2, which are nil for the default, can agree on a suite that HTTP/2
// accepts. RFC 9113 §9.2.2
func allowsHTTP2(hello *tls.ClientHelloInfo, tls12 []uint16) bool {
	return tls12 == nil || slices.Contains(hello.SupportedVersions, tls.VersionTLS13) || slices.ContainsFunc(tls12, func(id uint16) bool {
		name := tls.CipherSuiteName(id)
		return strings.HasPrefix(name, "TLS_ECDHE_") && !strings.Contains(name, "_CBC_") && slices.Contains(hello.CipherSuites, id)
	})
}
