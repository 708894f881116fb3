package transport

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/transport/wire"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

func copyFiles(t *testing.T, from, to string, names ...string) {
	for _, name := range names {
		data, err := os.ReadFile(filepath.Join(from, name))
		must.Succeed(t, err)
		must.Succeed(t, os.WriteFile(filepath.Join(to, name), data, 0o600))
	}
}

// reissue returns a directory with a changed certificate of the same authority.
func reissue(t *testing.T, from string, change func(*x509.Certificate)) string {
	dir, c := t.TempDir(), nodeTemplate()
	copyFiles(t, from, dir, authorityFile)
	authority, err := loadAuthority(from)
	must.Succeed(t, err)
	change(c)
	must.Succeed(t, issue(c, authority, filepath.Join(dir, certificateFile), filepath.Join(dir, keyFile)))
	return dir
}

func expectLog(t *testing.T, n *testNode, text string) {
	t.Helper()
	patience.Until(t, "the log has "+text, func() bool { return n.log.count(text) > 0 })
}

func TestRejections(t *testing.T) {
	good, foreign := certificates(t), certificates(t)
	copyFiles(t, good, foreign, authorityFile)
	expired := reissue(t, good, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Hour) })
	misnamed := reissue(t, good, func(c *x509.Certificate) { c.DNSNames = []string{"other"} })
	const rejected = "the peer rejects this node"
	for name, c := range map[string]struct {
		odd             Options
		normalSees, its string
	}{
		"authority": {Options{Certificates: foreign}, "another authority", rejected},
		"expired":   {Options{Certificates: expired}, "certificate has expired or is not valid yet: renew", rejected},
		"name":      {Options{Certificates: misnamed}, "must be for the DNS name", rejected},
		"segments":  {Options{Certificates: good, SegmentBytes: 1}, "storage.segmentBytes is 1 on", "storage.segmentBytes is 0 on"},
	} {
		for _, oddDials := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				normal, odd := start(t, Options{Certificates: good}), start(t, c.odd)
				from, to := normal, odd
				if oddDials {
					from, to = odd, normal
				}
				from.open(to.address, nil)
				expectLog(t, normal, c.normalSees)
				expectLog(t, odd, c.its)
				if l := from.State(to.address); l.Connected || !isRejection(l.Err) || to.find(from.address) != nil {
					t.Errorf("link: %+v", l)
				}
			})
		}
	}
}

func TestOtherAddress(t *testing.T) {
	dir := certificates(t)
	a, b := start(t, Options{Certificates: dir}), start(t, Options{Certificates: dir, Address: "127.0.0.1:1"})
	actual := b.o.Listener.Addr().String()
	a.open(actual, nil)
	for _, n := range []*testNode{a, b} {
		expectLog(t, n, "use 127.0.0.1:1 as the member's address, or start it with --peer-address "+actual)
	}
	self := start(t, Options{Certificates: dir})
	self.open(self.address, nil)
	expectLog(t, self, "this node itself")
	twin := start(t, Options{Certificates: dir, Address: a.address})
	twin.open(a.address, nil)
	expectLog(t, twin, "two nodes advertise")
}

// converse sends bytes to a node, and waits until that closes the connection. Without a configuration it does not use TLS.
func converse(t *testing.T, n *testNode, config *tls.Config, data []byte) {
	c, err := net.Dial("tcp", n.address)
	must.Succeed(t, err)
	defer func(raw net.Conn) { must.Succeed(t, raw.Close()) }(c)
	must.Succeed(t, c.SetDeadline(time.Now().Add(testTimeout)))
	if config != nil {
		c = tls.Client(c, config)
	}
	if _, err = c.Write(data); err == nil {
		_, err = io.Copy(io.Discard, c)
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the connection stays open")
	}
}

func TestBadInput(t *testing.T) {
	dir := certificates(t)
	config, err := (&credentials{dir: dir}).load()
	must.Succeed(t, err)
	hello := func(version uint64) []byte {
		return wire.Hello{MinVersion: version, MaxVersion: version + 1, Address: "127.0.0.1:1", Program: "9.9"}.Append(nil)
	}
	for name, c := range map[string]struct {
		config *tls.Config
		data   []byte
		logged string
	}{
		"no TLS":       {nil, []byte("GET / HTTP/1.1\r\n\r\n"), "not a peer"},
		"no hello":     {config, []byte("GET / HTTP/1.1\r\n\r\n"), "not a peer"},
		"long hello":   {config, []byte("TURNPEER\xff\xff"), "not a peer"},
		"version":      {config, hello(wire.MaxVersion + 1), "(version 9.9) speaks versions 2 to 3"},
		"long frame":   {config, append(hello(wire.MaxVersion), bytes.Repeat([]byte{0xff}, 9)...), "a frame has 16777215 bytes"},
		"long message": {config, append(hello(wire.MaxVersion), 0, 0, 0, 1, 0, 0xff, 0xff, 0xff, 0xff), "a message has more than"},
	} {
		t.Run(name, func(t *testing.T) {
			n := startWith(t, Options{Listener: listen(t, "127.0.0.1:0"), Certificates: dir}, neverConnect)
			for range 3 {
				converse(t, n, c.config, c.data)
			}
			expectLog(t, n, c.logged)
			connect(t, start(t, Options{Certificates: dir}), n)
			if got := n.log.count(c.logged); got != 1 {
				t.Errorf("the warning was logged %d times", got)
			}
		})
	}
}

func neverConnect(ctx context.Context, _, _ string) (net.Conn, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestClientNeedsACertificate(t *testing.T) {
	n := start(t, Options{Certificates: certificates(t)})
	config, err := n.credentials.load()
	must.Succeed(t, err)
	converse(t, n, &tls.Config{RootCAs: config.RootCAs, ServerName: certificateName}, wire.Hello{MinVersion: 1, MaxVersion: 1, Address: "127.0.0.1:1"}.Append(nil))
	if n.find("127.0.0.1:1") != nil {
		t.Error("the client was accepted")
	}
}

func TestCertificatesAreReadAgain(t *testing.T) {
	good, changing := certificates(t), certificates(t)
	a, b := start(t, Options{Certificates: good}), start(t, Options{Certificates: changing})
	a.open(b.address, nil)
	expectLog(t, a, "another authority")
	copyFiles(t, good, changing, authorityFile, certificateFile, keyFile)
	connect(t, a, b)
	must.Succeed(t, os.Remove(filepath.Join(changing, keyFile)))
	connect(t, start(t, Options{Certificates: good}), b)
	expectLog(t, b, "the previous certificates for peers stay in use")
}

func TestCreateCertificates(t *testing.T) {
	first, second := filepath.Join(t.TempDir(), "new"), t.TempDir()
	must.Succeed(t, CreateCertificates(first))
	for _, name := range []string{authorityKeyFile, keyFile} {
		info, err := os.Stat(filepath.Join(first, name))
		if must.Succeed(t, err); info.Mode().Perm() != 0o600 && runtime.GOOS != "windows" {
			t.Errorf("%s has mode %v", name, info.Mode())
		}
	}
	if err := CreateCertificates(first); err == nil || !strings.Contains(err.Error(), "tls.crt exists") {
		t.Errorf("second time: %v", err)
	}
	copyFiles(t, first, second, authorityFile)
	if err := CreateCertificates(second); err == nil || !strings.Contains(err.Error(), "needs both") {
		t.Errorf("without the authority's key: %v", err)
	}
	if _, err := New(Options{Address: "127.0.0.1:1", Certificates: second}); err == nil || !strings.Contains(err.Error(), certificateFile) {
		t.Errorf("start without a certificate: %v", err)
	}
	testfile.Write(t, filepath.Join(second, authorityKeyFile), "\ufeff"+string(testfile.Read(t, filepath.Join(first, authorityKeyFile))))
	must.Succeed(t, CreateCertificates(second))
	connect(t, start(t, Options{Certificates: first}), start(t, Options{Certificates: second}))
}
