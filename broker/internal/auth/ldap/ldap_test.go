package ldap

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	ber "github.com/go-asn1-ber/asn1-ber"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/internal/testkit/sockets"
)

// These tests have servers that misbehave. test/conformance/login has the tests with a real one.

// serve runs a server that answers each request by its message id, and returns its URL.
func serve(t *testing.T, answer func(id byte) []byte) string {
	l := sockets.Listen(t)
	var running sync.WaitGroup
	t.Cleanup(func() {
		l.Close() //nolint:errcheck // the test is over
		running.Wait()
	})
	running.Go(func() { // ends with the listener
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			running.Go(func() { // ends when the source closes the connection
				defer io.Closer(c).Close()
				for request, err := ber.ReadPacket(c); err == nil; request, err = ber.ReadPacket(c) {
					c.Write(answer(byte(request.Children[0].Value.(int64)))) //nolint:errcheck // the source may have given up
				}
			})
		}
	})
	return "ldap://" + l.Addr().String()
}

// result returns a response of some operation with a result code.
func result(id, operation, code byte) []byte {
	return []byte{0x30, 12, 0x02, 1, id, 0x60 | operation, 7, 0x0a, 1, code, 0x04, 0, 0x04, 0}
}

const bindResponse, searchDone = 1, 5

// afterBind accepts the first bind, and gives another answer to the search that follows.
func afterBind(answer []byte) func(byte) []byte {
	return func(id byte) []byte {
		if id == 1 {
			return result(id, bindResponse, 0)
		}
		return answer
	}
}

func logIn(t *testing.T, timeout time.Duration, c config.LDAPSource) error {
	c.UserDN = "uid=%u"
	s, err := New(config.LoginSource{LDAP: &c}, nil, &tls.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer io.Closer(s).Close()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	_, err = s.Authenticate(ctx, auth.Credentials{User: "ann", Password: "right"})
	return err
}

func TestNonsenseAdmitsNoUser(t *testing.T) {
	always := func(answer []byte) func(byte) []byte { return func(byte) []byte { return answer } }
	for what, answer := range map[string]func(byte) []byte{
		"silence":                   always(nil),
		"HTTP":                      always([]byte("HTTP/1.1 400 Bad Request\r\n\r\n")),
		"an empty message":          always([]byte{0x30, 0}),
		"a message with only an id": always([]byte{0x30, 3, 0x02, 1, 1}),
		"an empty result":           always([]byte{0x30, 5, 0x02, 1, 1, 0x61, 0}),
		"a code that is text":       always([]byte{0x30, 12, 0x02, 1, 1, 0x61, 7, 0x04, 1, '0', 0x04, 0, 0x04, 0}),
		"another id":                always(result(9, bindResponse, 0)),
		"busy":                      always(result(1, bindResponse, 51)),
		"a gigabyte":                always(append([]byte{0x30, 0x84, 0x40, 0, 0, 0, 0x04, 0x84, 0x3f, 0, 0, 0}, make([]byte, 2*maxResponseBytes)...)),
		"endless nesting":           always(bytes.Repeat([]byte{0x30, 0x80}, maxResponseBytes)),
		"an entry without a name":   afterBind([]byte{0x30, 5, 0x02, 1, 2, 0x64, 0}),
		"a search that fails":       afterBind(result(2, searchDone, 80)),
		"a search without an end":   afterBind(nil),
	} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			if err := logIn(t, 300*time.Millisecond, config.LDAPSource{Servers: []string{serve(t, answer)}}); isAnswer(err) {
				t.Errorf("the answer is %v", err)
			}
		})
	}
}

func TestNextServerIsAsked(t *testing.T) {
	hung, busy := serve(t, func(byte) []byte { return nil }), serve(t, func(id byte) []byte { return result(id, bindResponse, 51) })
	if err := logIn(t, 3*time.Second, config.LDAPSource{Servers: []string{hung, busy, serve(t, afterBind(result(2, searchDone, 0)))}}); err != nil {
		t.Error(err)
	}
	if err := logIn(t, 100*time.Millisecond, config.LDAPSource{Servers: []string{hung}, StartTLS: new(true)}); !errors.Is(err, auth.ErrNoAnswer) {
		t.Errorf("a server that is silent: %v", err)
	}
	if err := logIn(t, time.Minute, config.LDAPSource{Servers: []string{busy}}); isAnswer(err) || errors.Is(err, auth.ErrNoAnswer) {
		t.Errorf("an error of a server, which a client might cause, must not pause the source: %v", err)
	}
	if err := logIn(t, time.Minute, config.LDAPSource{Servers: []string{busy}, StartTLS: new(true)}); err == nil || !strings.Contains(err.Error(), "StartTLS") {
		t.Errorf("a server that refuses StartTLS: %v", err)
	}
}

func TestDNsAreNormalized(t *testing.T) {
	const dn = `CN=Ops\2C EU , OU=Groups`
	if normalize(dn) != `CN=Ops\, EU,OU=Groups` || firstValue(dn) != "Ops, EU" {
		t.Errorf("%q, with the name %q", normalize(dn), firstValue(dn))
	}
}

func TestPatternsAreNormalized(t *testing.T) {
	for pattern, want := range map[string]string{
		`CN=shop, OU=groups, DC=org`: `CN=shop,OU=groups,DC=org`,
		`cn = shop * , ou=groups`:    `cn=shop *,ou=groups`,
		`*, ou=groups, *`:            `*,ou=groups,*`,
		`cn=*ou=groups, dc=org`:      `cn=*ou=groups,dc=org`,
		`uid=%u + sn=*, dc=org`:      `uid=%u+sn=*,dc=org`,
		`cn=Ops\, EU, ou=*`:          `cn=Ops\, EU,ou=*`,
		`*\2C EU, ou=*`:              `*\, EU,ou=*`,
		`cn=a\\, ou=b\ , dc=c`:       `cn=a\\,ou=b\ ,dc=c`,
		`cn=\2a, ou=*`:               `cn=\2a,ou=*`,
		`CORP\ab*`:                   `CORP\ab*`,
	} {
		if got := normalizePattern("group", pattern); got != want || normalizePattern("dn", pattern) != want {
			t.Errorf("%s is %s; want %s", pattern, got, want)
		}
	}
	if got := normalizePattern("groupName", "a=b, c"); got != "a=b, c" {
		t.Errorf("a name is no DN: %s", got)
	}
}
