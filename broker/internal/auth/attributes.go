package auth

import (
	"crypto/x509"
	"fmt"
	"strings"
	"unique"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// Attributes are those of a client's certificate that roles can name, in the order of object.CertificateAttributes. One that the
// certificate does not have is empty.
type Attributes struct{ values unique.Handle[[7]string] } // interned: they stay comparable, and small without a certificate

func (a Attributes) at(i int) string {
	if a == (Attributes{}) {
		return ""
	}
	return a.values.Value()[i]
}

// attributesOf reads a certificate; nil is none.
func attributesOf(c *x509.Certificate) (a Attributes) {
	if c == nil {
		return a
	}
	uri := ""
	if len(c.URIs) > 0 {
		uri = c.URIs[0].String()
	}
	values := map[string]string{
		object.AttributeCommonName:         c.Subject.CommonName,
		object.AttributeOrganization:       first(c.Subject.Organization),
		object.AttributeOrganizationalUnit: first(c.Subject.OrganizationalUnit),
		object.AttributeSerialNumber:       fmt.Sprintf("%x", c.SerialNumber),
		object.AttributeDNSName:            first(c.DNSNames),
		object.AttributeEmail:              first(c.EmailAddresses),
		object.AttributeURI:                uri,
	}
	var ordered [7]string
	for i, name := range object.CertificateAttributes {
		ordered[i] = values[name]
	}
	return Attributes{unique.Make(ordered)}
}

func first(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return names[0]
}

// replacements returns placeholders and their values, for strings.NewReplacer.
func (a Attributes) replacements() (out []string) {
	for i, name := range object.CertificateAttributes {
		out = append(out, object.CertificatePlaceholder(name), a.at(i))
	}
	return out
}

// lacks reports whether a text names an attribute that is not there.
func (a Attributes) lacks(text string) bool {
	for i, name := range object.CertificateAttributes {
		if a.at(i) == "" && strings.Contains(text, object.CertificatePlaceholder(name)) {
			return true
		}
	}
	return false
}
