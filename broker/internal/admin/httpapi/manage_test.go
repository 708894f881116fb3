package httpapi

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestManagementNeedsTag(t *testing.T) {
	a := newAPI(t)
	a.want(t, object.KindUser, "", "app", object.UserSpec{PasswordHash: passwordHash()})
	a.want(t, object.KindPermission, "/", "app", object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"})
	for _, rt := range slices.Concat(a.managementRoutes(), a.fleetRoutes()) {
		for user, want := range map[string]int{"": http.StatusUnauthorized, "app": http.StatusForbidden} {
			if status, body := a.call(t, rt.method, rt.path, user, "application/json", "{}"); status != want && rt.need != nothing {
				t.Errorf("%s %s as %q: %d %s, want %d", rt.method, rt.path, user, status, body, want)
			}
		}
	}
}

// plainAPI is an API that answers in plain text.
type plainAPI struct{}

func (plainAPI) Serve(w http.ResponseWriter, r *http.Request, c *management.Caller) error {
	fmt.Fprint(w, c.User(), " ", r.URL.EscapedPath())
	return nil
}

func (plainAPI) VirtualHostOf(*http.Request) string { return "" }

func (plainAPI) IsLocal(string) bool { return false }

func (plainAPI) Imported(http.ResponseWriter, client.ImportReport) {}

func (plainAPI) Refuse(w http.ResponseWriter, _ *http.Request, status int, _ error) {
	http.Error(w, "refused", status)
}

func TestMounts(t *testing.T) {
	a := newAPI(t)
	a.API = plainAPI{}
	a.Page = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, "page ", r.URL.Path) })
	for _, c := range []struct {
		path, user string
		status     int
		begins     string
	}{
		{"/api/queues/%2F/..", "plain", 200, "plain /api/queues/%2F/.."},
		{"/api/overview", "", 401, "refused"},
		{"/api/definitions", "root", 200, "{"},
		{"/apiary", "root", 404, `{"error"`},
		{"/", "", 200, "page /"},
		{"/ui/app.js", "", 200, "page /ui/app.js"},
	} {
		if status, body := a.call(t, "GET", c.path, c.user, "", ""); status != c.status || !strings.HasPrefix(body, c.begins) {
			t.Errorf("GET %s as %q: %d %s, want %d %s", c.path, c.user, status, body, c.status, c.begins)
		}
	}
}

// TestSortFields sorts each list by the fields that openapi.json names.
func TestSortFields(t *testing.T) {
	a := newAPI(t)
	a.want(t, object.KindPermission, "/", "root", object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"})
	a.want(t, object.KindQueue, "/", "q", object.QueueSpec{Durable: true})
	var document struct {
		Paths map[string]struct {
			Get struct {
				Parameters []struct {
					Name   string
					Schema struct{ Enum []string }
				}
			}
		}
	}
	if err := json.Unmarshal(openAPI, &document); err != nil {
		t.Fatal(err)
	}
	for path, methods := range document.Paths {
		for _, p := range methods.Get.Parameters {
			for _, field := range p.Schema.Enum {
				if p.Name != "sort" {
					break
				}
				if status, body := a.call(t, "GET", path+"?sort="+field, "root", "", ""); status != 200 || !json.Valid([]byte(body)) {
					t.Errorf("GET %s?sort=%s: %d %s", path, field, status, body)
				}
			}
		}
	}
}
