package sas

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
)

// A shared access signature has four fields, in any order and each escaped as in the query of a URL:
//
//	SharedAccessSignature sr=RESOURCE&sig=MAC&se=EXPIRY&skn=KEYNAME
//
// MAC is the base64 of HMAC-SHA256 over RESOURCE as it was sent, a line feed and EXPIRY, which is in seconds since 1970.

const scheme = "SharedAccessSignature"

const (
	maxSignatureBytes = 8 << 10
	maxPathBytes      = 1024
	maxSegments       = 64           // of a path; each may cost a lookup
	maxExpiry         = 253402300799 // the end of the year 9999, which stands for all later times
)

// A signature is a parsed token.
type signature struct {
	keyName  string
	resource resource
	expires  time.Time
	signed   string // the text under the MAC
	mac      []byte
}

// cutScheme returns the fields of a token, and whether it is a shared access signature.
func cutScheme(token string) (fields string, ok bool) {
	first, fields, _ := strings.Cut(token, " ")
	return strings.TrimSpace(fields), strings.EqualFold(first, scheme)
}

// parseSignature parses the fields of a token. Its errors have no part of them.
func parseSignature(text string) (signature, error) {
	if len(text) > maxSignatureBytes {
		return malformed("it has more than " + strconv.Itoa(maxSignatureBytes) + " bytes")
	}
	var sr, sig, se, skn string
	fields := map[string]*string{"sr": &sr, "sig": &sig, "se": &se, "skn": &skn}
	for field := range strings.SplitSeq(text, "&") {
		name, value, _ := strings.Cut(field, "=")
		if fields[name] == nil || value == "" {
			return malformed("a field is empty, unknown or repeated")
		}
		*fields[name] = value
		delete(fields, name)
	}
	if len(fields) > 0 {
		return malformed("it needs the fields sr, sig, se and skn")
	}

	s := signature{keyName: unescaped(skn), signed: sr + "\n" + se}
	var err error
	if s.mac, err = base64.StdEncoding.DecodeString(unescaped(sig)); err != nil || len(s.mac) != sha256.Size {
		return malformed("sig is not the base64 of an HMAC-SHA256")
	}
	seconds, err := strconv.ParseUint(se, 10, 64)
	if err != nil {
		return malformed("se is no number of seconds")
	}
	s.expires = time.Unix(int64(min(seconds, maxExpiry)), 0)
	uri, err := url.QueryUnescape(sr)
	if s.resource = splitURI(uri); err != nil || !s.resource.isValid() {
		return malformed("sr is no URI of a namespace or an entity")
	}
	return s, nil
}

func malformed(why string) (signature, error) {
	return signature{}, auth.OpenRefusal("the shared access signature is malformed: %s", why)
}

// unescaped decodes the percent signs in a text. Not all clients escape, so a plus sign stays, and so does a text with a bad escape.
func unescaped(text string) string {
	if decoded, err := url.PathUnescape(text); err == nil {
		return decoded
	}
	return text
}

// isSignedWith reports whether a key has made the signature. The key counts as text, although it looks like base64.
func (s *signature) isSignedWith(key string) bool {
	mac := hmac.New(sha256.New, []byte(key))
	mac.Write([]byte(s.signed))
	return hmac.Equal(mac.Sum(nil), s.mac)
}

// A resource is a namespace, or something in it.
type resource struct {
	host string // in lower case, without a port; empty if a client has named only a path
	path string // in the client's case, without a slash at either end
}

// parseAudience parses a URI with a scheme, or else a path.
func parseAudience(audience string) (resource, error) {
	r := resource{path: strings.Trim(audience, "/")}
	if _, ok := cutURIScheme(audience); ok {
		r = splitURI(audience)
	}
	if !r.isValid() {
		return resource{}, auth.OpenRefusal("the audience must have at most %d bytes and %d segments, none of which is . or ..", maxPathBytes, maxSegments)
	}
	return r, nil
}

// cutURIScheme returns a URI from its host on, and whether it had a scheme.
func cutURIScheme(uri string) (rest string, ok bool) {
	if first, rest, ok := strings.Cut(uri, "://"); ok && !strings.ContainsAny(first, "/?") {
		return rest, true
	}
	return uri, false
}

// splitURI splits [SCHEME://]HOST[:PORT][/PATH][?QUERY]. Package url would take a host with a port for a scheme.
func splitURI(uri string) resource {
	uri, _ = cutURIScheme(uri)
	uri, _, _ = strings.Cut(uri, "?")
	address, path, _ := strings.Cut(uri, "/")
	return resource{host: strings.ToLower((&url.URL{Host: address}).Hostname()), path: strings.Trim(unescaped(path), "/")}
}

// lowerPath returns the path in lower case. It does not keep the rest of the URI in memory.
func (r resource) lowerPath() string { return strings.Clone(strings.ToLower(r.path)) }

func (r resource) isValid() bool {
	if len(r.path) > maxPathBytes {
		return false
	}
	segments := strings.Split(r.path, "/")
	return len(segments) <= maxSegments && !slices.Contains(segments, ".") && !slices.Contains(segments, "..")
}
