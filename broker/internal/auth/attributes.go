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
type Attributes struct {
	values unique.Handle[attributeValues]
} // interned: they stay comparable, and small without a certificate

type attributeValues = [7]string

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
	var values [7]string
	for i, name := range object.CertificateAttributes {
		values[i] = attributeOf(c, name)
	}
	return Attributes{unique.Make(values)}
}

// attributeOf returns the first of valuesOf; empty if there is none.
func attributeOf(c *x509.Certificate, name string) string { return first(valuesOf(c, name)) }

// valuesOf returns all values of one of object.CertificateAttributes, or the subject or the issuer in the form of RFC 2253.
func valuesOf(c *x509.Certificate, name string) (values []string) {
	switch name {
	case object.AttributeCommonName:
		if c.Subject.CommonName != "" {
			return []string{c.Subject.CommonName}
		}
	case object.AttributeOrganization:
		return c.Subject.Organization
	case object.AttributeOrganizationalUnit:
		return c.Subject.OrganizationalUnit
	case object.AttributeSerialNumber:
		return []string{fmt.Sprintf("%x", c.SerialNumber)}
	case object.AttributeDNSName:
		return c.DNSNames
	case object.AttributeEmail:
		return c.EmailAddresses
	case object.AttributeURI:
		for _, u := range c.URIs {
			values = append(values, u.String())
		}
	case "subject":
		return []string{c.Subject.String()}
	case "issuer":
		return []string{c.Issuer.String()}
	}
	return values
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
