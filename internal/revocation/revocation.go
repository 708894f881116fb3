// Package revocation reads certificate revocation lists (RFC 5280 §5), and judges certificates by them. The broker's listeners call it
// for each handshake, and the operator before it gives the lists to a broker.
package revocation

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// Lists are the revocation lists of one file, with the configured authorities. They are safe for concurrent use.
type Lists struct {
	all         []*list
	authorities []*x509.Certificate
	// stray is a list whose issuer is no configured authority; nil for none. It is either that issuer's, if clients send the issuer as an
	// intermediate authority, or in the file by mistake.
	stray *list
	// verdicts has a *verdict for each authority of a verified chain, by its Raw: the signature of a long list is expensive.
	verdicts sync.Map
}

// A verdict has the lists that an authority has signed, or why the lists with its name cannot be used.
type verdict struct {
	lists []*list
	err   error
}

// Read returns the lists in a file, in PEM or DER form. The authorities are in PEM form. It is an error if an authority with the name of a
// list's issuer is configured, and none verifies the list.
func Read(file, authorities []byte) (*Lists, error) {
	all, err := parseLists(file)
	if err != nil {
		return nil, err
	}
	l := &Lists{all: all, authorities: parseAuthorities(authorities)}
	for _, one := range all {
		var refusal error
		isVerified := slices.ContainsFunc(l.authorities, func(authority *x509.Certificate) bool {
			if !one.names(authority) {
				return false
			}
			refusal = one.verify(authority)
			return refusal == nil
		})
		switch {
		case refusal != nil:
			return nil, refusal
		case !isVerified:
			l.stray = one
		}
	}
	return l, nil
}

func (l *list) names(authority *x509.Certificate) bool {
	return strings.EqualFold(l.Issuer.String(), authority.Subject.String())
}

func (l *list) verify(authority *x509.Certificate) error {
	switch err := l.CheckSignatureFrom(authority); {
	case errors.As(err, new(x509.ConstraintViolationError)):
		return fmt.Errorf("the authority %q may not sign revocation lists: issue its certificate again with the key usage cRLSign", l.Issuer)
	case err != nil:
		return fmt.Errorf("the authority %q does not verify its revocation list: sign the list with that authority's key: %w", l.Issuer, err)
	}
	return nil
}

func (l *Lists) verdictOf(authority *x509.Certificate) *verdict {
	if known, ok := l.verdicts.Load(string(authority.Raw)); ok {
		return known.(*verdict)
	}
	v := new(verdict)
	for _, one := range l.all {
		if !one.names(authority) {
			continue
		}
		err := one.verify(authority)
		if err == nil {
			v.lists = append(v.lists, one)
		} else if !slices.ContainsFunc(l.authorities, one.names) { // otherwise it belongs to a configured authority of the same name
			v.err = err
		}
	}
	l.verdicts.Store(string(authority.Raw), v)
	return v
}

// completed returns a chain with the configured authorities above its end: an intermediate authority can be configured, and revoked.
func (l *Lists) completed(chain []*x509.Certificate) []*x509.Certificate {
	for {
		last := chain[len(chain)-1]
		i := slices.IndexFunc(l.authorities, func(authority *x509.Certificate) bool {
			return bytes.Equal(authority.RawSubject, last.RawIssuer) && !slices.ContainsFunc(chain, authority.Equal) && last.CheckSignatureFrom(authority) == nil
		})
		if i < 0 {
			return chain
		}
		chain = append(slices.Clip(chain), l.authorities[i])
	}
}

// Revoked returns an error if a certificate of a chain is on its issuer's list. The chain begins with the peer's certificate. It has been
// verified, or has only that certificate.
func (l *Lists) Revoked(chain []*x509.Certificate) error {
	chain = l.completed(chain)
	for i, issuer := range chain[1:] {
		for _, one := range l.verdictOf(issuer).lists {
			if at, ok := one.revoked[chain[i].SerialNumber.String()]; ok {
				return fmt.Errorf("certificate %s was revoked at %s", chain[i].Subject, at.Format(time.RFC3339))
			}
		}
	}
	return nil
}

// Undetermined returns an error if the lists cannot tell whether a verified chain is revoked. RFC 5280 §6.3.3
func (l *Lists) Undetermined(chain []*x509.Certificate, now time.Time) error {
	for i, issuer := range l.completed(chain)[1:] {
		switch v := l.verdictOf(issuer); {
		case len(v.lists) > 0:
			if err := expiry(v.lists, now); err != nil {
				return err
			}
		case v.err != nil:
			return v.err
		case i == 0 && l.stray != nil:
			return fmt.Errorf("the authority %q has no revocation list, while the list of %q belongs to no configured authority: "+
				"add the missing list, or that authority", issuer.Subject, l.stray.Issuer)
		}
	}
	return nil
}

// Expired returns an error if all lists of some issuer have expired.
func (l *Lists) Expired(now time.Time) error {
	byIssuer := make(map[string][]*list)
	for _, one := range l.all {
		byIssuer[string(one.RawIssuer)] = append(byIssuer[string(one.RawIssuer)], one)
	}
	for _, one := range l.all {
		if err := expiry(byIssuer[string(one.RawIssuer)], now); err != nil {
			return err
		}
	}
	return nil
}

// expiry returns an error unless one of an issuer's lists is current.
func expiry(lists []*list, now time.Time) error {
	if slices.ContainsFunc(lists, func(l *list) bool { return l.NextUpdate.IsZero() || !now.After(l.NextUpdate) }) {
		return nil
	}
	last := slices.MaxFunc(lists, func(a, b *list) int { return a.NextUpdate.Compare(b.NextUpdate) })
	return fmt.Errorf("the revocation list of %q has expired at %s: publish a new list", last.Issuer, last.NextUpdate.Format(time.RFC3339))
}
