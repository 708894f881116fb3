// Package ambient decides whether the credentials count that an HTTP request has without its sender's knowledge of a secret: its address
// and its client certificate. A proxy lends its address to every client, and a browser lends both to every page. The listeners call the
// package for each WebSocket and for the APIs of Service Bus and devices, and package httpapi calls it for the admin APIs.
package ambient

import (
	"cmp"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
)

// A Sender is what a request proves about its origin.
type Sender struct {
	// Peer is the client's address. It is zero instead of a loopback address that does not count.
	Peer netip.Addr
	// Relayed is set if the request may have begun elsewhere than at its address: behind a proxy, or in a foreign web page.
	Relayed bool
	// HasCertificate is whether the request's client certificate counts, if it has one.
	HasCertificate bool
}

// SenderOf returns the sender of a request. Trusted are patterns for the origins of pages that count like programs, as in webSocket.origins.
func SenderOf(r *http.Request, trusted []string) Sender {
	address, _ := netip.ParseAddrPort(r.RemoteAddr) // zero for none
	s := Sender{Peer: address.Addr().Unmap()}
	var isLocalPage bool
	s.HasCertificate, isLocalPage = judgePage(r, trusted)
	s.Relayed = !isLocalPage || hasProxyHeader(r.Header) || !isOwnName((&url.URL{Host: r.Host}).Hostname(), s.Peer)
	if s.Relayed && s.Peer.IsLoopback() {
		s.Peer = netip.Addr{}
	}
	return s
}

// judgePage reports whether the certificate and the address count for the page that has sent a request. Both do if no page has.
func judgePage(r *http.Request, trusted []string) (certificate, address bool) {
	header := r.Header.Get("Origin")
	if header == "" { // a browser sends none for an image or a link
		own := r.Header.Get("Sec-Fetch-Site") != "cross-site"
		return own, own
	}
	origin, err := url.Parse(header)
	if err != nil {
		return false, false
	}
	if slices.ContainsFunc(trusted, func(pattern string) bool { return namesOrigin(pattern, origin) }) {
		return true, true
	}
	// Libraries name the broker itself as their origin, and so does the broker's page. Then the header Host decides about the address.
	isAt := func(scheme string) bool {
		return strings.EqualFold(addressOf(origin), addressOf(&url.URL{Scheme: scheme, Host: r.Host}))
	}
	return isAt("https"), isAt(origin.Scheme) || origin.Scheme == "file" || isLoopbackName(origin.Hostname())
}

// namesOrigin reports whether a pattern matches an origin. The pattern for all origins names none.
func namesOrigin(pattern string, origin *url.URL) bool {
	text := origin.Host
	if strings.Contains(pattern, "://") {
		text = origin.Scheme + "://" + text
	}
	matches, err := path.Match(strings.ToLower(pattern), strings.ToLower(text))
	return err == nil && matches && pattern != "*" && !strings.HasSuffix(pattern, "://*")
}

// addressOf returns the host of a URL with its port.
func addressOf(u *url.URL) string {
	port := "80"
	if u.Scheme == "https" || u.Scheme == "wss" {
		port = "443"
	}
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port))
}

// proxyHeaders are the other headers that proxies and tunnels add.
var proxyHeaders = []string{"Via", "Cdn-Loop", "X-Envoy-External-Address", "X-Original-Host", "X-Original-Url", "X-Original-Uri", "X-Remote-Addr"}

// hasProxyHeader reports whether a proxy has added a header, whatever its value.
func hasProxyHeader(h http.Header) bool {
	for name := range h {
		namesAddress := strings.HasSuffix(name, "-Ip") || strings.HasSuffix(name, "-Clientip") // as X-Real-IP and CF-Connecting-IP do
		if namesAddress || strings.Contains(name, "Forwarded") || slices.Contains(proxyHeaders, name) {
			return true
		}
	}
	return false
}

// machine returns the name of this machine; empty if it is unknown.
var machine = sync.OnceValue(func() string {
	name, _ := os.Hostname()
	return name
})

// privateDomains are the endings of names that no stranger can register.
var privateDomains = []string{".internal", ".local", ".svc", ".test", ".home.arpa"}

// isOwnName reports whether a peer reaches the broker directly under a name. The owner of a web page can point any public name at the
// broker, and a proxy keeps the name that its client has used.
func isOwnName(host string, peer netip.Addr) bool {
	host = strings.TrimSuffix(strings.ToLower(host), ".")
	address, err := netip.ParseAddr(host)
	switch {
	case host == "" || isLoopbackName(host) || address.IsUnspecified() || strings.EqualFold(host, machine()) || slices.Contains(hostAliases, host):
		return true
	case peer.IsLoopback():
		return false
	case err == nil: // a runtime may have relayed a request to a public address of the host
		return address.IsPrivate() || Sender{Peer: address}.InOwnNetwork()
	}
	dot := strings.LastIndexByte(host, '.')
	isComposeNetwork := strings.Contains(host[dot+1:], "_") // no top-level domain has an underscore
	return dot < 0 || isComposeNetwork || slices.ContainsFunc(privateDomains, func(domain string) bool { return strings.HasSuffix(host, domain) })
}

// hostAliases are the names under which containers, emulators and the machine itself reach its loopback interface.
var hostAliases = []string{"host.docker.internal", "host.containers.internal", "localhost.localdomain", "10.0.2.2"}

func isLoopbackName(host string) bool {
	a, err := netip.ParseAddr(host)
	return err == nil && a.IsLoopback() || host == "localhost" || strings.HasSuffix(host, ".localhost")
}
