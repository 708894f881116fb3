package listener

import (
	"crypto/tls"
	"crypto/x509"
	"testing"
)

func TestLongChainsAreRefused(t *testing.T) {
	for length, isAccepted := range map[int]bool{1: true, 3: true, 4: false} {
		s := tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{make([]*x509.Certificate, length)}}
		if err := checkDepth(s, new(uint8(1))); (err == nil) != isAccepted || checkDepth(s, nil) != nil {
			t.Errorf("a chain of %d certificates gives %v", length, err)
		}
	}
}
