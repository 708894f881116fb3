package listener

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/internal/revocation"
)

// revocations judge the certificates of clients by the lists in force: in each handshake, and again when the lists change.
type revocations struct {
	lists atomic.Pointer[revocation.Lists] // nil without tls.crlFile
	open  sync.Map                         // the [][]*x509.Certificate of each watchedSocket with a client certificate
}

// A watchedSocket tells when it is closed.
type watchedSocket interface {
	net.Conn
	afterClose(func())
}

// verify refuses a handshake, also a resumed one, if any chain of its certificate has a revoked certificate or cannot be judged. At an iot
// listener, which verifies no chain, it refuses only a revoked certificate of a configured authority.
func (r *revocations) verify(conn net.Conn, s tls.ConnectionState) error {
	if r.lists.Load() == nil || len(s.PeerCertificates) == 0 {
		return nil
	}
	chains := s.VerifiedChains
	if len(chains) == 0 {
		chains = [][]*x509.Certificate{s.PeerCertificates[:1]}
	}
	if socket, ok := conn.(watchedSocket); ok { // before the lists are read, so that no new list misses the connection
		r.open.Store(socket, chains)
		socket.afterClose(func() { r.open.Delete(socket) })
	}
	lists := r.lists.Load()
	for _, chain := range s.VerifiedChains {
		if err := lists.Undetermined(chain, time.Now()); err != nil {
			return err
		}
	}
	return revoked(lists, chains)
}

func revoked(lists *revocation.Lists, chains [][]*x509.Certificate) error {
	for _, chain := range chains {
		if err := lists.Revoked(chain); err != nil {
			return err
		}
	}
	return nil
}

// replace brings lists into force, and closes the connections whose certificates they revoke.
func (r *revocations) replace(lists *revocation.Lists, onClose func(peer net.Addr, cause error)) {
	r.lists.Store(lists)
	for key, chains := range r.open.Range {
		if err := revoked(lists, chains.([][]*x509.Certificate)); err != nil {
			socket := key.(watchedSocket)
			onClose(socket.RemoteAddr(), err)
			socket.Close() //nolint:errcheck // its front end notices the end
		}
	}
}

// A closeHook makes a socket a watchedSocket.
type closeHook struct {
	hook atomic.Pointer[func()] // &isClosed after runHook
}

var isClosed func()

// afterClose has a function called when the socket is closed, or now if it has been. A socket has one such function.
func (h *closeHook) afterClose(f func()) {
	if !h.hook.CompareAndSwap(nil, &f) {
		f()
	}
}

func (h *closeHook) runHook() {
	if f := h.hook.Swap(&isClosed); f != nil && f != &isClosed {
		(*f)()
	}
}
