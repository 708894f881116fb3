package listener

import (
	"cmp"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"path"
	"slices"
	"strings"
)

// A browser opens a WebSocket for any page, presents its client certificate there, and has a loopback address on the broker's own
// machine. Both would log the page in, so they count only for pages that the administrator can be taken to trust.

// ambientCredentials reports whether the client certificate and the loopback address of a WebSocket handshake count. Named are the
// patterns of webSocket.origins.
func ambientCredentials(r *http.Request, named []string) (certificate, loopback bool) {
	header := r.Header.Get("Origin")
	if header == "" { // no browser
		return true, true
	}
	origin, err := url.Parse(header)
	if err != nil {
		return false, false
	}
	if slices.ContainsFunc(named, func(pattern string) bool { return namesOrigin(pattern, origin) }) {
		return true, true
	}
	// Libraries name the broker itself as their origin. That proves nothing about loopback: anyone can point a name there.
	own := strings.EqualFold(addressOf(origin), addressOf(&url.URL{Scheme: "https", Host: r.Host}))
	return own, origin.Scheme == "file" || isLoopbackName(origin.Hostname())
}

// namesOrigin reports whether a pattern of webSocket.origins matches an origin. The pattern for all origins names none.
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

func isLoopbackName(host string) bool {
	a, err := netip.ParseAddr(host)
	return err == nil && a.IsLoopback() || host == "localhost" || strings.HasSuffix(host, ".localhost")
}
