package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/transport/wire"
)

// handshakeTimeout is for TLS and the hellos together.
const handshakeTimeout = 3 * time.Second

// A rejection is a failure of the handshake that another attempt does not mend.
type rejection struct{ error }

func (r rejection) Unwrap() error { return r.error }

func rejectf(format string, a ...any) error { return rejection{fmt.Errorf(format, a...)} }

func isRejection(err error) bool { return errors.As(err, new(rejection)) }

// isRefused reports whether nothing listens at an address. Windows has a number of its own for that.
func isRefused(err error) bool {
	const windowsRefused = syscall.Errno(10061)
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, windowsRefused)
}

// handshake authenticates a connection and exchanges the hellos, or closes it. Dialled is empty for one that was accepted.
func (t *Transport) handshake(ctx context.Context, raw net.Conn, dialled string) (*connection, error) {
	config, err := t.credentials.load()
	if err != nil {
		t.warnings.log("the previous certificates for peers stay in use", t.o.Address, err)
	}
	c := &connection{
		socket: &socket{Conn: raw}, dialled: dialled != "", queue: newQueue(),
		done: make(chan struct{}), closed: make(chan struct{}),
	}
	if c.dialled {
		c.tls = tls.Client(c.socket, config)
	} else {
		c.tls = tls.Server(c.socket, config)
	}
	own := wire.Hello{
		MinVersion: wire.MinVersion, MaxVersion: wire.MaxVersion, Address: t.o.Address, Dialled: dialled,
		Instance: t.instance, Program: t.o.Version, SegmentBytes: t.o.SegmentBytes,
	}
	defer c.closeWith(ctx)()
	if err = c.exchangeHellos(own); err != nil {
		err = explain(err)
	} else {
		err = agree(own, c.peer)
	}
	if err != nil {
		c.close(err)
		return nil, err
	}
	return c, nil
}

// exchangeHellos lets the accepting end begin. If that rejects the certificate, it closes without unread input, so no reset destroys
// its alert. The dialling end answers even if it disagrees, so that both can say why.
func (c *connection) exchangeHellos(own wire.Hello) (err error) {
	if err := c.socket.SetDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		return err
	}
	if c.dialled {
		if c.peer, err = wire.ReadHello(c.tls); err != nil {
			return err
		}
	}
	if _, err = c.tls.Write(own.Append(nil)); err == nil && !c.dialled {
		c.peer, err = wire.ReadHello(c.tls)
	}
	return err
}

// agree returns why two nodes cannot have a connection. Both ends come to the same result.
//
// A node that is dialled at another address than its own is rejected: its peers answer to the address that it advertises,
// and a cluster invites it only at that one.
func agree(own, peer wire.Hello) error {
	switch {
	case peer.MinVersion > own.MaxVersion || peer.MaxVersion < own.MinVersion:
		return rejectf("the node at %s (version %s) speaks versions %d to %d of the link, and this one (version %s) %d to %d: upgrade the older node",
			peer.Address, peer.Program, peer.MinVersion, peer.MaxVersion, own.Program, own.MinVersion, own.MaxVersion)
	case peer.Instance == own.Instance:
		return rejectf("%s is this node itself, which advertises %s: correct the member's address", own.Dialled+peer.Dialled, own.Address)
	case peer.Address == own.Address:
		return rejectf("two nodes advertise %s: give each its own cluster.address (--peer-address)", own.Address)
	case own.Dialled != "" && own.Dialled != peer.Address:
		return misaddressed(own.Dialled, peer.Address)
	case peer.Dialled != "" && peer.Dialled != own.Address:
		return misaddressed(peer.Dialled, own.Address)
	case peer.SegmentBytes != own.SegmentBytes:
		return rejectf("storage.segmentBytes is %d on the node at %s and %d on this one: set the same value on all nodes",
			peer.SegmentBytes, peer.Address, own.SegmentBytes)
	}
	return nil
}

func misaddressed(dialled, advertised string) error {
	return rejectf("the node that is dialled at %[1]s advertises %[2]s: use %[2]s as the member's address, or start it with --peer-address %[1]s",
		dialled, advertised)
}

// explain adds the remedy to a failure of TLS or of the hello.
func explain(err error) error {
	var invalid x509.CertificateInvalidError
	var operation *net.OpError
	switch {
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return rejectf("the peer's certificate has expired or is not valid yet: renew it, or correct the clocks: %w", err)
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return rejectf("the peer's certificate is from another authority: give all nodes the same %s: %w", authorityFile, err)
	case errors.As(err, new(x509.HostnameError)), errors.As(err, new(*tls.CertificateVerificationError)):
		return rejectf("the peer's certificate must be for the DNS name %s, as client and server: %w", certificateName, err)
	case errors.As(err, &operation) && operation.Op == "remote error":
		return rejectf("the peer rejects this node: check that %s has not expired and is from the peer's %s: %w", certificateFile, authorityFile, err)
	case errors.As(err, new(tls.RecordHeaderError)), errors.Is(err, wire.ErrMalformed):
		return rejectf("the other end is not a peer: check the address and port: %w", err)
	}
	return fmt.Errorf("handshake: %w", err)
}
