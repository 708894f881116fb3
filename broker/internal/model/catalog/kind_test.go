package catalog

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

func TestEveryKindHasARow(t *testing.T) {
	for _, k := range object.AllKinds {
		if row := kinds[k]; row.check == nil || row.memory == nil {
			t.Errorf("kind %s needs a row with a check and its memory in kind.go", k)
		}
	}
}

// pathsOf returns the paths of all fields of a type, as has takes them.
func pathsOf(t reflect.Type, prefix string) (paths []string) {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || t.Kind() == reflect.Map {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return nil
	}
	for _, f := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if !f.IsExported() || name == "-" || f.Anonymous && name == "" {
			continue
		}
		paths = append(paths, prefix+name)
		paths = append(paths, pathsOf(f.Type, prefix+name+".")...)
	}
	return paths
}

// A member of the previous release cannot decode a spec with a field that it lacks. The file lists the fields of that release.
func TestEveryFieldIsOldOrHasALevel(t *testing.T) {
	text := testfile.Read(t, "testdata/released.fields")
	released := strings.Fields(string(text))
	for kind, row := range kinds {
		paths := pathsOf(row.spec, "")
		for path := range row.fields {
			if !slices.Contains(paths, path) {
				t.Errorf("%s has a level for %s, which is no field of its spec", kind, path)
			}
		}
		for _, path := range paths {
			hasLevel := row.level > feature.Oldest
			for field := range row.fields {
				hasLevel = hasLevel || strings.HasPrefix(path+".", field+".")
			}
			if !hasLevel && !slices.Contains(released, string(kind)+"."+path) {
				t.Errorf("%s.%s is not in the previous release: give it a level in kind.go", kind, path)
			}
		}
	}
}

func TestFieldsAreFoundInLists(t *testing.T) {
	var spec any
	if err := json.Unmarshal([]byte(`{"a":[{"b":1},{"c":{"d":0}}]}`), &spec); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]bool{"a": true, "a.c.d": true, "a.b.d": false, "a.d": false, "c": false} {
		if has(spec, path) != want {
			t.Errorf("has(%s) is not %v", path, want)
		}
	}
}

func TestNewKindsAndFieldsNeedTheirLevel(t *testing.T) {
	for _, c := range []struct {
		kind object.Kind
		spec string
		want feature.Level
	}{
		{object.KindDevice, `{}`, feature.Fates},
		{object.KindRule, `{"actions":[{"history":{"key":"k"}}]}`, feature.Oldest},
		{object.KindRule, `{"actions":[{},{"history":{"key":"k","retention":{}}}]}`, feature.Fates},
		{object.KindQueue, `{"durable":true}`, feature.Oldest},
	} {
		if got, _ := levelOf(&object.Object{Key: object.Key{Kind: c.kind}, Spec: []byte(c.spec)}); got != c.want {
			t.Errorf("%s %s has level %d, want %d", c.kind, c.spec, got, c.want)
		}
	}
}
