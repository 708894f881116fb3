// Package dial makes the connections of links: to each of an end's URLs in turn, over TCP, TLS and WebSocket, and only to the addresses
// that the configuration allows. The ends of links open no connection in another way, and use no proxy.
package dial

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/coder/websocket"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/roots"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/crash"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

const (
	// handshakeTimeout bounds the attempt at one URL, from the name's resolution to the end of the login.
	handshakeTimeout = 10 * time.Second
	// maxHeaderBytes bounds the header of an HTTP response.
	maxHeaderBytes = 64 << 10
)

// A Dialer connects to one end of a link. Its methods are safe for concurrent use.
type Dialer struct {
	// Logger learns when another URL takes over; it may be nil. It is set before the first Dial.
	Logger *slog.Logger

	guard *Guard
	urls  []*url.URL
	tls   *tls.Config
	next  atomic.Int32 // index of the URL that worked last
}

// AnyName is the server name that accepts every certificate of the authorities.
const AnyName = "*"

// verifyAuthority verifies the peer's chain without its name.
func (d *Dialer) verifyAuthority(state tls.ConnectionState) error {
	options := x509.VerifyOptions{Roots: d.tls.RootCAs, Intermediates: x509.NewCertPool()}
	for _, c := range state.PeerCertificates[1:] { // a client's handshake fails without a certificate
		options.Intermediates.AddCert(c)
	}
	_, err := state.PeerCertificates[0].Verify(options)
	return err
}

// New returns the dialer of an end that has URLs.
func New(e *object.LinkEnd, guard *Guard) (*Dialer, error) {
	d := &Dialer{guard: guard, tls: &tls.Config{MinVersion: tls.VersionTLS12, ServerName: e.TLS.ServerName, InsecureSkipVerify: e.TLS.Insecure}}
	for i, text := range e.URLs {
		u, err := url.Parse(text)
		if err != nil {
			return nil, fmt.Errorf("urls[%d] is not a URL", i)
		}
		if d.urls = append(d.urls, u); object.IsSecureLinkScheme(u.Scheme) && e.TLS.CA == "" && !e.TLS.Insecure {
			roots.AddFallback()
		}
	}
	if e.TLS.ServerName == AnyName {
		d.tls.ServerName, d.tls.InsecureSkipVerify = "", true
		if !e.TLS.Insecure {
			d.tls.VerifyConnection = d.verifyAuthority
		}
	}
	if e.TLS.CA != "" {
		d.tls.RootCAs = x509.NewCertPool()
		d.tls.RootCAs.AppendCertsFromPEM(textfile.PEM([]byte(e.TLS.CA))) // the catalogue has checked it
	}
	if e.TLS.Certificate != "" {
		certificate, err := tls.X509KeyPair(textfile.PEM([]byte(e.TLS.Certificate)), []byte(e.TLS.Key))
		if err != nil {
			return nil, fmt.Errorf("load the client certificate: %w", err)
		}
		d.tls.Certificates = []tls.Certificate{certificate}
	}
	return d, nil
}

// Dial tries the URLs in turn, from the one that worked last, until a handshake succeeds. Subprotocol is the WebSocket subprotocol. The
// handshake's context has a deadline, at which its connection is closed; so is the connection of a handshake that fails.
func (d *Dialer) Dial(ctx context.Context, subprotocol string, handshake func(context.Context, net.Conn, *url.URL) error) error {
	var failures []string
	var err error
	for i, first := 0, int(d.next.Load()); i < len(d.urls) && (i == 0 || ctx.Err() == nil); i++ {
		at := (first + i) % len(d.urls)
		if err != nil {
			failures = append(failures, err.Error()+"; ")
		}
		address := d.urls[at].Scheme + "://" + d.urls[at].Host
		if err = d.attempt(ctx, d.urls[at], subprotocol, handshake); err == nil {
			if d.next.Swap(int32(at)) != int32(at) && d.Logger != nil {
				d.Logger.Warn("link uses another of its URLs", "url", address, "error", strings.TrimSuffix(strings.Join(failures, ""), "; "))
			}
			return nil
		}
		err = fmt.Errorf("connect to %s: %w%s", address, err, advice(err))
	}
	return fmt.Errorf("%s%w", strings.Join(failures, ""), err)
}

// advice returns what to change after a failed attempt, as the end of an error's text; empty if that is not known.
func advice(err error) string {
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return "; give its authority as tls.ca"
	}
	if _, ok := errors.AsType[x509.HostnameError](err); ok {
		return "; use that name in the URL, or as tls.serverName"
	}
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		return "; the port may have no TLS"
	}
	switch {
	case strings.Contains(err.Error(), "tls: certificate required"): // the type of a received alert is not exported
		return "; set tls.certificate and tls.key"
	case errors.Is(err, syscall.ECONNRESET):
		return "; check whether the port needs TLS, and the virtual host"
	}
	return ""
}

func (d *Dialer) attempt(ctx context.Context, u *url.URL, subprotocol string, handshake func(context.Context, net.Conn, *url.URL) error) error {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	conn, err := d.open(ctx, u, subprotocol)
	if err != nil {
		return err
	}
	finished, aborted := make(chan struct{}), make(chan bool, 1)
	crash.Go(func() { // ends with the handshake or its context
		select {
		case <-finished:
			aborted <- false
		case <-ctx.Done():
			Abort(conn)
			aborted <- true
		}
	})
	err = handshake(ctx, conn, u)
	if close(finished); <-aborted {
		return fmt.Errorf("the peer has not completed the handshake: %w", context.Cause(ctx))
	}
	if err != nil {
		Abort(conn)
	}
	return err
}

func (d *Dialer) open(ctx context.Context, u *url.URL, subprotocol string) (net.Conn, error) {
	if u.Scheme == "ws" || u.Scheme == "wss" {
		return d.openWebSocket(ctx, u, subprotocol)
	}
	conn, err := d.guard.DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), object.LinkPort(u)))
	if err != nil || !object.IsSecureLinkScheme(u.Scheme) {
		return conn, err
	}
	config := d.tls.Clone()
	config.ServerName = cmp.Or(config.ServerName, u.Hostname())
	secure := tls.Client(conn, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		Abort(conn)
		return nil, err
	}
	return secure, nil
}

// A webSocket is a stream over the binary messages of a WebSocket.
type webSocket struct {
	net.Conn
	socket *websocket.Conn
}

// Close does not wait for the peer's close frame: the protocol inside has an end of its own.
func (w webSocket) Close() error { return w.socket.CloseNow() }

func (d *Dialer) openWebSocket(ctx context.Context, u *url.URL, subprotocol string) (net.Conn, error) {
	transport := d.Transport()
	defer transport.CloseIdleConnections()
	client := &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error {
		return errors.New("the server redirects the request: write the new URL") // the login must not go to another host
	}}
	socket, _, err := websocket.Dial(ctx, u.String(), &websocket.DialOptions{HTTPClient: client, Subprotocols: []string{subprotocol}}) //nolint:bodyclose // the library closes it
	if err != nil {
		return nil, WithoutURL(err)
	}
	return webSocket{websocket.NetConn(context.WithoutCancel(ctx), socket, websocket.MessageBinary), socket}, nil
}

// Transport returns a new transport with the end's TLS settings. The guard checks each of its connections, also after a redirect.
func (d *Dialer) Transport() *http.Transport {
	return &http.Transport{
		DialContext: d.guard.DialContext, TLSClientConfig: d.tls.Clone(), TLSHandshakeTimeout: handshakeTimeout,
		MaxResponseHeaderBytes: maxHeaderBytes, IdleConnTimeout: time.Minute, DisableCompression: true,
	}
}

// WithoutURL returns the cause of an HTTP client's error, whose own text repeats the URL with any token in it.
func WithoutURL(err error) error {
	if withURL, ok := errors.AsType[*url.Error](err); ok {
		return withURL.Err
	}
	return err
}

// Abort closes a connection of Dial at once. The Close of TLS would first write an alert, and wait for a peer that does not read.
func Abort(conn net.Conn) {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	conn.Close() //nolint:errcheck // nothing is left to do with it
}
