package rabbitmq

import (
	"bytes"
	"fmt"
	"path/filepath"
	"testing"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/internal/testkit/golden"
	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
	"github.com/turnstone-mq/turnstone/plugin/manifest"
)

// compare compares manifests, and the skipped items behind them, with a file.
func compare(t *testing.T, file string, r Result) {
	t.Helper()
	got, err := written(r.Objects)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range r.Skipped {
		got = fmt.Appendf(got, "# %s: %s\n", s.What, s.Why)
	}
	golden.Equal(t, filepath.Join("testdata", file), got)
}

func TestResources(t *testing.T) {
	docs, err := manifest.Read([]string{filepath.Join("testdata", "resources.yaml")}, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	compare(t, "resources.golden.yaml", Resources(docs, manifest.Target{}))
	r := Resources(docs, manifest.Target{Broker: "ours", Namespace: "there"})
	for _, o := range r.Objects {
		if o.BrokerName() != "ours" || o.GetNamespace() != "there" {
			t.Errorf("%s is for %s in %s", o.GetName(), o.BrokerName(), o.GetNamespace())
		}
	}
}

// TestDefinitions translates the objects that the broker reads of the same file.
func TestDefinitions(t *testing.T) {
	file := testfile.Read(t, filepath.Join("..", "..", "broker", "definitions", "testdata", "rabbitmq.json"))
	if !IsDefinitions(file) {
		t.Error("definitions are not known as such")
	}
	r, err := Definitions(file, "", manifest.Target{Broker: "broker"})
	if err != nil {
		t.Fatal(err)
	}
	compare(t, "definitions.golden.yaml", r)
	if text, err := written(r.Objects); err != nil || bytes.Contains(text, []byte("rabbit-sha256")) || bytes.Contains(text, []byte("passwordHash")) {
		t.Errorf("a hash is in the manifests (%v)", err)
	}
	if _, err := Definitions([]byte(`{"queues": 5}`), "", manifest.Target{Broker: "b"}); err == nil {
		t.Error("wrong definitions are translated")
	}
}

func TestFileFormatDetection(t *testing.T) {
	for text, want := range map[string]bool{
		`{"queues":[]}`: true, `{"apiVersion":"v1"}`: false, "apiVersion: v1\nkind: List": false, `{"queues":[`: true, "{apiVersion: v1}": false,
	} {
		if got := IsDefinitions([]byte(text)); got != want {
			t.Errorf("%s: definitions %t", text, got)
		}
	}
}

func FuzzResources(f *testing.F) {
	text := testfile.Read(f, filepath.Join("testdata", "resources.yaml"))
	f.Add(text)
	f.Fuzz(func(t *testing.T, text []byte) {
		docs, err := manifest.ReadStream("x", text)
		if err != nil {
			return
		}
		r := Resources(docs, manifest.Target{Broker: "b"})
		if len(r.Objects)+len(r.Skipped) < len(docs) {
			t.Errorf("%d documents, but only %d objects and %d reasons", len(docs), len(r.Objects), len(r.Skipped))
		}
	})
}

func TestProtectedVirtualHostIsRetained(t *testing.T) {
	r, err := Definitions([]byte(`{"vhosts": [{"name": "v", "metadata": {"protected_from_deletion": true}}]}`), "", manifest.Target{Broker: "b"})
	if err != nil {
		t.Fatal(err)
	}
	got, err := written(r.Objects)
	if err != nil || !bytes.Contains(got, []byte("deletionPolicy: Retain")) {
		t.Errorf("%s, %v; skipped %v", got, err, r.Skipped)
	}
}

func written(objects []v1.Topology) ([]byte, error) {
	var b bytes.Buffer
	err := manifest.Write(&b, objects)
	return b.Bytes(), err
}

func TestParametersBecomeLinksWithTheirUser(t *testing.T) {
	r, err := Definitions([]byte(`{"parameters": [{"component": "shovel", "vhost": "/", "name": "away",
		"value": {"src-uri": "amqp://", "src-queue": "q", "dest-uri": "amqp://far:s3cr3t@far.example", "dest-queue": "q"}}]}`), "", manifest.Target{Broker: "b"})
	if err != nil {
		t.Fatal(err)
	}
	compare(t, "parameters.golden.yaml", r)
}

func TestDefinitionsInYAMLKeepTheirText(t *testing.T) {
	file := []byte("# of the shop\nqueues:\n  - {name: NO, vhost: /, durable: true}\n")
	if !IsDefinitions(file) {
		t.Fatal("the file counts as a manifest")
	}
	r, err := Definitions(file, "", manifest.Target{Broker: "b"})
	if err != nil || len(r.Objects) != 1 || r.Objects[0].(*v1.Queue).Spec.Name != "NO" {
		t.Errorf("got %+v, %v", r, err)
	}
}
