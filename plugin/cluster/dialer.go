package cluster

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"time"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// dialTimeout limits a connection and its TLS handshake.
const dialTimeout = 10 * time.Second

// An AdminDialer opens TLS connections to a broker's admin listener, until Close. When a connection fails, it forwards
// the port and reads the trusted certificates again, so it outlives pods and certificates. It is safe for concurrent use.
type AdminDialer struct {
	cluster *Cluster
	broker  *v1.MessageBroker
	address string // HOST:PORT; empty is a pod of the broker

	mu     sync.Mutex
	trust  *tls.Config // nil until the route to the broker is open
	tunnel *Tunnel     // nil with an address
	closed bool
}

// AdminDialer returns a dialer for a HOST:PORT if there is one, otherwise for the broker's pods. It does not connect.
func (c *Cluster) AdminDialer(b *v1.MessageBroker, address string) *AdminDialer {
	return &AdminDialer{cluster: c, broker: b, address: address}
}

// Dial returns a connection whose peer has the broker's certificate.
func (d *AdminDialer) Dial(ctx context.Context) (net.Conn, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return nil, net.ErrClosed
	}
	if d.trust != nil {
		if conn, err := d.dialLocked(ctx); err == nil || ctx.Err() != nil {
			return conn, err
		}
		d.resetLocked()
	}
	if err := d.openLocked(ctx); err != nil {
		return nil, err
	}
	return d.dialLocked(ctx)
}

func (d *AdminDialer) openLocked(ctx context.Context) error {
	trust, err := d.cluster.trust(ctx, d.broker)
	if err != nil {
		return err
	}
	if d.address == "" {
		pod, err := d.cluster.ServingPod(ctx, d.broker)
		if err != nil {
			return err
		}
		if d.tunnel, err = d.cluster.Forward(ctx, pod, resource.PortAdmin); err != nil {
			return err
		}
	}
	d.trust = trust
	return nil
}

func (d *AdminDialer) dialLocked(ctx context.Context) (net.Conn, error) {
	address := d.address
	if d.tunnel != nil {
		address = d.tunnel.Address
	}
	dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: dialTimeout}, Config: d.trust}
	return dialer.DialContext(ctx, "tcp", address)
}

func (d *AdminDialer) resetLocked() {
	if d.tunnel != nil {
		d.tunnel.Close()
	}
	d.trust, d.tunnel = nil, nil
}

// Close ends the tunnel, and with it the connections through it.
func (d *AdminDialer) Close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
	d.resetLocked()
}
