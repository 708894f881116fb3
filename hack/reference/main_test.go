package main

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"

	"github.com/turnstone-mq/turnstone/broker/config"
)

const root = "../.."

// The pages match their sources. hack/generate writes them.
func TestPagesAreUpToDate(t *testing.T) {
	pages, err := render(repository, root)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range pages {
		got, err := os.ReadFile(filepath.Join(root, folder, name))
		if err != nil {
			t.Errorf("%v: run make manifests", err)
			continue
		}
		if string(got) != want {
			t.Errorf("%s/%s is out of date: run make manifests", folder, name)
		}
	}
}

// Every field that users can set and every validation rule is documented.
func TestEveryFieldIsSaid(t *testing.T) {
	kinds, err := readKinds(filepath.Join(root, repository.crds))
	if err != nil {
		t.Fatal(err)
	}
	pages, err := render(repository, root)
	if err != nil {
		t.Fatal(err)
	}
	for _, k := range kinds {
		page := pages[fileOf(k)]
		spec := k.schema().Properties["spec"]
		for _, f := range fields("spec", spec) {
			path := strings.TrimPrefix(f.path, "spec.")
			name, _, _ := strings.Cut(path, ".")
			where := page
			if regexp.MustCompile(`common-fields-of-spec\).*` + regexp.QuoteMeta("`"+name+"`")).MatchString(page) {
				where = pages["README.md"]
			}
			if row := "| `" + path + "` | " + f.kind + " |"; !strings.Contains(where, row) {
				t.Errorf("the page of %s has no row %q", k.Spec.Names.Kind, row)
			}
			if f.kind == "" {
				t.Errorf("%s %s has no type", k.Spec.Names.Kind, f.path)
			}
		}
		for _, rule := range spec.XValidations {
			if !strings.Contains(page, cell(rule.Message)) {
				t.Errorf("the page of %s does not say: %s", k.Spec.Names.Kind, rule.Message)
			}
		}
	}
}

func TestEverySchemeAndDialectIsSaid(t *testing.T) {
	pages, err := render(repository, root)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range slices.Concat(config.Schemes, config.Dialects()) {
		if !regexp.MustCompile("(?m)^\\| [^|]*`" + name + "`").MatchString(pages["configuration.md"]) {
			t.Errorf("the comments of config.Config have no list item for %s", name)
		}
	}
}

func TestTemplatesPlaceEachEntry(t *testing.T) {
	if _, err := arrange("limits.md", nil); err == nil || !strings.Contains(err.Error(), "no entry matches") {
		t.Errorf("without entries: error %v", err)
	}
	c, err := readComments(within(root, repository.configuration)...)
	if err != nil {
		t.Fatal(err)
	}
	keys, err := c.keys(reflect.ValueOf(config.Default()), "")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := limitsPage(append(keys, key{name: "limits.new", standard: reflect.ValueOf(1)})); err == nil || !strings.Contains(err.Error(), "has no place") {
		t.Errorf("with a new limit: error %v", err)
	}
}

func TestSentencesOfChecks(t *testing.T) {
	for want, p := range map[string]apiextensionsv1.JSONSchemaProps{
		"From 1 to 5.":             {Minimum: new(1.0), Maximum: new(5.0)},
		"At least -1.":             {Minimum: new(-1.0)},
		"At most 7.":               {Maximum: new(7.0)},
		"At most 255 characters.":  {MinLength: new(int64(0)), MaxLength: new(int64(255))},
		"1 characters at least.":   {MinLength: new(int64(1))},
		"From 1 to 64 entries.":    {MinItems: new(int64(1)), MaxItems: new(int64(64))},
		"One of `a`, `2`.":         {Enum: []apiextensionsv1.JSON{{Raw: []byte(`"a"`)}, {Raw: []byte("2")}}},
		"Matches `^a$`.":           {Pattern: "^a$"},
		"Each only once.":          {XListType: new("set")},
		"Checked: it must be odd.": {XValidations: apiextensionsv1.ValidationRules{{Message: "it must be odd"}}},
		"Why it is.":               {Description: "why it\nis"},
	} {
		if got := describe(p); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestKindWithoutASampleIsRefused(t *testing.T) {
	empty := repository
	empty.samples = "docs/reference"
	if _, err := render(empty, root); err == nil || !strings.Contains(err.Error(), "has no sample") {
		t.Errorf("error %v", err)
	}
}

func TestCellsKeepCode(t *testing.T) {
	if got, want := cell("a|b *c* <d> `^[*<]|x$` *"), "a\\|b \\*c\\* &lt;d> `^[*<]\\|x$` \\*"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
