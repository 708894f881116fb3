// Package undecodable keeps an object that its Go type does not decode from harming other objects. The API server may have stored it
// under an earlier schema, and one such object would fail every list and watch of its kind.
//
// The operator reads such an object without the offending fields, and with the reason in an annotation that exists only in memory.
// Controllers write patches, so the stored object stays as it is.
package undecodable

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	kubejson "k8s.io/apimachinery/pkg/util/json"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

const annotation = "messaging.turnstone.dev/undecodable"

var scheme = func() *runtime.Scheme {
	s := runtime.NewScheme()
	utilruntime.Must(v1.AddToScheme(s))
	return s
}()

// Reason returns why the spec of an object is incomplete, as a message for its status; empty if it is complete.
func Reason(o metav1.Object) string { return o.GetAnnotations()[annotation] }

// Salvage returns the JSON of an object or a list in a form that decodes. Anything but the operator's kinds stays as it is.
func Salvage(text []byte) []byte {
	var head metav1.TypeMeta
	if json.Unmarshal(text, &head) != nil || head.APIVersion != v1.GroupVersion.String() || decode(head.Kind, text) == nil {
		return text
	}
	var fields map[string]any
	if kubejson.Unmarshal(text, &fields) != nil {
		return text
	}
	if kind, isList := strings.CutSuffix(head.Kind, "List"); isList {
		items, _ := fields["items"].([]any)
		for _, item := range items {
			if o, ok := item.(map[string]any); ok {
				prune(kind, o)
			}
		}
	} else {
		prune(head.Kind, fields)
	}
	return encode(fields)
}

// prune removes the fields of an object's spec and status that do not decode.
func prune(kind string, o map[string]any) {
	if decode(kind, encode(o)) == nil {
		return
	}
	for _, part := range []string{"spec", "status"} {
		fields, _ := o[part].(map[string]any)
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			err := decode(kind, encode(map[string]any{part: map[string]any{name: fields[name]}}))
			if err == nil {
				continue
			}
			delete(fields, name)
			if part == "spec" {
				reason := fmt.Sprintf("spec.%s has a value that the operator cannot read: correct it: %v", name, err)
				unstructured.SetNestedField(o, reason, "metadata", "annotations", annotation) //nolint:errcheck // metadata is an object
			}
		}
	}
}

// decode returns the error with which the operator's client would decode a text. Kinds that it does not know have none.
func decode(kind string, text []byte) error {
	if !scheme.Recognizes(v1.GroupVersion.WithKind(kind)) {
		return nil
	}
	o, err := scheme.New(v1.GroupVersion.WithKind(kind))
	if err != nil {
		return err
	}
	return kubejson.Unmarshal(text, o)
}

func encode(fields map[string]any) []byte {
	text, _ := json.Marshal(fields) // it was decoded from JSON
	return text
}
