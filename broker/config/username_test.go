package config

import "testing"

func TestUserNamesOfSources(t *testing.T) {
	token := new(TokenSource)
	a := Auth{Sources: []LoginSource{
		{Name: "accounts", Token: token, RoleUsersPrefix: "system:"},
		{Name: "verifier", Token: token, InternalUsers: true},
		{Name: "north", Token: token, VirtualHosts: []string{"north"}},
		{Name: "south", Token: token, VirtualHosts: []string{"south"}},
		{Name: "all", Token: token},
		{Name: "same", Token: token, SharedNames: true},
		{Name: "marked", Token: token, UserPrefix: "m-"},
	}}
	for _, c := range []struct{ source, given, want string }{
		{"accounts", "system:ann", "system:ann"},
		{"accounts", "ann", "accounts:ann"},
		{"north", "ann", "ann"},
		{"south", "ann", "ann"},
		{"all", "ann", "all:ann"},
		{"same", "ann", "ann"},
		{"marked", "m-ann", "m-ann"},
		{"north", "system:ann", ""},
		{"north", "all:ann", ""},
		{"north", "m-ann", ""},
		{"all", "m-ann", "all:m-ann"},
	} {
		s := a.Source(c.source)
		got := a.UserName(s, c.given)
		if !a.HasUserName(s, got) {
			got = ""
		}
		if got != c.want {
			t.Errorf("source %q names %q %q, want %q", c.source, c.given, got, c.want)
		}
	}
	if a.HasUserName(a.Source("all"), "ann") {
		t.Error("a name from before a source had its prefix still belongs to the source")
	}
	a.CertificateUsers = CertificateUsersAny
	if got := a.UserName(a.Source("north"), "ann"); got != "north:ann" {
		t.Errorf("beside the bearers of certificates, the first source gives the name %q", got)
	}
}
