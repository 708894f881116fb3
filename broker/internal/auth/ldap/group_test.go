package ldap

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
)

// found returns the responses to a search that finds an entry with one value of an attribute.
func found(id byte, attribute, value string) []byte {
	element := func(tag byte, parts ...[]byte) []byte {
		content := slices.Concat(parts...)
		return append([]byte{tag, byte(len(content))}, content...)
	}
	text := func(s string) []byte { return element(0x04, []byte(s)) }
	entry := element(0x64, text("uid=ann"), element(0x30, element(0x30, text(attribute), element(0x31, text(value)))))
	return append(element(0x30, []byte{0x02, 1, id}, entry), result(id, searchDone, 0)...)
}

func TestUserHasAllGroupsOrIsRefused(t *testing.T) {
	first := found(2, "memberOf;range=0-0", "cn=a")
	for what, c := range map[string]struct {
		userDN   string
		searches [][]byte
		want     string
	}{
		"two ranges":              {"uid=%u", [][]byte{first, found(3, "memberOf;range=1-*", "cn=b")}, "[a b]"},
		"a range that is missing": {"uid=%u", [][]byte{first, result(3, searchDone, 0)}, "no more than 1"},
		"the same range again":    {"uid=%u", [][]byte{first, found(3, "memberOf;range=0-0", "cn=a")}, "no more than 1"},
		"a range that fails":      {"uid=%u", [][]byte{first, result(3, searchDone, 3)}, "Time Limit"},
		"a hidden entry":          {"uid=%u", [][]byte{result(2, searchDone, 32)}, "cannot be read"},
		"a name that is no DN":    {"%u@corp.example", nil, "is no DN"},
	} {
		answers := append([][]byte{nil, result(1, bindResponse, 0)}, c.searches...)
		directory := &config.LDAPSource{UserDN: c.userDN, Servers: []string{serve(t, func(id byte) []byte { return answers[id] })}}
		s, err := New(config.LoginSource{LDAP: directory, Require: config.Match{"groupName": "*"}}, nil, &tls.Config{})
		if err != nil {
			t.Fatal(err)
		}
		defer io.Closer(s).Close()
		claims, err := s.Authenticate(t.Context(), auth.Credentials{User: "ann", Password: "right"})
		var got string
		if err == nil {
			got = fmt.Sprint(claims.Attribute("groupName"))
		} else {
			got = auth.Reason(err)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", what, got, c.want)
		}
	}
}

func TestOnlyDNsAreEscaped(t *testing.T) {
	for pattern, want := range map[string]string{"%u": `CORP\ann`, "uid=%u": `uid=CORP\\ann`} {
		directory := &config.LDAPSource{UserDN: pattern, Servers: []string{serve(t, afterBind(result(2, searchDone, 0)))}}
		s, err := New(config.LoginSource{LDAP: directory}, nil, &tls.Config{})
		if err != nil {
			t.Fatal(err)
		}
		defer io.Closer(s).Close()
		claims, err := s.Authenticate(t.Context(), auth.Credentials{User: `CORP\ann`, Password: "right"})
		if err != nil || claims.Attribute("dn")[0] != want {
			t.Errorf("%s does not bind as %s: %v", pattern, want, err)
		}
	}
}

func TestPasswordsLeaveTheMachineEncrypted(t *testing.T) {
	for host, want := range map[string]bool{"ldap.example.org": true, "192.0.2.7:389": true, "localhost": false, "[::1]:389": false} {
		server := &url.URL{Scheme: "ldap", Host: host}
		if new(config.LDAPSource).StartsTLS(server) != want || (&config.LDAPSource{StartTLS: new(!want)}).StartsTLS(server) == want {
			t.Errorf("%s: StartTLS is not %v by default, or ignores its setting", host, want)
		}
	}
}
