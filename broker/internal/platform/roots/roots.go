// Package roots has the public certificate authorities, for a system without any, such as the broker's container image. The broker's
// clients of object stores and of login sources call it.
package roots

import (
	"crypto/x509"
	"sync"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// AddFallback has the whole process trust the public authorities if the system has none. That costs memory, so only a client that needs
// them calls it.
var AddFallback = sync.OnceFunc(func() {
	pool := x509.NewCertPool()
	for root := range bundle.Roots() {
		c, err := x509.ParseCertificate(root.Certificate)
		if err != nil {
			continue // others remain
		}
		if root.Constraint == nil {
			pool.AddCert(c)
		} else {
			pool.AddCertWithConstraint(c, root.Constraint)
		}
	}
	x509.SetFallbackRoots(pool)
})
