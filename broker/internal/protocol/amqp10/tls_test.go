package amqp10_test

import (
	"crypto/tls"
	"net"
	"testing"

	"github.com/Azure/go-amqp"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/certs"
	"github.com/turnstone-mq/turnstone/internal/testkit/sockets"
)

// TestExternal: a client certificate identifies the client, and a large message passes through TLS. 5 §5.2, 5 §5.3.3
func TestExternal(t *testing.T) {
	b := start(t, defaults())
	b.apply(object.KindUser, "", "sensor", object.UserSpec{Password: "x"})
	b.apply(object.KindPermission, "/", "sensor", everything)
	server, sensor, stranger := certs.SelfSigned("broker", "127.0.0.1"), certs.SelfSigned("sensor"), certs.SelfSigned("stranger")
	clients, servers := certs.Pool(sensor, stranger), certs.Pool(server)
	l := tls.NewListener(sockets.Listen(t), &tls.Config{Certificates: []tls.Certificate{server}, ClientAuth: tls.VerifyClientCertIfGiven, ClientCAs: clients, MinVersion: tls.VersionTLS12})
	sockets.Serve(l, func(conn net.Conn) {
		if conn.(*tls.Conn).Handshake() == nil {
			b.serve(conn) // ends with Shutdown
		}
	})
	dial := func(c tls.Certificate, sasl amqp.SASLType) (*amqp.Conn, error) {
		return amqp.Dial(soon(t), "amqps://"+l.Addr().String(), &amqp.ConnOptions{
			SASLType: sasl, TLSConfig: &tls.Config{Certificates: []tls.Certificate{c}, RootCAs: servers, MinVersion: tls.VersionTLS12},
		})
	}
	for name, sasl := range map[string]amqp.SASLType{"EXTERNAL": amqp.SASLTypeExternal(""), "no SASL": nil} {
		if _, err := dial(stranger, sasl); err == nil {
			t.Errorf("%s: a certificate of no user is let in", name)
		}
		conn, err := dial(sensor, sasl)
		check(t, err)
		if got := b.endpoint.Connections(); len(got) != 1 || got[0].User != "sensor" || !got[0].TLS {
			t.Errorf("%s: connections %+v", name, got)
		}
		s := must(conn.NewSession(soon(t), nil))
		check(t, must(s.NewSender(soon(t), "/queue/q", nil)).Send(soon(t), amqp.NewMessage(make([]byte, 300_000)), nil))
		r := must(s.NewReceiver(soon(t), "/queues/q", nil))
		m := must(r.Receive(soon(t), nil))
		if len(m.GetData()) != 300_000 {
			t.Errorf("%s: got %d bytes", name, len(m.GetData()))
		}
		check(t, r.AcceptMessage(soon(t), m))
		check(t, conn.Close())
		b.connections(0)
	}
}
