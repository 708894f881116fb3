package fleet

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"time"
)

// revokeCertificates revokes certificates that are in use, and tries those that any client has revoked, possibly through another node.
func (w *worker) revokeCertificates() error {
	return w.loop(400*time.Millisecond, w.revoke, func() error {
		if all := latest(w.ledger, &w.ledger.revoked); len(all) > 0 {
			return w.ledger.tryRevoked(w.broker, pick(w, all[len(all)-1], pick(w, all...)))
		}
		return nil
	})
}

// revoke registers a certificate, connects with it, and revokes it.
func (w *worker) revoke() error {
	l := w.ledger
	w.certificates++
	certificate := l.issuer.Issue(fmt.Sprint(w.Name, "-", w.certificates))
	if err := w.api.AddCertificate(w.ctx, certificate, policy); err != nil {
		return err
	}
	c, err := Connect(w.broker, certificate, l.newClientID(), Clean)
	if refusalOf(err).Status == http.StatusForbidden {
		l.fault("certificate %s is refused after its registration: %v", idOf(certificate), err)
	}
	if err != nil {
		return err
	}
	defer c.Close()
	if err := w.api.Do(w.ctx, Call{Service: Control, Method: http.MethodPut, Target: "/certificates/" + idOf(certificate) + "?newStatus=REVOKED"}, nil); err != nil {
		return err
	}
	l.mu.Lock()
	l.revoked = append(l.revoked, certificate)
	l.counts["revocations"]++
	l.mu.Unlock()
	if err := l.tryRevoked(w.broker, certificate); err != nil {
		return err
	}
	w.awaitEnd(c, certificate)
	return nil
}

// awaitEnd waits until the broker ends the connection of a revoked certificate.
func (w *worker) awaitEnd(c *Conn, certificate tls.Certificate) {
	for deadline := time.Now().Add(patience); w.pause(200 * time.Millisecond); {
		if c.ping() != nil {
			w.ledger.count("ended connections")
			return
		}
		if time.Now().After(deadline) && w.ledger.calm() {
			w.ledger.fault("a connection is served %v after the revocation of its certificate %s", patience, idOf(certificate))
			return
		}
	}
}

// tryRevoked connects with a certificate whose revocation is confirmed.
func (l *Ledger) tryRevoked(b Broker, certificate tls.Certificate) error {
	c, err := Connect(b, certificate, l.newClientID(), Clean)
	switch {
	case err == nil:
		c.Close()
		l.fault("certificate %s is admitted after its revocation", idOf(certificate))
	case refusalOf(err).Status != http.StatusForbidden:
		return err
	default:
		l.count(refused)
	}
	return nil
}
