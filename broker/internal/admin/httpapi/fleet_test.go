package httpapi

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/devicepolicy"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// local returns the response to a request on the control socket, which must succeed.
func local[Out any](t *testing.T, a *api, method, path string, in any) (out Out) {
	t.Helper()
	body, _ := json.Marshal(in)
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(WithLocalPeer(t.Context()), method, path, strings.NewReader(string(body)))
	r.Header.Set("Content-Type", "application/json")
	if a.ServeHTTP(w, r); w.Code != http.StatusOK || json.Unmarshal(w.Body.Bytes(), &out) != nil {
		t.Fatalf("%s %s: %d %s", method, path, w.Code, w.Body)
	}
	return out
}

func TestFleetNeedsTagAndPermission(t *testing.T) {
	a := newAPI(t)
	all, others := object.PermissionSpec{Configure: ".*", Read: ".*"}, object.PermissionSpec{Configure: "^app", Write: ".*", Read: "^app"}
	for i, c := range []struct {
		tag            string
		permission     *object.PermissionSpec
		reads, changes bool
	}{
		{"administrator", &all, true, true},
		{"policymaker", &all, true, true},
		{"policymaker", &object.PermissionSpec{Read: `^\$devices$`}, true, false},
		{"monitoring", &all, true, false},
		{"management", &all, true, false},
		{"policymaker", &others, false, false},
		{"policymaker", nil, false, false},
		{"administrator", &others, true, true},
		{"administrator", nil, true, true},
	} {
		user := fmt.Sprint(c.tag, i)
		a.want(t, object.KindUser, "", user, object.UserSpec{PasswordHash: passwordHash(), Tags: []string{c.tag}})
		if c.permission != nil {
			a.want(t, object.KindPermission, "/", user, *c.permission)
		}
		for _, rt := range a.fleetRoutes() {
			may := c.changes || c.reads && rt.method == http.MethodGet
			status, body := a.call(t, rt.method, rt.path, user, "application/json", "{}")
			if (status != http.StatusForbidden) != may || status == http.StatusUnauthorized || status >= http.StatusInternalServerError {
				t.Errorf("%s %s as %s: %d %s", rt.method, rt.path, user, status, body)
			}
		}
	}
}

func TestFleetPages(t *testing.T) {
	a := newAPI(t)
	local[done](t, a, "PUT", "/v1/device-group?name=large", client.DeviceGroupChange{})
	names := []string{"a", "az", "b", "b,", "b-1", "b0", "ba", "bz", "c"}
	large := client.NewDevice{Groups: []string{"large"}, Attributes: make(map[string]string)}
	for i := range 50 {
		large.Attributes[fmt.Sprint(i)] = strings.Repeat("x", 800)
	}
	for _, name := range names {
		local[done](t, a, "POST", "/v1/device?name="+name, large)
	}
	for query, want := range map[string]string{
		"count=3":                      "a az b | b, b-1 b0 | ba bz c",
		"count=500":                    "a az b b, | b-1 b0 ba bz | c", // by their size
		"count=3&prefix=b":             "b b, b-1 | b0 ba bz",
		"count=2&prefix=b&group=large": "b b, | b-1 b0 | ba bz",
		"prefix=az":                    "az",
		"prefix=d":                     "",
		"prefix=%00":                   "",
	} {
		var pages []string
		for after := ""; after != "" || pages == nil; {
			page := local[client.FleetPage[client.Device]](t, a, "GET", "/v1/devices?"+query+"&after="+after, nil)
			var got []string
			for _, d := range page.Items {
				got = append(got, d.Name)
			}
			pages, after = append(pages, strings.Join(got, " ")), page.Next
		}
		if got := strings.Join(pages, " | "); got != want {
			t.Errorf("%s: %q, want %q", query, got, want)
		}
	}
}

func TestCredentialPages(t *testing.T) {
	a := newAPI(t)
	local[done](t, a, "POST", "/v1/device?name=pump", client.NewDevice{})
	var want []string
	for range 5 {
		want = append(want, local[client.IssuedCredential](t, a, "POST", "/v1/credential?device=pump", client.NewCredential{From: client.FromNewToken}).ID)
	}
	slices.Sort(want)
	for _, query := range []string{"count=2", "count=2&device=pump"} {
		var got []string
		for after := ""; after != "" || got == nil; {
			page := local[client.FleetPage[client.DeviceCredential]](t, a, "GET", "/v1/credentials?"+query+"&after="+after, nil)
			got, after = append(got, page.Items[0].ID), page.Next
			got = append(got, page.Items[len(page.Items)-1].ID)
		}
		if !slices.Equal(slices.Compact(got), want) {
			t.Errorf("%s: %q, want %q", query, got, want)
		}
	}
}

func TestCertificateForARequest(t *testing.T) {
	a := newAPI(t)
	_, key, _ := ed25519.GenerateKey(nil)
	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{Subject: pkix.Name{CommonName: "pump"}}, key)
	if err != nil {
		t.Fatal(err)
	}
	request := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}))
	c := local[client.IssuedCredential](t, a, "POST", "/v1/credential", client.NewCredential{From: client.FromSigningRequest, PEM: request})
	if block, _ := pem.Decode([]byte(c.Certificate)); block == nil || registry.Fingerprint(block.Bytes) != c.ID || c.Subject != "CN=pump" || c.PrivateKey != "" {
		t.Errorf("issued %+v", c)
	}
}

func TestPolicyRevisions(t *testing.T) {
	a := newAPI(t)
	const path, source = "/v1/device-policy?name=p", "text of a dialect"
	f, _ := a.fleets.In("/")
	p := registry.Policy{Name: "p"}
	p.Add([]devicepolicy.Statement{{Actions: []devicepolicy.Action{devicepolicy.Connect}, Resources: []string{"*"}}}, source)
	if _, err := f.Registry.Policies.Create(t.Context(), "p", p); err != nil {
		t.Fatal(err)
	}
	for i := range 2 * registry.MaxRevisions {
		got := local[client.DevicePolicy](t, a, "GET", path, nil)
		if got.Revision != i+1 || (got.Source == source) != (i == 0) {
			t.Fatalf("after %d changes: %+v", i, got)
		}
		got.Statements[0].Resources = []string{fmt.Sprint(i)}
		local[done](t, a, "PUT", path, client.DevicePolicySpec{Statements: got.Statements})
	}
}

func TestFleetRefusesBadRequests(t *testing.T) {
	a := newAPI(t)
	a.want(t, object.KindPermission, "/", "root", object.PermissionSpec{Configure: ".*", Read: ".*"})
	for _, c := range []struct {
		request, body string
		status        int
	}{
		{"GET /v1/devices?count=-1", "", 400},
		{"GET /v1/devices?after=a%00b", "", 200},
		{"GET /v1/devices?vhost=absent", "", 404},
		{"GET /v1/device?name=a%00b", "", 400},
		{"GET /v1/credentials?device=a&policy=b", "", 400},
		{"GET /v1/executions?job=a&status=bored", "", 400},
		{"POST /v1/device?name=a", `{"colour": "red"}`, 400},
		{"POST /v1/device?name=a", `{"credential": {"from": "token", "status": "bored"}}`, 400},
		{"GET /v1/device?name=a", "", 404},
		{"POST /v1/credential", `{"from": "token", "pem": "x"}`, 400},
		{"PUT /v1/document?device=a&version=", "{}", 400},
		{"PUT /v1/document?device=a", "null", 400},
		{"PUT /v1/document?device=a", strings.Repeat(`{"a":`, 17) + "1" + strings.Repeat("}", 17), 400},
		{"PUT /v1/document?device=a", `{"a":"` + strings.Repeat("x", 64<<10) + `"}`, 400},
		{"PUT /v1/document?device=a", `{"a":"` + strings.Repeat("x", 1<<20) + `"}`, 413},
		{"POST /v1/job?name=a", `{"devices": ["a"], "document": null}`, 400},
	} {
		method, path, _ := strings.Cut(c.request, " ")
		if status, body := a.call(t, method, path, "root", "application/json", c.body); status != c.status {
			t.Errorf("%s: %d %s, want %d", c.request, status, body, c.status)
		}
	}
}
