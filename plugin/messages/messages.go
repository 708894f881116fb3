// Package messages publishes and receives messages like any client, over MQTT 5 or AMQP 0-9-1.
// It knows nothing of Kubernetes: the caller provides the broker's address.
package messages

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"github.com/turnstone-mq/turnstone/internal/console"
)

// Endpoint is the address and the credentials of a client.
type Endpoint struct {
	Address  string      // HOST:PORT
	TLS      *tls.Config // nil for a connection without TLS
	Username string
	Password string
	VHost    string
}

func (e Endpoint) dial(ctx context.Context) (net.Conn, error) {
	const timeout = 10 * time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if e.TLS == nil {
		return new(net.Dialer).DialContext(ctx, "tcp", e.Address)
	}
	return (&tls.Dialer{Config: e.TLS}).DialContext(ctx, "tcp", e.Address)
}

// Property is a property or header of a message.
type Property = console.Property

// Message is a message that is published.
type Message struct {
	Topic      string // of MQTT
	Exchange   string // of AMQP, with Key
	Key        string
	QoS        byte
	Retain     bool
	Persistent bool
	Type       string
	Expiry     time.Duration
	ReplyTo    string
	Headers    []Property
	Body       []byte
}

// A Delivery is a received message.
type Delivery struct {
	console.Message
	// Acknowledge is called when the message has been handled; nil if the message needs no acknowledgement.
	Acknowledge func() error
}

// add adds a property unless it is empty.
func (d *Delivery) add(name, value string) {
	if value != "" {
		d.Properties = append(d.Properties, Property{Name: name, Value: value})
	}
}
