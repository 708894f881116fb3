package manifest

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/subscription"
	"github.com/turnstone-mq/turnstone/internal/console"
	"github.com/turnstone-mq/turnstone/internal/spec"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// Document is one object of a file.
type Document struct {
	At         string // such as FILE[2]
	APIVersion string
	Kind       string
	Name       string
	Namespace  string
	JSON       []byte
}

// maxBytes limits how much is read of one file.
const maxBytes = 64 << 20

// Read reads the documents of files, of directories (their .yaml, .yml and .json files, with recursive also in
// subdirectories), and of in, whose path is -. Lists are split.
func Read(paths []string, recursive bool, in io.Reader) ([]Document, error) {
	var out []Document
	for _, path := range paths {
		files, err := files(path, recursive)
		if err != nil {
			return nil, err
		}
		for _, name := range files {
			file, err := ReadBytes(name, in)
			if err != nil {
				return nil, err
			}
			docs, err := ReadStream(name, file)
			if err != nil {
				return nil, err
			}
			out = append(out, docs...)
		}
	}
	return out, nil
}

// files returns the files of a path, by name.
func files(path string, recursive bool) ([]string, error) {
	if path == "-" {
		return []string{path}, nil
	}
	info, err := os.Stat(path)
	if err != nil || !info.IsDir() {
		return []string{path}, err
	}
	var out []string
	err = filepath.WalkDir(path, func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && name != path && !recursive:
			return filepath.SkipDir
		case !d.IsDir() && slices.Contains([]string{".yaml", ".yml", ".json"}, filepath.Ext(name)):
			out = append(out, name)
		}
		return nil
	})
	if err == nil && len(out) == 0 {
		err = fmt.Errorf("%s holds no .yaml, .yml or .json file", path)
	}
	return out, err
}

// ReadBytes reads a file of at most maxBytes.
func ReadBytes(name string, in io.Reader) ([]byte, error) {
	return console.ReadInput(name, in, maxBytes)
}

// ReadStream parses the documents of a file.
func ReadStream(name string, file []byte) ([]Document, error) {
	text, err := textfile.Decode(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	r := utilyaml.NewYAMLReader(bufio.NewReader(bytes.NewReader(text)))
	var out []Document
	for n := 0; ; n++ {
		text, err := r.Read()
		if errors.Is(err, io.EOF) {
			return out, nil
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		docs, err := Parse(fmt.Sprintf("%s[%d]", name, n), text)
		if err != nil {
			return nil, err
		}
		out = append(out, docs...)
	}
}

// toJSON converts a document as kubectl does, so that a plan shows what kubectl will apply. JSON and YAML have different escapes, so
// JSON first gets those that both have.
func toJSON(text []byte) ([]byte, error) {
	if json.Valid(text) {
		var err error
		if text, err = spec.ToJSON[any](text); err != nil {
			return nil, err
		}
	}
	return yaml.YAMLToJSONStrict(text)
}

// Parse parses one document of YAML or JSON; an empty one returns none, a List its items.
func Parse(at string, text []byte) ([]Document, error) {
	b, err := toJSON(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", at, err)
	}
	if bytes.Equal(b, []byte("null")) {
		return nil, nil
	}
	var head struct {
		APIVersion string `json:"apiVersion"`
		Kind       string `json:"kind"`
		Metadata   struct {
			Name      string `json:"name"`
			Namespace string `json:"namespace"`
		} `json:"metadata"`
		Items []runtime.RawExtension `json:"items"`
	}
	if err := json.Unmarshal(b, &head); err != nil {
		return nil, fmt.Errorf("%s: it is not a Kubernetes object: %w", at, withAdvice(err))
	}
	if head.Kind == "" || head.APIVersion == "" {
		return nil, fmt.Errorf("%s: it is not a Kubernetes object: apiVersion or kind is missing", at)
	}
	if !strings.HasSuffix(head.Kind, "List") || head.Items == nil {
		return []Document{{at, head.APIVersion, head.Kind, head.Metadata.Name, head.Metadata.Namespace, b}}, nil
	}
	var out []Document
	for i, item := range head.Items {
		docs, err := Parse(fmt.Sprintf("%s.items[%d]", at, i), item.Raw)
		if err != nil {
			return nil, err
		}
		out = append(out, docs...)
	}
	return out, nil
}

// Group returns the API group of a document.
func (d Document) Group() string {
	group, _, _ := strings.Cut(d.APIVersion, "/")
	return group
}

// Topology returns the objects in a broker that a document declares: itself, or the parts of a Subscription. Other documents have none.
func (d Document) Topology(s *runtime.Scheme, namespace string) ([]v1.Topology, error) {
	if d.Group() != v1.GroupVersion.Group {
		return nil, nil
	}
	if !v1.IsServed(d.APIVersion) {
		return nil, fmt.Errorf("%s: apiVersion %s is not known; this plugin knows %s", d.At, d.APIVersion, v1.GroupVersion)
	}
	o, err := s.New(v1.GroupVersion.WithKind(d.Kind))
	if err != nil {
		return nil, fmt.Errorf("%s: kind %s does not exist in %s", d.At, d.Kind, v1.GroupVersion)
	}
	sub, isSubscription := o.(*v1.Subscription)
	topology, ok := o.(v1.Topology)
	if !ok && !isSubscription {
		return nil, nil
	}
	t := o.(client.Object)
	if err := unmarshalStrict(d.JSON, t); err != nil {
		why := strings.TrimPrefix(withAdvice(err).Error(), "json: ")
		return nil, fmt.Errorf("%s: %s %q: %s", d.At, d.Kind, d.Name, why)
	}
	if t.GetName() == "" {
		return nil, fmt.Errorf("%s: %s has no metadata.name", d.At, d.Kind)
	}
	t.GetObjectKind().SetGroupVersionKind(v1.GroupVersion.WithKind(d.Kind))
	t.SetNamespace(cmp.Or(t.GetNamespace(), namespace))
	if isSubscription {
		return subscription.Parts(sub), nil
	}
	return []v1.Topology{topology}, nil
}

// withAdvice explains a value that kubectl reads as a boolean or a number, and that Kubernetes then refuses in a field for text.
func withAdvice(err error) error {
	wrong, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok || wrong.Type.Kind() != reflect.String || wrong.Value != "bool" && wrong.Value != "number" {
		return err
	}
	return fmt.Errorf("%s must be a text, and kubectl reads its value as a %s: put it in quotes", wrong.Field, wrong.Value)
}

// strict refuses unknown fields. Package yaml would turn the false of a plain NO into the text "false".
func strict(data []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	return d.Decode(into)
}

// unmarshalStrict refuses unknown fields, also in a spec that decodes itself.
func unmarshalStrict(data []byte, t client.Object) error {
	if err := strict(data, t); err != nil {
		return err
	}
	spec, ok := reflect.ValueOf(t).Elem().FieldByName("Spec").Addr().Interface().(v1.UnitDecoder)
	var parts struct{ Spec json.RawMessage }
	if err := json.Unmarshal(data, &parts); err != nil || !ok || parts.Spec == nil {
		return err
	}
	return spec.UnmarshalWith(parts.Spec, strict)
}
