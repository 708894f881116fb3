package httpapi

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"reflect"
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

// A schema is the part of an OpenAPI schema that is compared with a Go type.
type schema struct {
	Ref        string `json:"$ref"`
	Properties map[string]*schema
	Items      *schema
	Required   []string
}

// TestManagementSchemas compares the types of package client with their schemas, and with those that these refer to.
func TestManagementSchemas(t *testing.T) {
	var document struct {
		Components struct{ Schemas map[string]*schema }
	}
	if err := json.Unmarshal(openAPI, &document); err != nil {
		t.Fatal(err)
	}
	var compare func(name string, typ reflect.Type, s *schema)
	compare = func(name string, typ reflect.Type, s *schema) {
		switch {
		case s == nil:
			t.Errorf("%s has no schema", name)
		case s.Ref != "":
			name = strings.TrimPrefix(s.Ref, "#/components/schemas/")
			compare(name, typ, document.Components.Schemas[name])
		case typ.Kind() == reflect.Pointer:
			compare(name, typ.Elem(), s)
		case s.Items != nil:
			compare(name, typ.Elem(), s.Items)
		case typ.Kind() == reflect.Struct && strings.HasSuffix(typ.PkgPath(), "/client"):
			var fields []string
			for _, f := range reflect.VisibleFields(typ) {
				if field, option, _ := strings.Cut(f.Tag.Get("json"), ","); !f.Anonymous {
					fields = append(fields, field)
					compare(name+"."+field, f.Type, s.Properties[field])
					if required := slices.Contains(s.Required, field); required != (option == "") {
						t.Errorf("%s.%s: required is %t in the schema", name, field, required)
					}
				}
			}
			if len(fields) != len(s.Properties) {
				t.Errorf("schema %s has %v, the type has %v", name, slices.Sorted(maps.Keys(s.Properties)), fields)
			}
		}
	}
	for name, value := range map[string]any{
		"Status": client.Status{}, "History": client.History{}, "Credentials": client.Credentials{}, "Identity": client.Identity{},
		"VirtualHostPage": client.Page[client.VirtualHost]{}, "QueuePage": client.Page[client.Queue]{}, "ExchangePage": client.Page[client.Exchange]{},
		"BindingPage": client.Page[client.Binding]{}, "ConnectionPage": client.Page[client.Connection]{}, "ChannelPage": client.Page[client.Channel]{},
		"ConsumerPage": client.Page[client.Consumer]{}, "SessionPage": client.Page[client.Session]{}, "MessagePage": client.Page[client.Message]{},
		"ObjectPage": client.Page[object.Object]{}, "QueueDetails": client.QueueDetails{}, "Declared": client.Declared{}, "Removed": client.Removed{},
		"RouteRequest": client.RouteRequest{}, "Route": client.Route{}, "PolicyRequest": client.PolicyRequest{}, "PolicyPreview": client.PolicyPreview{},
		"PublishRequest": client.PublishRequest{}, "Published": client.Published{}, "GetRequest": client.GetRequest{}, "Messages": client.Messages{},
		"MoveRequest": client.MoveRequest{}, "Moved": client.Moved{}, "ReturnRequest": client.ReturnRequest{}, "Fates": client.Fates{}, "LiveEvent": client.LiveEvent{},
		"QueuedMessages": client.QueuedMessages{}, "CancelRequest": client.CancelRequest{}, "DeferredRequest": client.DeferredRequest{},
		"RenewRequest": client.RenewRequest{}, "Renewed": client.Renewed{}, "SettleRequest": client.SettleRequest{}, "Settled": client.Settled{},
		"Groups": client.Groups{}, "GroupState": client.GroupState{},
		"DevicePage": client.FleetPage[client.Device]{}, "NewDevice": client.NewDevice{}, "CreatedDevice": client.CreatedDevice{}, "DeviceChange": client.DeviceChange{},
		"DeviceCredentialPage": client.FleetPage[client.DeviceCredential]{}, "CredentialChange": client.CredentialChange{},
		"DeviceGroupPage": client.FleetPage[client.DeviceGroup]{}, "DeviceGroupChange": client.DeviceGroupChange{},
		"DevicePolicyPage": client.FleetPage[client.DevicePolicy]{}, "DevicePolicySpec": client.DevicePolicySpec{},
		"Document": client.Document{}, "DocumentNames": client.DocumentNames{}, "JobPage": client.FleetPage[client.Job]{}, "JobSpec": client.JobSpec{},
		"JobCancellation": client.JobCancellation{}, "ExecutionPage": client.FleetPage[client.Execution]{},
	} {
		compare(name, reflect.TypeOf(value), document.Components.Schemas[name])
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
