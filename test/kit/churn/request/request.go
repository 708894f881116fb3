// Package request lets a test know which requests of its clients wait for an answer. It wraps clients whose calls have no deadline, or
// whose errors do not name the call. The soak test and the cluster test use it, and each decides how long a request may wait.
package request

import (
	"io"
	"net"
	"net/http"
)

// A Tracker records that a request begins, and returns the function that records its end: an answer, or an error. That function
// may be called more than once.
type Tracker func(name string) (done func())

// Transport returns a transport whose requests last until their response's body is closed.
func (t Tracker) Transport(next http.RoundTripper) http.RoundTripper { return transport{next, t} }

type transport struct {
	next  http.RoundTripper
	track Tracker
}

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	done := t.track(r.Method + " " + r.URL.RequestURI())
	response, err := t.next.RoundTrip(r)
	if err != nil {
		done()
		return nil, err
	}
	response.Body = body{response.Body, done}
	return response, nil
}

// CloseIdleConnections is called by http.Client.
func (t transport) CloseIdleConnections() { (&http.Client{Transport: t.next}).CloseIdleConnections() }

type body struct {
	io.ReadCloser
	done func()
}

func (b body) Close() error {
	defer b.done()
	return b.ReadCloser.Close()
}

// Socket returns a connection on which each read and each write is a request. It is for a client that reads only when it awaits an answer.
func (t Tracker) Socket(conn net.Conn, name string) net.Conn { return socket{conn, t, name} }

type socket struct {
	net.Conn
	track Tracker
	name  string
}

func (s socket) Read(p []byte) (int, error) {
	defer s.track(s.name)()
	return s.Conn.Read(p)
}

func (s socket) Write(p []byte) (int, error) {
	defer s.track(s.name)()
	return s.Conn.Write(p)
}
