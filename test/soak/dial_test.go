package soak

import (
	"crypto/tls"
	random "math/rand/v2"
	"net"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/test/kit/amqp10"
	"github.com/turnstone-mq/turnstone/test/kit/churn/request"
)

// insecure is the TLS configuration of clients, which accepts any certificate.
var insecure = &tls.Config{InsecureSkipVerify: true} //nolint:gosec // it is the test's own broker

// amqp091 connects over TCP or TLS.
func (l *life) amqp091(rng *random.Rand) (*request.Connection, error) {
	if rng.IntN(3) == 0 {
		return l.dial091("amqps", "/")
	}
	return l.dial091("amqp", "/")
}

func (l *life) dial091(scheme, vhost string) (*request.Connection, error) {
	return l.track.Connect(func() (*amqp.Connection, error) {
		config := amqp.Config{Vhost: vhost, TLSClientConfig: insecure, Heartbeat: clientTimeout, Dial: amqp.DefaultDial(clientTimeout)}
		return amqp.DialConfig(scheme+"://guest:guest@"+l.addresses[scheme], config)
	})
}

// socket connects to a listener without TLS.
func (l *life) socket(scheme string) (net.Conn, error) {
	defer l.track("a connection to the listener " + scheme)()
	return net.DialTimeout("tcp", l.addresses[scheme], clientTimeout)
}

// frames connects with the client that speaks AMQP 1.0 in frames.
func (l *life) frames(container string) (*amqp10.Client, error) {
	socket, err := l.socket("amqp")
	if err != nil {
		return nil, err
	}
	return amqp10.Open(l.track.Socket(socket, "an AMQP 1.0 frame of "+container), container)
}
