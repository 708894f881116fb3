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
	var values [7]string
	for i, name := range object.CertificateAttributes {
		values[i] = attributeOf(c, name)
	}
	return Attributes{unique.Make(values)}
}

// attributeOf returns one of object.CertificateAttributes; empty if the certificate lacks it, and for any other name.
func attributeOf(c *x509.Certificate, name string) string {
	switch name {
	case object.AttributeCommonName:
		return c.Subject.CommonName
	case object.AttributeOrganization:
		return first(c.Subject.Organization)
	case object.AttributeOrganizationalUnit:
		return first(c.Subject.OrganizationalUnit)
	case object.AttributeSerialNumber:
		return fmt.Sprintf("%x", c.SerialNumber)
	case object.AttributeDNSName:
		return first(c.DNSNames)
	case object.AttributeEmail:
		return first(c.EmailAddresses)
	case object.AttributeURI:
		if len(c.URIs) > 0 {
			return c.URIs[0].String()
		}
	}
	return ""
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
