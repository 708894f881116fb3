package server

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"net/netip"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// TestFirstUsersKeepVirtualHosts: an existing virtual host of a first user keeps its limits, and its owner does not fail the start.
func TestFirstUsersKeepVirtualHosts(t *testing.T) {
	for _, owner := range []string{"", "operator"} {
		s := withHub(t)
		locked, err := object.New(object.KindVirtualHost, "", "locked", object.VirtualHostSpec{NoConnections: true})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.hub.Apply(t.Context(), owner, []object.Change{{Object: locked}}, hub.ApplyOptions{}); err != nil {
			t.Fatal(err)
		}
		s.options.Config.Auth.BootstrapUsers = []config.BootstrapUser{{Name: "ann", Password: "secret", VirtualHosts: []string{"locked", "new"}}}
		if err := s.provisioner.bootstrap(t.Context()); err != nil {
			t.Errorf("owner %q: %v", owner, err)
			continue
		}
		hosts, _ := s.hub.Catalog().List("", object.KindVirtualHost)
		if len(hosts) != 3 {
			t.Errorf("owner %q: %d virtual hosts", owner, len(hosts))
		}
		for _, o := range hosts {
			if spec, err := object.Decode[object.VirtualHostSpec](o); err != nil || spec.NoConnections != (o.Name == "locked") {
				t.Errorf("owner %q: virtual host %q has %+v, %v", owner, o.Name, spec, err)
			}
		}
	}
}

// guest stays after it has created an ordinary user, until there is another administrator or it gets another password.
func TestGuestIsKept(t *testing.T) {
	ordinary, administrator := object.UserSpec{Password: "secret"}, object.UserSpec{Password: "secret", Tags: []string{"administrator"}}
	type broker struct {
		*Server
		add func(name string, spec object.UserSpec, byGuest bool)
	}
	for name, c := range map[string]struct {
		steps func(broker)
		users string
		stays bool
	}{
		"ordinary user":         {func(b broker) { b.add("app", ordinary, true) }, "app guest", true},
		"guest without its tag": {func(b broker) { b.add("guest", ordinary, true) }, "guest", true},
		"refused user":          {func(b broker) { b.add("", ordinary, true) }, "", true},
		"file at the start":     {func(b broker) { b.add("app", ordinary, false); b.add("more", ordinary, true) }, "app more", false},
		"administrator":         {func(b broker) { b.add("root", administrator, true) }, "root", false},
		"later one":             {func(b broker) { b.add("app", ordinary, true); b.add("root", administrator, true) }, "app root", false},
		"new password": {func(b broker) {
			b.add("app", ordinary, true)
			b.add("guest", administrator, true)
			b.add("root", administrator, true)
		}, "app guest root", false},
		"first user of the next start": {func(b broker) {
			b.add("app", ordinary, true)
			b.options.Config.Auth.BootstrapUsers = []config.BootstrapUser{{Name: "root", Password: "secret", Tags: administrator.Tags}}
			if err := b.provisioner.bootstrap(t.Context()); err != nil {
				t.Error(err)
			}
		}, "app root", false},
	} {
		s := withHub(t)
		logIn := func(from string) (*auth.Access, error) {
			return s.hub.Authority().Authenticate(t.Context(), auth.Credentials{User: "guest", Password: "guest", VirtualHost: "/", Peer: netip.MustParseAddr(from)})
		}
		open, err := logIn("127.0.0.1")
		if err != nil {
			t.Fatal(err)
		}
		c.steps(broker{s, func(user string, spec object.UserSpec, byGuest bool) {
			o, err := object.New(object.KindUser, "", user, spec)
			if err == nil {
				_, err = s.hub.Apply(t.Context(), "*", []object.Change{{Object: o}}, hub.ApplyOptions{KeepGuest: byGuest})
			}
			if err != nil {
				t.Fatal(err)
			}
		}})
		var names []string
		users, _ := s.hub.Catalog().List("", object.KindUser)
		for _, u := range users {
			names = append(names, u.Name)
		}
		if got := strings.Join(names, " "); got != c.users {
			t.Errorf("%s: the users are %q, want %q", name, got, c.users)
		}
		if _, err := logIn("127.0.0.1"); (err == nil) != c.stays || (open.Configure(auth.OnQueue, "q") == nil) != c.stays {
			t.Errorf("%s: a login gets %v, and an open connection %v", name, err, open.Configure(auth.OnQueue, "q"))
		}
		certified := auth.Credentials{Certificate: &x509.Certificate{Subject: pkix.Name{CommonName: "guest"}}, Peer: netip.MustParseAddr("192.0.2.1")}
		if _, err := s.hub.Authority().Authenticate(t.Context(), certified); err == nil && c.stays {
			t.Errorf("%s: a certificate stands for guest", name)
		}
		if _, err := logIn("192.0.2.1"); err == nil {
			t.Errorf("%s: guest logs in from another machine", name)
		}
	}
}
