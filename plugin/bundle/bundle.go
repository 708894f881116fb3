// Package bundle writes the files of a debug bundle as a .tar.gz, and removes secrets from them. Package plugin chooses the
// content of a bundle; this package finds the secrets, in two ways: by the form of a text, and by the known secret values.
package bundle

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"
)

// Bundle is a .tar.gz that is being written. All content passes its Scrubber.
type Bundle struct {
	Scrubber
	folder string
	zip    *gzip.Writer
	tar    *tar.Writer
	now    time.Time
}

// New begins a bundle with all files in a folder.
func New(w io.Writer, folder string, now time.Time) *Bundle {
	z := gzip.NewWriter(w)
	return &Bundle{folder: folder, zip: z, tar: tar.NewWriter(z), now: now}
}

// Add adds a file.
func (b *Bundle) Add(name string, content []byte) error {
	content = b.Scrub(content)
	const mode = 0o600
	h := &tar.Header{Name: path.Join(b.folder, name), Mode: mode, Size: int64(len(content)), ModTime: b.now}
	if err := b.tar.WriteHeader(h); err != nil {
		return fmt.Errorf("bundle %s: %w", name, err)
	}
	if _, err := b.tar.Write(content); err != nil {
		return fmt.Errorf("bundle %s: %w", name, err)
	}
	return nil
}

// Close ends the bundle; w stays open.
func (b *Bundle) Close() error { return errors.Join(b.tar.Close(), b.zip.Close()) }

// Manifests returns objects in YAML, without irrelevant fields and those that may be secret: values of environment
// variables, of annotations that are not ours, and the arguments of other containers than the broker's.
func (b *Bundle) Manifests(objects []runtime.Object) ([]byte, error) {
	var out bytes.Buffer
	for i, o := range objects {
		fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(o)
		if err != nil {
			return nil, fmt.Errorf("manifest: %w", err)
		}
		if fields["kind"] == "Secret" {
			return nil, fmt.Errorf("manifest: a Secret does not belong in a bundle")
		}
		b.prune(fields)
		text, err := yaml.Marshal(fields)
		if err != nil {
			return nil, fmt.Errorf("manifest: %w", err)
		}
		if i > 0 {
			out.WriteString("---\n")
		}
		out.Write(text)
	}
	return out.Bytes(), nil
}

// prune removes fields from an object, at any depth, that do not belong into a bundle.
func (b *Bundle) prune(fields map[string]any) {
	delete(fields, "managedFields")
	for name, value := range fields {
		switch v := value.(type) {
		case map[string]any:
			if name == "annotations" {
				b.pruneAnnotations(v)
				continue
			}
			b.prune(v)
		case []any:
			b.pruneList(name, v)
		}
	}
}

func (b *Bundle) pruneList(name string, list []any) {
	for _, item := range list {
		fields, ok := item.(map[string]any)
		if !ok {
			continue
		}
		switch name {
		case "env", "httpHeaders":
			b.forget(fields, "value")
		case "containers", "initContainers", "ephemeralContainers":
			if fields["name"] != "broker" {
				b.forget(fields, "args")
				b.forget(fields, "command")
			}
		}
		b.prune(fields)
	}
}

// forget removes a value from its object, and from all other content if it looks secret.
func (b *Bundle) forget(fields map[string]any, field string) {
	value, ok := fields[field]
	if !ok {
		return
	}
	if text, ok := value.(string); ok {
		if name, _ := fields["name"].(string); LooksSecret(name, text) {
			b.Know([]byte(text))
		}
	}
	fields[field] = Removed
}

// ours are the prefixes of the annotations that stay.
var ours = []string{"messaging.turnstone.dev/", "meta.helm.sh/", "pv.kubernetes.io/", "volume.kubernetes.io/"}

func (b *Bundle) pruneAnnotations(annotations map[string]any) {
	for name, value := range annotations {
		if slices.ContainsFunc(ours, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			continue
		}
		if text, ok := value.(string); ok && LooksSecret(name, text) && len(text) < 1024 {
			b.Know([]byte(text))
		}
		annotations[name] = Removed
	}
}
