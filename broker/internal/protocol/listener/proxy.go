package listener

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	proxyproto "github.com/pires/go-proxyproto"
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

// ignoreLocal gives the unspecified address to a client whose address is unknown, or on the balancer's own machine. A loopback address, a
// Unix socket and the balancer's address have rights of their own, which no header can claim.
func ignoreLocal(h *proxyproto.Header, balancer net.Conn) {
	if source, _, ok := h.IPs(); !ok || source.IsLoopback() {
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
	hops := strings.Split(strings.Join(r.Header.Values("X-Forwarded-For"), ","), ",") // a proxy passes its clients' other headers on unchanged
	for _, hop := range slices.Backward(hops) {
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

// parseHop reads an address with or without quotes, brackets and a port.
func parseHop(hop string) (netip.Addr, error) {
	hop = strings.Trim(hop, " \t\"")
	a, err := netip.ParseAddr(strings.Trim(hop, "[]"))
	if port := strings.LastIndexByte(hop, ':'); err != nil && port > 0 {
		return netip.ParseAddr(strings.Trim(hop[:port], "[]"))
	}
	return a, err
}
