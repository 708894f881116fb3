package dial

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestRules(t *testing.T) {
	const user, administrator = false, true
	for _, c := range []struct {
		networks      string
		administrator bool
		allowed       string
		forbidden     string
	}{
		{"", user, "192.0.2.1 2001:db8::1 64:ff9b::192.0.2.1", "127.0.0.1 127.1.2.3 ::1 ::ffff:127.0.0.1 64:ff9b::127.0.0.1 0.0.0.0 :: 224.0.0.1 ff02::1"},
		{"", user, "172.32.0.1 100.128.0.1", "10.0.0.1 172.31.0.1 192.168.0.1 100.64.0.1 198.18.0.1 240.0.0.1 fd12::1 fec0::1 fe80::1%eth0"},
		{"", user, "2002:c000:201::1", "::ffff:10.0.0.1 64:ff9b::10.0.0.1 64:ff9b:1::a00:1 2002:a00:1::1 ::10.0.0.1 ::ffff:0:a00:1 2001:0:1::1"},
		{"0.0.0.0/0 ::/0 10.20.0.0/16 8.0.0.0/6 fc00::/7", user, "10.20.30.40 fd12::1", "10.21.0.1 192.168.0.1 fd00:ec2::254"},
		{"", administrator, "127.0.0.1 ::1 10.0.0.1 fd12::1", "169.254.169.254 ::ffff:169.254.169.254 fe80::1%eth0 fd00:ec2::254 100.100.100.200 0.0.0.0"},
		{"0.0.0.0/0 ::/0", user, "192.0.2.1", "127.0.0.1 169.254.169.254 ::1 fe80::1"},
		{"10.0.0.0/8", administrator, "10.1.2.3 ::ffff:10.1.2.3", "192.0.2.1 127.0.0.1"},
		{"127.0.0.1 169.254.7.0/24", user, "127.0.0.1 169.254.7.7", "127.0.0.2 169.254.169.254 192.0.2.1"},
		{"169.0.0.0/8", administrator, "169.1.1.1", "169.254.169.254"},
	} {
		rules := Rules{Networks: strings.Fields(c.networks), Administrator: c.administrator}
		for _, address := range strings.Fields(c.allowed) {
			if err := rules.Check(netip.MustParseAddr(address)); err != nil {
				t.Errorf("%+v: %v", rules, err)
			}
		}
		for _, address := range strings.Fields(c.forbidden) {
			if err := rules.Check(netip.MustParseAddr(address)); !errors.Is(err, ErrForbidden) {
				t.Errorf("%+v allows %s", rules, address)
			}
		}
	}
}

func TestTenantsReachNoPrivateOrOwnAddressByAName(t *testing.T) {
	n, g := newFakeNetwork(t, map[string][]string{"inside.example": {"10.20.30.40"}, "self.example": {"198.51.100.7"}})
	g.InterfaceAddrs = func() ([]net.Addr, error) {
		return []net.Addr{&net.IPNet{IP: net.ParseIP("198.51.100.7"), Mask: net.CIDRMask(24, 32)}}, nil
	}
	for host, within := range map[string]string{"inside.example": "10.0.0.0/8", "self.example": "198.51.100.7/32"} {
		g.Rules = func() Rules { return Rules{} }
		_, err := g.DialContext(t.Context(), "tcp", host+":80")
		if !errors.Is(err, ErrForbidden) || !strings.Contains(err.Error(), "links.allowedNetworks needs an entry for it within "+within) {
			t.Fatalf("%s: %v, after connections to %v", host, err, n.connected)
		}
		g.Rules = func() Rules { return Rules{Networks: []string{within}} }
		conn, err := g.DialContext(t.Context(), "tcp", host+":80")
		if err != nil {
			t.Fatal(err)
		}
		conn.Close() //nolint:errcheck // nothing was sent
	}
}

// A fakeNetwork has names, and a web server at every address. It opens no connection to the addresses themselves.
type fakeNetwork struct {
	names     map[string][]string
	server    *httptest.Server
	connected []string
}

func newFakeNetwork(t *testing.T, names map[string][]string) (*fakeNetwork, *Guard) {
	n := &fakeNetwork{names: names, server: httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if to := r.URL.Query().Get("to"); to != "" {
			http.Redirect(w, r, to, http.StatusTemporaryRedirect)
		}
	}))}
	t.Cleanup(n.server.Close)
	return n, &Guard{
		Rules: func() Rules { return Rules{} },
		Resolve: func(_ context.Context, host string) (all []netip.Addr, _ error) {
			for _, address := range n.names[host] {
				all = append(all, netip.MustParseAddr(address))
			}
			return all, nil
		},
		Connect: func(_ context.Context, address netip.AddrPort) (net.Conn, error) {
			n.connected = append(n.connected, address.String())
			return net.Dial("tcp", n.server.Listener.Addr().String())
		},
	}
}

func dialerOf(t *testing.T, g *Guard, urls ...string) *Dialer {
	d, err := New(&object.LinkEnd{URLs: urls}, g)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func TestEachResolutionIsChecked(t *testing.T) {
	n, guard := newFakeNetwork(t, map[string][]string{"peer.test": {"169.254.169.254", "192.0.2.1"}, "inner.test": {"127.0.0.1"}})
	d := dialerOf(t, guard, "amqp://inner.test", "amqp://peer.test")
	hangUp := func(_ context.Context, conn net.Conn, _ *url.URL) error { return conn.Close() }
	if err := d.Dial(t.Context(), "", hangUp); err != nil {
		t.Fatal(err)
	}
	n.names["peer.test"] = []string{"169.254.169.254"}
	if err := d.Dial(t.Context(), "", hangUp); !errors.Is(err, ErrForbidden) {
		t.Errorf("after the name has changed: %v", err)
	}
	if !slices.Equal(n.connected, []string{"192.0.2.1:5672"}) {
		t.Errorf("connected to %v", n.connected)
	}
}

func TestRedirectsAreChecked(t *testing.T) {
	n, guard := newFakeNetwork(t, map[string][]string{"peer.test": {"192.0.2.1"}, "inner.test": {"169.254.169.254"}})
	transport := dialerOf(t, guard, "http://peer.test").Transport()
	defer transport.CloseIdleConnections()
	response, err := (&http.Client{Transport: transport}).Get("http://peer.test/?to=http://inner.test/")
	if err == nil {
		response.Body.Close()
	}
	if !errors.Is(err, ErrForbidden) {
		t.Errorf("a request that is redirected: %v", err)
	}
	err = dialerOf(t, guard, "ws://peer.test/?token=secret&to=http://inner.test/").Dial(t.Context(), "mqtt", nil)
	if err == nil || strings.Contains(err.Error(), "secret") {
		t.Errorf("a WebSocket that is redirected: %v", err)
	}
	if !slices.Equal(n.connected, []string{"192.0.2.1:80", "192.0.2.1:80"}) {
		t.Errorf("connected to %v", n.connected)
	}
}
