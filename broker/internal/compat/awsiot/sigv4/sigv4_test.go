package sigv4

import (
	"encoding/hex"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

var signedAt = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// sumOf signs a canonical request with the secret "secret".
func sumOf(canonical ...string) string {
	key := []byte("AWS4secret")
	for _, part := range []string{"20260102", "r", "s", "aws4_request"} {
		key = mac(key, part)
	}
	return hex.EncodeToString(mac(key, "AWS4-HMAC-SHA256\n20260102T030405Z\n20260102/r/s/aws4_request\n"+hash([]byte(strings.Join(canonical, "\n")))))
}

func verifies(r *http.Request, body string, at time.Time) bool {
	s, err := Parse(r, at)
	if err != nil {
		return false
	}
	s.Cover(r, []byte(body))
	return s.KeyID == "team/key" && s.IsMadeWith("secret") && !s.IsMadeWith("other")
}

func TestASignatureCoversItsRequestForALimitedTime(t *testing.T) {
	const target = "http://broker:8443/topics/a%2Fb?qos=1&a=x%20y&a-b="
	sum := sumOf("POST", "/topics/a%252Fb", "a=x%20y&a-b=&qos=1", "host:broker:8443\nx-note:one two\n", "host;x-note", hash([]byte("body")))
	request := func(method, target, note string) *http.Request {
		r := httptest.NewRequestWithContext(t.Context(), method, target, nil)
		r.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential=team/key/20260102/r/s/aws4_request, SignedHeaders=host;x-note, Signature="+sum)
		r.Header.Set("X-Amz-Date", "20260102T030405Z")
		r.Header.Set("X-Note", note)
		return r
	}
	right := request("POST", target, "one   two")
	for age, want := range map[time.Duration]bool{0: true, MaxSkew: true, -MaxSkew: true, MaxSkew + time.Second: false, -MaxSkew - time.Second: false} {
		if verifies(right, "body", signedAt.Add(age)) != want {
			t.Errorf("at the age %v it is accepted: %t", age, !want)
		}
	}
	for i, r := range []*http.Request{
		request("PUT", target, "one two"), request("POST", target+"&retain=true", "one two"), request("POST", target, "one"),
		request("POST", strings.Replace(target, "%2F", "/", 1), "one two"), request("POST", strings.Replace(target, "broker", "other", 1), "one two"),
		request("POST", strings.Replace(target, "/topics/", "/topics/x/../", 1), "one two"), request("POST", strings.Replace(target, "/topics/", "/topics//", 1), "one two"),
	} {
		if verifies(r, "body", signedAt) {
			t.Errorf("changed request %d is accepted", i)
		}
	}
	if verifies(right, "other", signedAt) {
		t.Error("another body is accepted")
	}
}

func TestASignedURLLivesADayAtMost(t *testing.T) {
	const query = "X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=team%2Fkey%2F20260102%2Fr%2Fs%2Faws4_request&X-Amz-Date=20260102T030405Z&X-Amz-Expires=604800&X-Amz-SignedHeaders=host"
	sum := sumOf("GET", "/mqtt", query, "host:broker\n", "host", hash(nil))
	r := httptest.NewRequestWithContext(t.Context(), "GET", "http://broker/mqtt?"+query+"&X-Amz-Signature="+sum+"&X-Amz-Security-Token=t", nil)
	if !IsSigned(r) || !verifies(r, "", signedAt.Add(maxLifetime)) || verifies(r, "", signedAt.Add(maxLifetime+time.Second)) {
		t.Error("the URL has another lifetime")
	}
}
