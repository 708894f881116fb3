package devicepolicy

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// A Login has the values of variables.
type Login struct {
	ClientID    string // empty over HTTP
	Peer        netip.Addr
	HostName    string // that the peer has asked for
	Credential  string // its ID
	Certificate *x509.Certificate
	// The device that the credential is attached to and the client id names. Device is empty if there is none.
	Device, DeviceType string
	Attributes         map[string]string
}

// The variables. A certificate's are CertificatePrefix, "subject." or "issuer.", and a key of nameParts; or certificate.serialNumber.
const (
	VariableClient     = "client"
	VariableAddress    = "address"
	VariableHostName   = "hostName"
	VariableCredential = "credential"
	VariableDevice     = "device"
	VariableDeviceType = "device.type"
	VariableAttached   = "device.attached" // "true" or "false"
	AttributePrefix    = "device.attributes."
	CertificatePrefix  = "certificate."
)

// nameParts has the last arcs of the identifiers below 2.5.4.
var nameParts = map[string]int{
	"commonName": 3, "surname": 4, "serialNumber": 5, "country": 6, "locality": 7, "state": 8, "organization": 10, "organizationalUnit": 11,
	"title": 12, "givenName": 42, "initials": 43, "generationQualifier": 44, "distinguishedNameQualifier": 46, "pseudonym": 65,
}

// value returns the value of a variable, which is empty if it has none.
func (l *Login) value(name string) (value string, isKnown bool) {
	switch name {
	case VariableClient:
		return l.ClientID, true
	case VariableAddress:
		if l.Peer.IsValid() {
			value = l.Peer.WithZone("").String()
		}
		return value, true
	case VariableHostName:
		return l.HostName, true
	case VariableCredential:
		return l.Credential, true
	case VariableDevice:
		return l.Device, true
	case VariableDeviceType:
		return l.DeviceType, true
	case VariableAttached:
		return strconv.FormatBool(l.Device != ""), true
	}
	if key, ok := strings.CutPrefix(name, AttributePrefix); ok {
		return l.Attributes[key], key != ""
	}
	if field, ok := strings.CutPrefix(name, CertificatePrefix); ok {
		return l.certificateValue(field)
	}
	return "", false
}

func (l *Login) certificateValue(field string) (value string, isKnown bool) {
	of, part, _ := strings.Cut(field, ".")
	arc, isPart := nameParts[part]
	switch c := l.Certificate; {
	case field != "serialNumber" && (!isPart || of != "subject" && of != "issuer"):
		return "", false
	case c == nil:
		return "", true
	case of == "subject":
		return partOf(c.Subject, arc), true
	case of == "issuer":
		return partOf(c.Issuer, arc), true
	}
	return l.Certificate.SerialNumber.String(), true
}

func partOf(n pkix.Name, arc int) string {
	for _, attribute := range n.Names {
		if value, isText := attribute.Value.(string); isText && slices.Equal(attribute.Type, []int{2, 5, 4, arc}) {
			return value
		}
	}
	return ""
}

// Expand returns a text with its variables replaced, and the parts between them converted. A ${ without its end is text.
func Expand(source string, plain, variable func(string) string) string {
	var b strings.Builder
	for {
		before, rest, _ := strings.Cut(source, "${")
		name, after, found := strings.Cut(rest, "}")
		if !found {
			return b.String() + plain(source)
		}
		b.WriteString(plain(before) + variable(name))
		source = after
	}
}

// IsEscape reports whether the name of a variable is a character that stands for itself.
func IsEscape(name string) bool { return name == "*" || name == "?" || name == "$" }

// CheckVariable returns an error if there is no variable of a name.
func CheckVariable(name string) error {
	if _, isKnown := new(Login).value(name); !isKnown {
		return fmt.Errorf("there is no variable %q", name)
	}
	return nil
}

func checkVariables(source string) (err error) {
	Expand(source, strings.Clone, func(name string) string {
		if err == nil && !IsEscape(name) {
			err = CheckVariable(name)
		}
		return ""
	})
	return err
}

// bind returns the pattern of a Grant for a resource; false if a variable has no value. In a resource that is allowed, a value must not
// reach beyond its place.
func (l *Login) bind(resource string, allows bool) (_ string, ok bool) {
	ok = true
	plain := func(text string) string { return strings.ReplaceAll(text, `\`, `\\`) }
	pattern := Expand(resource, plain, func(name string) string {
		if IsEscape(name) {
			return literal(name)
		}
		value, _ := l.value(name)
		if ok = ok && value != "" && !(allows && widens(name, value)); value == l.ClientID {
			return clientEscape
		}
		return literal(value)
	})
	return pattern, ok
}

// widens reports whether a value would be a wildcard in a filter or begin a reserved topic, or has several levels although the device may
// have chosen it.
func widens(variable, value string) bool {
	return strings.ContainsAny(value, "+#") || strings.HasPrefix(value, "$") || strings.Contains(value, "/") && !strings.HasPrefix(variable, AttributePrefix)
}
