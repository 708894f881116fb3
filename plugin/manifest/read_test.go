package manifest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

const two = "apiVersion: messaging.turnstone.dev/v1\nkind: Queue\nmetadata: {name: a}\nspec: {brokerRef: {name: b}}\n---\n# nothing\n---\n" +
	`{"apiVersion":"v1","kind":"List","items":[{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"c"}},{"apiVersion":"messaging.turnstone.dev/v1","kind":"Binding","metadata":{"name":"d","namespace":"n"},"spec":{"source":"s","destination":"q","brokerRef":{"name":"b"}}}]}` + "\n"

func TestRead(t *testing.T) {
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, "below"), 0o755); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{"a.yaml": two, "b.txt": "no", "below/c.yml": two} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		paths     []string
		recursive bool
		want      int
	}{
		{[]string{dir}, false, 3}, {[]string{dir}, true, 6}, {[]string{"-", filepath.Join(dir, "a.yaml")}, false, 6},
	} {
		docs, err := Read(c.paths, c.recursive, strings.NewReader(two))
		if err != nil || len(docs) != c.want {
			t.Errorf("%v: %d documents, %v", c.paths, len(docs), err)
		}
	}
	docs, err := ReadStream("in", []byte(two))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	scheme := newScheme(t)
	for _, d := range docs {
		o, err := first(d.Topology(scheme, "here"))
		if err != nil {
			t.Fatal(err)
		}
		if o == nil {
			got = append(got, d.At+" other")
			continue
		}
		got = append(got, fmt.Sprintf("%s %s/%s", d.At, o.GetNamespace(), o.GetName()))
	}
	if want := "in[0] here/a|in[2].items[0] other|in[2].items[1] n/d"; strings.Join(got, "|") != want {
		t.Errorf("read %v, wanted %s", got, want)
	}
}

func TestWrongManifests(t *testing.T) {
	scheme := newScheme(t)
	const head = "apiVersion: messaging.turnstone.dev/v1\n"
	for text, want := range map[string]string{
		"a: [": "x[0]: yaml: line 1: did not find expected node content",
		"a: 1": "x[0]: it is not a Kubernetes object: apiVersion or kind is missing",
		"- 1":  "it is not a Kubernetes object",
		head + "kind: Shelf\nmetadata: {name: a}":                                                           "x[0]: kind Shelf does not exist in messaging.turnstone.dev/v1",
		"apiVersion: messaging.turnstone.dev/v9\nkind: Queue\nmetadata: {name: a}":                          "apiVersion messaging.turnstone.dev/v9 is not known",
		head + "kind: Queue\nmetadata: {name: a}\nspec: {brokerRef: {name: b}, maxlen: 5}":                  `x[0]: Queue "a": unknown field "maxlen"`,
		head + "kind: Binding\nmetadata: {name: a}\nspec: {source: s, destination: q, routingKey: NO}":      "routingKey must be a text",
		head + "kind: Binding\nmetadata: {name: 01234}":                                                     "metadata.name must be a text",
		head + "kind: Queue\nspec: {brokerRef: {name: b}}":                                                  "Queue has no metadata.name",
		head + "kind: Queue\nmetadata: {name: a}\nspec: {brokerRef: {name: b}, maxLength: 5, maxLength: 6}": "already set",
	} {
		docs, err := ReadStream("x", []byte(text))
		for _, d := range docs {
			if _, e := d.Topology(scheme, "n"); e != nil {
				err = e
			}
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, wanted %s", text, err, want)
		}
	}
	if _, err := Read([]string{t.TempDir()}, false, nil); err == nil || !strings.Contains(err.Error(), "holds no .yaml") {
		t.Errorf("an empty directory: %v", err)
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(two))
	f.Add([]byte(`{"apiVersion":"v1","kind":"List","items":[{"items":[]}]}`))
	scheme := runtime.NewScheme()
	if err := v1.AddToScheme(scheme); err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		docs, err := ReadStream("x", text)
		if err != nil {
			return
		}
		for _, d := range docs {
			if o, err := first(d.Topology(scheme, "n")); err == nil && o != nil && o.GetName() == "" {
				t.Error("an object without a name")
			}
		}
	})
}

// TestFilesAsTheyAreSaved reads the files that PowerShell's > writes, and refuses those in another encoding.
func TestFilesAsTheyAreSaved(t *testing.T) {
	text := "apiVersion: v1\r\nkind: ConfigMap\r\nmetadata: {name: köln}\r\n"
	wide := []byte{0xff, 0xfe}
	for _, r := range text {
		wide = append(wide, byte(r), byte(r>>8))
	}
	for name, file := range map[string][]byte{"byte-order mark": []byte("\ufeff" + text), "UTF-16": wide} {
		if docs, err := ReadStream(name, file); err != nil || len(docs) != 1 || docs[0].Name != "köln" {
			t.Errorf("%s: %+v, %v", name, docs, err)
		}
	}
	if _, err := ReadStream("old.yaml", []byte("a: 1\nname: k\xf6ln\n")); err == nil || !strings.Contains(err.Error(), "old.yaml: line 2: byte 0xF6 is not UTF-8") {
		t.Errorf("Windows-1252: %v", err)
	}
}

func TestSizesAndDurations(t *testing.T) {
	scheme := newScheme(t)
	for spec, want := range map[string]string{
		"{messageTTL: 7d, maxLengthBytes: 1Ki}": "168h0m0s 1024",
		"{messageTTL: 7d, maxLenght: 1}":        `unknown field "maxLenght"`,
		"{maxLengthBytes: 1GB}":                 `maxLengthBytes: "1GB" is not a size`,
	} {
		docs, err := Parse("in", []byte("{apiVersion: messaging.turnstone.dev/v1, kind: Queue, metadata: {name: q}, spec: "+spec+"}"))
		if err != nil {
			t.Fatal(err)
		}
		o, err := first(docs[0].Topology(scheme, "here"))
		got := fmt.Sprint(err)
		if q, ok := o.(*v1.Queue); ok && q.Spec.MessageTTL != nil && q.Spec.MaxLengthBytes != nil {
			got = fmt.Sprint(q.Spec.MessageTTL.Duration, *q.Spec.MaxLengthBytes)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", spec, got, want)
		}
	}
}

func first(objects []v1.Topology, err error) (v1.Topology, error) {
	if len(objects) == 0 {
		return nil, err
	}
	return objects[0], err
}

func TestSubscriptionOfTheEarlierVersionIsItsParts(t *testing.T) {
	scheme := newScheme(t)
	docs, err := Parse("in", []byte("{apiVersion: messaging.turnstone.dev/v1alpha1, kind: Subscription, metadata: {name: s}, spec: {topic: t, rules: [{name: a}, {name: b}]}}"))
	if err != nil {
		t.Fatal(err)
	}
	parts, err := docs[0].Topology(scheme, "here")
	if err != nil || len(parts) != 3 || parts[0].NameInBroker() != "t/Subscriptions/s" || parts[2].GetNamespace() != "here" {
		t.Errorf("%v, %v", parts, err)
	}
}

func newScheme(t *testing.T) *runtime.Scheme {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := v1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	return scheme
}
