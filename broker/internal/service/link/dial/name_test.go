package dial

import (
	"crypto/tls"
	"encoding/pem"
	"net/http/httptest"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestAnyNameStillNeedsTheAuthority(t *testing.T) {
	peer := httptest.NewTLSServer(nil)
	defer peer.Close()
	authority := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: peer.Certificate().Raw}))
	for ca, isAccepted := range map[string]bool{authority: true, "no certificate": false} {
		d, err := New(&object.LinkEnd{TLS: object.LinkTLS{CA: ca, ServerName: AnyName}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		d.tls.ServerName = "other.invalid"
		conn, err := tls.Dial("tcp", peer.Listener.Addr().String(), d.tls)
		if err == nil {
			conn.Close() //nolint:errcheck // only the handshake counts
		}
		if (err == nil) != isAccepted {
			t.Errorf("with the peer's authority: %t; the handshake gives %v", isAccepted, err)
		}
	}
}
