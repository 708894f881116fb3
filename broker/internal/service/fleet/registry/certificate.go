package registry

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// The registry admits a certificate by its fingerprint, so nothing depends on who has signed it. Each certificate that the broker issues
// is signed by a key that is made for it and then forgotten. There is no authority whose key the nodes would have to share and protect.

// maxCertificateBytes bounds a certificate or a request in PEM form.
const maxCertificateBytes = 16 << 10

// The sizes of keys for RSA in requests. Verifying a signature of a larger one would take too long.
const (
	minRSABits = 2048
	maxRSABits = 8192
)

// issuedUntil is when issued certificates expire: the last time that X.509 can write in its short form, which small devices expect.
var issuedUntil = time.Date(2049, time.December, 31, 23, 59, 59, 0, time.UTC)

// FromCertificate returns the credential for the first certificate in a text in PEM form.
func FromCertificate(text string, s Status) (Credential, error) {
	der, err := decodePEM(text, "CERTIFICATE")
	if err != nil {
		return Credential{}, err
	}
	if _, err := x509.ParseCertificate(der); err != nil {
		return Credential{}, Invalid("the certificate cannot be read: %v", err)
	}
	return Credential{ID: Fingerprint(der), Certificate: der, Status: s}, nil
}

func decodePEM(text string, kinds ...string) ([]byte, error) {
	if len(text) > maxCertificateBytes {
		return nil, Invalid("the text in PEM form has %d bytes, and the limit is %d", len(text), maxCertificateBytes)
	}
	for block, rest := pem.Decode(textfile.PEM([]byte(text))); block != nil; block, rest = pem.Decode(rest) {
		if slices.Contains(kinds, block.Type) {
			return block.Bytes, nil
		}
	}
	if strings.Contains(text, "-----BEGIN "+kinds[0]+"-----") {
		return nil, Invalid("the text in PEM form is damaged: it needs its end, real line breaks, and no indentation")
	}
	return nil, Invalid("the text has no block that begins with -----BEGIN %s-----", kinds[0])
}

// FromRequest returns the credential with a new certificate for a signing request in PEM form.
func FromRequest(text string, s Status) (Credential, error) {
	der, err := decodePEM(text, "CERTIFICATE REQUEST", "NEW CERTIFICATE REQUEST")
	if err != nil {
		return Credential{}, err
	}
	request, err := x509.ParseCertificateRequest(der)
	if err != nil {
		return Credential{}, Invalid("the signing request cannot be read: %v", err)
	}
	if key, ok := request.PublicKey.(*rsa.PublicKey); ok && (key.N.BitLen() < minRSABits || key.N.BitLen() > maxRSABits) {
		return Credential{}, Invalid("a key for RSA must have %d to %d bits", minRSABits, maxRSABits)
	}
	if err := request.CheckSignature(); err != nil {
		return Credential{}, Invalid("the signature of the signing request is wrong: %v", err)
	}
	return issue(&x509.Certificate{RawSubject: request.RawSubject}, request.PublicKey, s)
}

// Keys are a pair of keys in PEM form. The broker does not keep them.
type Keys struct{ Public, Private string }

// WithNewKeys returns the credential with a new certificate for new keys on the curve P-256.
func WithNewKeys(commonName string, s Status) (c Credential, k Keys, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return c, k, fmt.Errorf("generate a key: %w", err)
	}
	private, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		return c, k, fmt.Errorf("encode a key: %w", err)
	}
	return withKeys(commonName, s, key.Public(), encodePEM("EC PRIVATE KEY", private))
}

// WithNewRSAKeys is WithNewKeys for RSA. It takes about a tenth of a second, so it is not for devices to call.
func WithNewRSAKeys(commonName string, s Status) (Credential, Keys, error) {
	key, err := rsa.GenerateKey(rand.Reader, minRSABits)
	if err != nil {
		return Credential{}, Keys{}, fmt.Errorf("generate a key: %w", err)
	}
	return withKeys(commonName, s, key.Public(), encodePEM("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(key)))
}

func withKeys(commonName string, s Status, key crypto.PublicKey, private string) (Credential, Keys, error) {
	public, err := x509.MarshalPKIXPublicKey(key)
	if err != nil {
		return Credential{}, Keys{}, fmt.Errorf("encode a key: %w", err)
	}
	c, err := issue(&x509.Certificate{Subject: pkix.Name{CommonName: commonName}}, key, s)
	return c, Keys{Public: encodePEM("PUBLIC KEY", public), Private: private}, err
}

func issue(template *x509.Certificate, key crypto.PublicKey, s Status) (Credential, error) {
	signer, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Credential{}, fmt.Errorf("generate a key: %w", err)
	}
	template.NotBefore, template.NotAfter = time.Now().Add(-time.Hour), issuedUntil
	template.KeyUsage, template.ExtKeyUsage, template.BasicConstraintsValid = x509.KeyUsageDigitalSignature, []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}, true
	issuer := &x509.Certificate{Subject: pkix.Name{CommonName: "Turnstone device registry"}}
	der, err := x509.CreateCertificate(rand.Reader, template, issuer, key, signer)
	if err == nil {
		_, err = x509.ParseCertificate(der) // the subject of a request may be one that no certificate can have
	}
	if err != nil {
		return Credential{}, Invalid("cannot issue a certificate: %v", err)
	}
	return Credential{ID: Fingerprint(der), Certificate: der, Status: s}, nil
}

// PEM returns the certificate in PEM form; empty for a token.
func (c *Credential) PEM() string {
	if c.Certificate == nil {
		return ""
	}
	return encodePEM("CERTIFICATE", c.Certificate)
}

func encodePEM(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}
