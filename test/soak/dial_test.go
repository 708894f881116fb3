package soak

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	random "math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/test/kit/amqp10"
	"github.com/turnstone-mq/turnstone/test/kit/churn/request"
)

// certificate makes a certificate for the broker's listeners, with its key.
func certificate(dir string) (cert, key string, err error) {
	signer, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return "", "", err
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, signer.Public(), signer)
	if err != nil {
		return "", "", err
	}
	secret, err := x509.MarshalPKCS8PrivateKey(signer)
	if err != nil {
		return "", "", err
	}
	cert, key = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	if err := os.WriteFile(cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600); err != nil {
		return "", "", err
	}
	return cert, key, os.WriteFile(key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}), 0o600)
}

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
