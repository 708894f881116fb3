package server

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/definitions"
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
			if records, _ := s.hub.Catalog().List("", object.KindGlobalParameter); len(source) > len("definitions") {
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
