package transport

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"time"
)

const (
	// lookupTimeout bounds the resolution of a peer's name. A starved DNS server takes more than ten seconds for an answer.
	lookupTimeout = 30 * time.Second
	// lookupPatience is how long an attempt waits for a lookup before it dials the last known IP addresses.
	lookupPatience = 100 * time.Millisecond
)

// A lookup returns the IP addresses of a host.
type lookup func(ctx context.Context, host string) ([]string, error)

// A resolver is what is known about the IP addresses of a peer. A lookup outlives the attempt that has begun it.
//
// Another host may have taken over a known address; the handshake rejects that host. The addresses are forgotten when the DNS says
// that the name does not exist, and kept when the DNS fails.
type resolver struct {
	known   []string
	pending chan resolved // of the lookup that runs; nil for none
}

type resolved struct {
	ips []string
	err error
}

// resolve returns the IP addresses of a host. It waits for a slow lookup only if it knows no earlier answer.
func (p *peer) resolve(host string) ([]string, error) {
	if _, err := netip.ParseAddr(host); err == nil {
		return []string{host}, nil
	}
	r := &p.resolver
	if r.pending == nil {
		answer := make(chan resolved, 1)
		r.pending = answer
		p.t.goroutines.Go(func() { // ends with p.life at the latest
			ctx, cancel := context.WithTimeout(p.life, lookupTimeout)
			defer cancel()
			ips, err := p.t.lookup(ctx, host)
			answer <- resolved{ips, err}
		})
	}
	var impatient <-chan time.Time
	if len(r.known) > 0 {
		impatient = time.After(lookupPatience)
	}
	select {
	case <-impatient:
	case answer := <-r.pending:
		r.pending = nil
		if dns, ok := errors.AsType[*net.DNSError](answer.err); answer.err == nil || ok && dns.IsNotFound {
			r.known = answer.ips
		}
		if len(r.known) == 0 {
			return nil, cmp.Or[error](answer.err, &net.DNSError{Err: "no address", Name: host})
		}
	}
	return r.known, nil
}

// dial opens a plain connection to the first of the peer's IP addresses that accepts it. It returns the error of the first.
func (p *peer) dial() (net.Conn, error) {
	host, port, err := net.SplitHostPort(p.address)
	if err != nil {
		return nil, err
	}
	ips, err := p.resolve(host)
	for _, ip := range ips {
		ctx, cancel := context.WithTimeout(p.life, dialTimeout/time.Duration(len(ips)))
		raw, failed := p.t.dial(ctx, "tcp", net.JoinHostPort(ip, port))
		if cancel(); failed == nil {
			return raw, nil
		}
		err = cmp.Or(err, failed)
	}
	return nil, err
}
