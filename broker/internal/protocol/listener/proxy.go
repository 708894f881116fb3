package listener

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	proxyproto "github.com/pires/go-proxyproto"

	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

// trusted are the networks of load balancers and HTTP proxies that are trusted about the addresses of their clients.
type trusted []netip.Prefix

func newTrusted(networks []string) (t trusted) {
	for _, n := range networks {
		t = append(t, netip.MustParsePrefix(n).Masked()) // the configuration was validated
	}
	return t
}

// has reports whether an address with a port is trusted.
func (t trusted) has(address string) bool {
	p, err := netip.ParseAddrPort(address)
	return err == nil && t.contains(p.Addr())
}

func (t trusted) contains(a netip.Addr) bool {
	return slices.ContainsFunc(t, func(n netip.Prefix) bool { return n.Contains(a.Unmap()) })
}

// unwrap returns a connection with the client's address for a socket that comes through a load balancer: the header of the PROXY
// protocol, version 1 or 2, is read with the first bytes. A connection without a header is the balancer's own, such as a health
// check.
func (t trusted) unwrap(conn net.Conn, timeout time.Duration) net.Conn {
	if len(t) == 0 || !t.has(conn.RemoteAddr().String()) {
		return conn
	}
	validate := func(h *proxyproto.Header) error {
		ignoreLocal(h, conn)
		return nil
	}
	return proxyproto.NewConn(conn, proxyproto.WithPolicy(proxyproto.USE), proxyproto.SetReadHeaderTimeout(timeout), proxyproto.ValidateHeader(validate))
}

// ignoreLocal keeps the balancer's address for a client on the balancer's own machine: a loopback address or a Unix socket has
// rights of its own, so no header can claim one. A client whose address is unknown does not get a balancer's loopback address either.
func ignoreLocal(h *proxyproto.Header, balancer net.Conn) {
	source, _, ok := h.IPs()
	switch {
	case h.SourceAddr != nil && (!ok || source.IsLoopback()):
		h.Command = proxyproto.LOCAL
	case h.SourceAddr == nil && endpoint.Peer(balancer).IsLoopback():
		h.Command, h.SourceAddr, h.DestinationAddr = proxyproto.PROXY, &net.TCPAddr{IP: net.IPv4zero}, balancer.LocalAddr()
	}
}

// forwarded gives requests of HTTP proxies the addresses of their clients.
func (t trusted) forwarded(next http.Handler) http.Handler {
	if len(t) == 0 {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if client, ok := t.clientOf(r); ok {
			r = r.WithContext(r.Context()) // a copy
			r.RemoteAddr = netip.AddrPortFrom(client, 0).String()
		}
		next.ServeHTTP(w, r)
	})
}

// clientOf returns the client of a request that came through an HTTP proxy: the last of its hops that is not
// a proxy's, since clients can write the addresses before it. A loopback address has rights of its own, so no header can claim one.
func (t trusted) clientOf(r *http.Request) (client netip.Addr, ok bool) {
	if !t.has(r.RemoteAddr) {
		return client, false
	}
	for _, hop := range slices.Backward(hopsOf(r.Header)) {
		a, err := parseHop(hop)
		if err != nil || a.Unmap().IsLoopback() {
			break
		}
		client, ok = a.Unmap().WithZone(""), true
		if !t.contains(a) {
			break
		}
	}
	return client, ok
}

// hopsOf returns the addresses in the first of X-Forwarded-For, Forwarded (RFC 7239) and X-Real-IP that a request has.
func hopsOf(h http.Header) (hops []string) {
	elements := func(name string) []string { return strings.Split(strings.Join(h.Values(name), ","), ",") }
	switch {
	case h.Values("X-Forwarded-For") != nil:
		return elements("X-Forwarded-For")
	case h.Values("Forwarded") == nil:
		return elements("X-Real-Ip")
	}
	for _, element := range elements("Forwarded") {
		hop := ""
		for pair := range strings.SplitSeq(element, ";") {
			if name, value, _ := strings.Cut(strings.TrimSpace(pair), "="); strings.EqualFold(name, "for") {
				hop = value
			}
		}
		hops = append(hops, hop)
	}
	return hops
}

// parseHop reads an address with or without quotes, brackets and a port.
func parseHop(hop string) (netip.Addr, error) {
	hop = strings.Trim(hop, " \t\"")
	a, err := netip.ParseAddr(strings.Trim(hop, "[]"))
	if port := strings.LastIndexByte(hop, ':'); err != nil && port > 0 {
		return netip.ParseAddr(strings.Trim(hop[:port], "[]"))
	}
	return a, err
}
