package amqp091_test

import (
	"crypto/tls"
	"net"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/certs"
	"github.com/turnstone-mq/turnstone/internal/testkit/sockets"
)

// TestExternal: a client certificate identifies the client, and a large message passes through TLS.
func TestExternal(t *testing.T) {
	b := start(t, defaults())
	b.apply(must(object.New(object.KindUser, "", "sensor", object.UserSpec{Password: "x"})))
	b.apply(must(object.New(object.KindPermission, "/", "sensor", object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"})))
	server, sensor, stranger := certs.SelfSigned("broker", "127.0.0.1"), certs.SelfSigned("sensor"), certs.SelfSigned("stranger")
	clients, servers := certs.Pool(sensor, stranger), certs.Pool(server)
	l := tls.NewListener(sockets.Listen(t), &tls.Config{Certificates: []tls.Certificate{server}, ClientAuth: tls.VerifyClientCertIfGiven, ClientCAs: clients, MinVersion: tls.VersionTLS12})
	sockets.Serve(l, func(conn net.Conn) {
		if conn.(*tls.Conn).Handshake() == nil {
			b.endpoint.Serve(conn, "", func() {}) // ends with Shutdown
		}
	})
	dial := func(c tls.Certificate) (*amqp.Connection, error) {
		return amqp.DialConfig("amqps://"+l.Addr().String()+"/", amqp.Config{
			SASL: []amqp.Authentication{&amqp.ExternalAuth{}}, TLSClientConfig: &tls.Config{Certificates: []tls.Certificate{c}, RootCAs: servers, MinVersion: tls.VersionTLS12},
		})
	}
	if _, err := dial(stranger); err == nil {
		t.Error("a certificate of no user is let in")
	}
	conn, err := dial(sensor)
	check(t, err)
	if got := b.endpoint.Connections(); len(got) != 1 || got[0].User != "sensor" || !got[0].TLS {
		t.Errorf("connections %+v", got)
	}
	ch := must(conn.Channel())
	q := must(ch.QueueDeclare("", false, true, true, false, nil)).Name
	check(t, ch.PublishWithContext(t.Context(), "", q, false, false, amqp.Publishing{Body: make([]byte, 300_000)}))
	if d, ok, err := ch.Get(q, true); err != nil || !ok || len(d.Body) != 300_000 {
		t.Errorf("got %d bytes, %t, %v", len(d.Body), ok, err)
	}
	check(t, conn.Close())
}
