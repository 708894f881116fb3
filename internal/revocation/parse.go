package revocation

import (
	"bytes"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// A list is a revocation list with the times of its revocations, by serial number.
type list struct {
	*x509.RevocationList
	revoked map[string]time.Time
}

func parseLists(file []byte) (all []*list, err error) {
	encoded, err := decodePEM(file)
	if err != nil {
		return nil, err
	}
	for len(encoded) > 0 {
		var one *list
		if one, encoded, err = parseList(encoded); err != nil {
			return nil, fmt.Errorf("revocation list %d cannot be read in PEM or DER form: %w", len(all)+1, err)
		}
		all = append(all, one)
	}
	if len(all) == 0 {
		return nil, errors.New("it holds no revocation list")
	}
	return all, nil
}

// decodePEM returns the lists of a file in DER form, one after the other.
func decodePEM(file []byte) (encoded []byte, _ error) {
	if file = textfile.PEM(file); !bytes.Contains(file, []byte("-----BEGIN")) {
		return file, nil
	}
	const blockType = "X509 CRL"
	unread := max(bytes.Count(file, []byte("BEGIN "+blockType)), bytes.Count(file, []byte("END "+blockType)))
	for block, rest := pem.Decode(file); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == blockType && len(block.Bytes) > 0 {
			encoded = append(encoded, block.Bytes...)
			unread--
		}
	}
	if unread > 0 { // the library skips a damaged block
		return nil, errors.New("a revocation list in PEM form is damaged or incomplete: write the file again")
	}
	return encoded, nil
}

// certificateIssuer marks the entries of an indirect list. RFC 5280 §5.3.3
var certificateIssuer = asn1.ObjectIdentifier{2, 5, 29, 29}

// parseList reads the first list in DER form. Package x509 reads only version 2, so a list of version 1 gets that number for it.
func parseList(encoded []byte) (_ *list, rest []byte, err error) {
	var signed struct{ Content, Algorithm, Signature asn1.RawValue }
	if rest, err = asn1.Unmarshal(encoded, &signed); err != nil {
		return nil, nil, errors.New("it is damaged, or no list")
	}
	content := signed.Content
	if !bytes.HasPrefix(content.Bytes, []byte{asn1.TagInteger}) {
		version2 := []byte{asn1.TagInteger, 1, 1}
		signed.Content = asn1.RawValue{Tag: asn1.TagSequence, IsCompound: true, Bytes: slices.Concat(version2, content.Bytes)}
	}
	if encoded, err = asn1.Marshal(signed); err != nil {
		return nil, nil, err
	}
	parsed, err := x509.ParseRevocationList(encoded)
	if err != nil {
		return nil, nil, err
	}
	if err := checkComplete(parsed.Extensions); err != nil {
		return nil, nil, err
	}
	parsed.RawTBSRevocationList = content.FullBytes // as it was signed
	l := &list{parsed, make(map[string]time.Time, len(parsed.RevokedCertificateEntries))}
	for _, entry := range parsed.RevokedCertificateEntries {
		if slices.ContainsFunc(entry.Extensions, func(e pkix.Extension) bool { return e.Id.Equal(certificateIssuer) }) {
			return nil, nil, errors.New("it revokes certificates of other authorities: let each authority sign its own list")
		}
		l.revoked[entry.SerialNumber.String()] = entry.RevocationTime
	}
	parsed.RevokedCertificateEntries, parsed.RevokedCertificates = nil, nil //nolint:staticcheck // the parser fills both
	return l, rest, nil
}

// The extensions by which a list says that it lacks some of its issuer's revocations. RFC 5280 §5.2.4, §5.2.5
var (
	deltaIndicator    = asn1.ObjectIdentifier{2, 5, 29, 27}
	distributionPoint = asn1.ObjectIdentifier{2, 5, 29, 28}
)

// checkComplete returns an error if a list with some extensions may lack a client's certificate that its issuer has revoked.
func checkComplete(extensions []pkix.Extension) error {
	const onlyAuthorities, onlySomeReasons, onlyAttributes = 2, 3, 5 // tags of IssuingDistributionPoint
	for _, e := range extensions {
		if e.Id.Equal(deltaIndicator) {
			return errors.New("it is a delta list: use the authority's complete list")
		}
		if !e.Id.Equal(distributionPoint) {
			continue
		}
		var fields []asn1.RawValue
		_, err := asn1.Unmarshal(e.Value, &fields)
		narrows := func(f asn1.RawValue) bool {
			return f.Tag == onlyAuthorities || f.Tag == onlySomeReasons || f.Tag == onlyAttributes
		}
		if err != nil || slices.ContainsFunc(fields, narrows) {
			return errors.New("it covers only some certificates or reasons: use the authority's complete list")
		}
	}
	return nil
}

// parseAuthorities returns the certificates that x509.CertPool.AppendCertsFromPEM takes.
func parseAuthorities(text []byte) (all []*x509.Certificate) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil && block.Type == "CERTIFICATE" {
			all = append(all, c)
		}
	}
	return all
}
