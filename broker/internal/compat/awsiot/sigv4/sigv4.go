// Package sigv4 verifies HTTP requests that are signed by Signature Version 4, in a header or in their URL. It knows no keys: the caller
// finds the secrets of Signature.KeyID.
package sigv4

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	algorithm  = "AWS4-HMAC-SHA256"
	terminator = "aws4_request"
	timeLayout = "20060102T150405Z"

	// MaxSkew is how far the time of a signature may be from the broker's.
	MaxSkew = 15 * time.Minute
	// maxLifetime bounds X-Amz-Expires of a signed URL.
	maxLifetime = 24 * time.Hour
)

// A Signature is the signature of one request.
type Signature struct {
	KeyID, Region, Service string

	date     string
	time     time.Time
	lifetime time.Duration
	headers  []string
	sum      []byte
	inURL    bool
	signed   []string // the texts of which the sum may be the HMAC
}

// IsSigned reports whether a request claims to have a signature.
func IsSigned(r *http.Request) bool {
	return strings.HasPrefix(r.Header.Get("Authorization"), "AWS4-") || strings.Contains(r.URL.RawQuery, "X-Amz-Signature=")
}

// Parse reads the signature of a request, and checks all that needs no key and no body. Its errors are fit for the peer.
func Parse(r *http.Request, now time.Time) (*Signature, error) {
	s := &Signature{lifetime: MaxSkew}
	fields, err := s.fieldsOf(r)
	if err != nil {
		return nil, err
	}
	scope := strings.Split(fields.Get("Credential"), "/")
	const scopeParts = 4 // behind the key's ID, which may have slashes
	n := len(scope) - scopeParts
	if n < 1 || scope[n+3] != terminator {
		return nil, errors.New("the credential of the signature must be KEY/DATE/REGION/SERVICE/" + terminator)
	}
	s.KeyID, s.date, s.Region, s.Service = strings.Join(scope[:n], "/"), scope[n], scope[n+1], scope[n+2]
	if s.time, err = time.Parse(timeLayout, fields.Get("Date")); err != nil || s.date != s.time.Format("20060102") {
		return nil, errors.New("X-Amz-Date must be a time such as 20260102T150405Z, on the date of the credential")
	}
	if s.headers = strings.Split(fields.Get("SignedHeaders"), ";"); !slices.Contains(s.headers, "host") || !isStrictlySorted(s.headers) {
		return nil, errors.New("the signed headers must be sorted, and include host")
	}
	if s.sum, err = hex.DecodeString(fields.Get("Signature")); err != nil || len(s.sum) != sha256.Size {
		return nil, errors.New("the signature must have 64 hexadecimal digits")
	}
	if now.Before(s.time.Add(-MaxSkew)) || now.After(s.time.Add(s.lifetime)) {
		return nil, fmt.Errorf("signature expired: it was made at %s, and the broker's time is %s: check the clocks", fields.Get("Date"), now.UTC().Format(timeLayout))
	}
	return s, nil
}

// isStrictlySorted also rules repetitions out, by which a short request could make a long canonical one.
func isStrictlySorted(names []string) bool {
	return slices.IsSorted(names) && len(slices.Compact(slices.Clone(names))) == len(names)
}

// fieldsOf returns Credential, Date, SignedHeaders and Signature.
func (s *Signature) fieldsOf(r *http.Request) (url.Values, error) {
	fields := make(url.Values)
	name, list, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if s.inURL = !strings.HasPrefix(name, "AWS4-"); s.inURL {
		for key, values := range r.URL.Query() {
			if field, ok := strings.CutPrefix(key, "X-Amz-"); ok {
				fields[field] = values
			}
		}
		name = fields.Get("Algorithm")
		if seconds, err := strconv.ParseUint(fields.Get("Expires"), 10, 32); err == nil {
			s.lifetime = min(time.Duration(seconds)*time.Second, maxLifetime)
		}
	} else {
		for field := range strings.SplitSeq(list, ",") {
			key, value, _ := strings.Cut(strings.TrimSpace(field), "=")
			fields.Set(key, value)
		}
		fields.Set("Date", r.Header.Get("X-Amz-Date"))
	}
	if name != algorithm {
		return nil, errors.New("the algorithm of the signature must be " + algorithm)
	}
	return fields, nil
}

// Cover prepares IsMadeWith for the request with its body.
func (s *Signature) Cover(r *http.Request, body []byte) {
	var headers strings.Builder
	for _, name := range s.headers {
		headers.WriteString(name + ":" + headerValue(r, name) + "\n")
	}
	sent := cmp.Or(r.URL.RawPath, r.URL.EscapedPath())   // as pathmux.Segments reads it
	path := strings.ReplaceAll(escape(sent), "%2F", "/") // a second time; it is not normalized, since a//b is another topic than a/b
	scope := strings.Join([]string{s.date, s.Region, s.Service, terminator}, "/")
	bodySum := hash(body)
	for _, query := range s.queries(r.URL.RawQuery) {
		canonical := strings.Join([]string{r.Method, path, query, headers.String(), strings.Join(s.headers, ";"), bodySum}, "\n")
		s.signed = append(s.signed, strings.Join([]string{algorithm, s.time.Format(timeLayout), scope, hash([]byte(canonical))}, "\n"))
	}
}

// IsMadeWith reports whether the signature is right for a secret key. It is false before Cover.
func (s *Signature) IsMadeWith(secret string) bool {
	key := []byte("AWS4" + secret)
	for _, part := range [...]string{s.date, s.Region, s.Service, terminator} {
		key = mac(key, part)
	}
	return slices.ContainsFunc(s.signed, func(text string) bool { return hmac.Equal(mac(key, text), s.sum) })
}

func headerValue(r *http.Request, name string) string {
	values := r.Header.Values(name)
	switch name { // net/http moves these out of the header
	case "host":
		values = []string{r.Host}
	case "transfer-encoding":
		values = r.TransferEncoding
	}
	return strings.Join(strings.Fields(strings.Join(values, ",")), " ")
}

// queries returns the canonical forms of a query. A URL may have got its session token after it was signed.
func (s *Signature) queries(raw string) []string {
	type parameter struct{ name, value string }
	var all []parameter
	for field := range strings.FieldsFuncSeq(raw, func(c rune) bool { return c == '&' }) {
		name, value, _ := strings.Cut(field, "=")
		if name != "X-Amz-Signature" || !s.inURL {
			all = append(all, parameter{escape(unescape(name)), escape(unescape(value))})
		}
	}
	slices.SortFunc(all, func(a, b parameter) int { return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.value, b.value)) })
	var with, without []string
	for _, p := range all {
		if with = append(with, p.name+"="+p.value); p.name != "X-Amz-Security-Token" || !s.inURL {
			without = append(without, p.name+"="+p.value)
		}
	}
	return slices.Compact([]string{strings.Join(with, "&"), strings.Join(without, "&")})
}

func unescape(text string) string {
	if plain, err := url.QueryUnescape(text); err == nil {
		return plain
	}
	return text
}

// escape encodes all bytes except the unreserved characters of RFC 3986.
func escape(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }

func hash(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

func mac(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}
