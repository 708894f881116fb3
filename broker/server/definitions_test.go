package server

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/reimport"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestOnlyChangedEntriesAreImportedAgain(t *testing.T) {
	for _, source := range []string{"definitions", "declared", "definitions without a record", "declared without a record"} {
		t.Run(source, func(t *testing.T) {
			s := withHub(t)
			start := func(password, tag string) {
				text := fmt.Appendf(nil, `{"vhosts": [{"name": "/"}], "users": [{"name": "pump", "password": %q, "tags": %q}, {"name": "left", "tags": ""}],
					"permissions": [{"user": "pump", "vhost": "/", "configure": "", "write": "", "read": ".*"}]}`, password, tag)
				s.options.Config.Definitions = filepath.Join(t.TempDir(), "definitions.json")
				imported, err := definitions.Import(text, "")
				if err != nil {
					t.Fatal(err)
				}
				if source[:3] == "dec" {
					s.options.Declared = Declared{Owner: "file", Objects: imported.Objects[1:]}
					err = s.provisioner.loadDeclared(t.Context())
				} else if err = os.WriteFile(s.options.Config.Definitions, text, 0o600); err == nil {
					err = s.provisioner.loadDefinitions(t.Context())
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			pump, left := object.Key{Kind: object.KindUser, Name: "pump"}, object.Key{Kind: object.KindUser, Name: "left"}
			permission := object.Key{Kind: object.KindPermission, VirtualHost: "/", Name: "pump"}
			expect := func(password, tags string) {
				t.Helper()
				o, _ := s.hub.Catalog().Get(pump)
				p, _ := s.hub.Catalog().Get(permission)
				user, read := catalog.Stored[object.UserSpec](&o), catalog.Stored[object.PermissionSpec](&p).Read
				if _, isBack := s.hub.Catalog().Get(left); isBack || !auth.Verify(user.PasswordHash, password) || fmt.Sprint(user.Tags) != tags || read != "own" {
					t.Errorf("want the password %s and the tags %s; the tags are %v, read is %q, and the deleted user is back: %t", password, tags, user.Tags, read, isBack)
				}
			}

			start("leaked", "")
			changes := []object.Change{
				{Object: object.Object{Key: pump, Spec: []byte(`{"password": "replaced"}`)}},
				{Object: object.Object{Key: permission, Spec: []byte(`{"read": "own"}`)}},
				{Object: object.Object{Key: left}, Delete: object.DeleteAlways},
			}
			records, _ := s.hub.Catalog().List("", object.KindGlobalParameter)
			if len(source) > len("definitions") {
				changes = append(changes, object.Change{Object: object.Object{Key: records[0].Key}, Delete: object.DeleteAlways})
			}
			if err := s.applyAll(t.Context(), catalog.Anyone, changes); err != nil {
				t.Fatal(err)
			}
			start("leaked", "")
			expect("replaced", "[]")
			start("leaked", "monitoring")
			expect("replaced", "[monitoring]")
			start("third", "monitoring")
			expect("third", "[monitoring]")
		})
	}
}

func TestStartsWithChangingDefinitions(t *testing.T) {
	s := withHub(t)
	s.options.Config.Definitions = filepath.Join(t.TempDir(), "definitions.json")
	load := func(text string) error {
		if err := os.WriteFile(s.options.Config.Definitions, []byte(text), 0o600); err != nil {
			return err
		}
		return s.provisioner.loadDefinitions(t.Context())
	}
	start := func(password, text string) {
		t.Helper()
		equal(t, "the error of the start", load(fmt.Sprintf(`{"vhosts": [{"name": "shop", "description": %[2]q}],
			"users": [{"name": "admin", "tags": ""}, {"name": "pump", "password": %[1]q, "tags": %[2]q}], "queues": [{"name": "q", "vhost": "shop", "durable": true}],
			"parameters": [{"component": "vhost-limits", "vhost": "later", "name": "limits", "value": {"max-queues": 3}}]}`, password, text)), nil)
	}
	change := func(k object.Key, spec string, deletion object.Deletion) {
		t.Helper()
		c := object.Change{Object: object.Object{Key: k, Spec: []byte(spec)}, Delete: deletion}
		equal(t, "the error of a change", s.applyAll(t.Context(), catalog.Anyone, []object.Change{c}), nil)
	}
	has := func(k object.Key) bool {
		_, exists := s.hub.Catalog().Get(k)
		return exists
	}
	admin, pump := object.Key{Kind: object.KindUser, Name: "admin"}, object.Key{Kind: object.KindUser, Name: "pump"}
	queue, later := object.Key{Kind: object.KindQueue, VirtualHost: "shop", Name: "q"}, object.Key{Kind: object.KindVirtualHost, Name: "later"}

	change(admin, `{"noPassword": true}`, "")
	change(admin, `{"tags": ["administrator"]}`, "")
	start("leaked", "")
	equal(t, "the queue and the deleted user without a record", []bool{has(queue), has(pump)}, []bool{true, false})

	change(object.Key{Kind: object.KindVirtualHost, Name: "shop"}, "{}", object.DeleteAlways)
	change(later, "{}", "")
	start("leaked", "monitoring")
	equal(t, "the queue and the deleted user with other settings", []bool{has(queue), has(pump)}, []bool{true, false})
	host, _ := s.hub.Catalog().Get(later)
	equal(t, "the limit of the later virtual host", catalog.Stored[object.VirtualHostSpec](&host).MaxQueues, 3)

	start("new", "monitoring")
	equal(t, "the deleted user with a new password", has(pump), true)

	for _, name := range []string{"mqtt_port_to_vhost_mapping", "mqtt_default_vhosts"} {
		for value, stops := range map[string]bool{`{"1883": "shop"}`: true, "{ }": false} {
			err := load(fmt.Sprintf(`{"vhosts": [{"name": "/"}], "global_parameters": [{"name": %q, "value": %s}]}`, name, value))
			equal(t, name+" "+value+" stops the start", err != nil, stops)
		}
	}
}

func TestMemberWithOlderFileUndoesNothing(t *testing.T) {
	s := withHub(t)
	type file map[string]string // the users' passwords
	for i, step := range []struct {
		member string
		file   file
		want   string
	}{
		{"a", file{"pump": "old", "left": "x"}, "+pump +left "},
		{"b", file{"pump": "old", "left": "x"}, ""},
		{"a", file{"pump": "new", "valve": "x"}, "+pump -left +valve "},
		{"b", file{"pump": "old", "left": "x"}, ""},
		{"c", file{"pump": "new", "valve": "x"}, ""},
		{"b", file{"pump": "new", "valve": "x"}, ""},
		{"b", file{"pump": "old"}, "+pump -valve "},
		{"a", file{"pump": "new", "valve": "x"}, ""},
	} {
		entries := make(map[object.Key]reimport.Entry)
		for name, password := range step.file {
			entries[object.Key{Kind: object.KindUser, Name: name}] = reimport.Entry{Secrets: []byte(password)}
		}
		record := must(reimport.Open(s.hub, "declared", step.member, entries))
		equal(t, "the error of Begin", record.Begin(t.Context(), false), nil)
		var got string
		for _, name := range []string{"pump", "left", "valve"} {
			k := object.Key{Kind: object.KindUser, Name: name}
			if _, isStated := entries[k]; isStated && record.Changed(k) {
				got += "+" + name + " "
			} else if !isStated && record.Changed(k) && record.Lost(k) {
				got += "-" + name + " "
			}
		}
		equal(t, fmt.Sprint("the changes of step ", i), got, step.want)
		equal(t, "the error of Commit", record.Commit(t.Context()), nil)
	}
}

func TestParametersOfImportsAreHidden(t *testing.T) {
	b := startManaged(t)
	for _, name := range []string{definitions.RecordPrefix + "definitions.0", "emqx-file:other", "plain"} {
		b.put(object.KindGlobalParameter, "", name, object.GlobalParameterSpec{Value: []byte("{}")})
	}
	for _, c := range []struct{ user, path, hidden string }{
		{"eye", "/v1/objects", definitions.RecordPrefix},
		{"maker", "/api/global-parameters", "emqx-file"},
	} {
		r := must(http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+b.address("http")+c.path, nil))
		r.SetBasicAuth(c.user, "pw")
		response := must(http.DefaultClient.Do(r))
		body := string(must(io.ReadAll(response.Body)))
		if err := response.Body.Close(); err != nil || !strings.Contains(body, `"plain"`) || strings.Contains(body, c.hidden) {
			t.Errorf("%s gets from %s: %s", c.user, c.path, body)
		}
	}
}
