package resource

import (
	"encoding/json"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	metav1validation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// AnnotationInherited lists the keys that an object has from spec.inheritedMetadata, so that they can be removed again.
const AnnotationInherited = "messaging.turnstone.dev/inherited"

// inheritedKeys is the value of AnnotationInherited.
type inheritedKeys struct {
	Labels      []string `json:"labels,omitempty"`
	Annotations []string `json:"annotations,omitempty"`
}

// Inherit gives an object the labels and annotations that all objects of its broker have, and removes those that it
// inherited before. The object's own ones stay.
func Inherit(o metav1.Object, m *v1.InheritedMetadata) {
	labels, annotations := maps.Clone(o.GetLabels()), maps.Clone(o.GetAnnotations())
	var before, now inheritedKeys
	if json.Unmarshal([]byte(annotations[AnnotationInherited]), &before) == nil {
		drop(labels, before.Labels)
		drop(annotations, before.Annotations)
	}
	delete(annotations, AnnotationInherited)
	if m != nil {
		labels, now.Labels = add(labels, m.Labels)
		annotations, now.Annotations = add(annotations, m.Annotations)
	}
	if len(now.Labels)+len(now.Annotations) > 0 {
		text, err := json.Marshal(now)
		if err == nil {
			annotations, _ = add(annotations, map[string]string{AnnotationInherited: string(text)})
		}
	}
	o.SetLabels(labels)
	o.SetAnnotations(annotations)
}

// CheckInherited returns an error if metadata are invalid for every object.
func CheckInherited(m *v1.InheritedMetadata) error {
	if m == nil {
		return nil
	}
	at := field.NewPath("inheritedMetadata")
	problems := metav1validation.ValidateLabels(m.Labels, at.Child("labels"))
	return append(problems, validation.ValidateAnnotations(m.Annotations, at.Child("annotations"))...).ToAggregate()
}

func drop(from map[string]string, keys []string) {
	for _, k := range keys {
		delete(from, k)
	}
}

// add adds missing keys to a map, and returns the added keys.
func add(to, more map[string]string) (map[string]string, []string) {
	var added []string
	for _, k := range slices.Sorted(maps.Keys(more)) {
		if _, has := to[k]; has {
			continue
		}
		if to == nil {
			to = map[string]string{}
		}
		to[k] = more[k]
		added = append(added, k)
	}
	return to, added
}
