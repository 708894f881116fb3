package resource

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// Defaults are the operator's settings for brokers whose own spec has none.
type Defaults struct {
	// InheritedMetadata is merged with that of a broker, whose own values take precedence.
	InheritedMetadata *v1.InheritedMetadata `json:"inheritedMetadata,omitempty"`
	NetworkPolicy     *v1.NetworkPolicy     `json:"networkPolicy,omitempty"`
	ImagePullSecrets  []v1.LocalReference   `json:"imagePullSecrets,omitempty"`
	Resources         *v1.Resources         `json:"resources,omitempty"`
	NodeSelector      map[string]string     `json:"nodeSelector,omitempty"`
	Tolerations       []corev1.Toleration   `json:"tolerations,omitempty"`
	PriorityClassName string                `json:"priorityClassName,omitempty"`
}

// ParseDefaults reads defaults as JSON; an empty text has none. Unknown keys are errors.
func ParseDefaults(text string) (d Defaults, err error) {
	if text == "" {
		return d, nil
	}
	decoder := json.NewDecoder(bytes.NewReader([]byte(text)))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&d); err != nil {
		return d, fmt.Errorf("defaults of brokers: %w", err)
	}
	return d, nil
}

// Fill returns a copy of a broker that has the defaults.
func (d Defaults) Fill(b *v1.MessageBroker) *v1.MessageBroker {
	b = b.DeepCopy()
	s := &b.Spec
	s.InheritedMetadata = joined(d.InheritedMetadata, s.InheritedMetadata)
	s.NetworkPolicy = cmp.Or(s.NetworkPolicy, d.NetworkPolicy)
	if len(s.ImagePullSecrets) == 0 {
		s.ImagePullSecrets = d.ImagePullSecrets
	}
	s.Resources = cmp.Or(s.Resources, d.Resources)
	if len(s.NodeSelector) == 0 {
		s.NodeSelector = d.NodeSelector
	}
	if len(s.Tolerations) == 0 {
		s.Tolerations = d.Tolerations
	}
	s.PriorityClassName = cmp.Or(s.PriorityClassName, d.PriorityClassName)
	return b
}

// joined merges two sets of metadata, of which the second takes precedence; nil if there is none.
func joined(under, over *v1.InheritedMetadata) *v1.InheritedMetadata {
	if under == nil || over == nil {
		return cmp.Or(under, over)
	}
	return &v1.InheritedMetadata{Labels: labels.Merge(under.Labels, over.Labels), Annotations: labels.Merge(under.Annotations, over.Annotations)}
}

// PodDefaults returns the defaults that apply to a broker's pod, with the broker's inherited metadata. They restart
// no pod: a StatefulSet keeps those with which its pod started.
func (d Defaults) PodDefaults(b *v1.MessageBroker) Defaults {
	d.NetworkPolicy = nil
	d.InheritedMetadata = joined(d.InheritedMetadata, b.Spec.InheritedMetadata)
	return d
}

// annotationDefaults is the annotation of a StatefulSet with the PodDefaults of its template.
const annotationDefaults = "messaging.turnstone.dev/pod-defaults"

// DefaultsOf returns the PodDefaults of a StatefulSet. One of an older version has none.
func DefaultsOf(s *appsv1.StatefulSet) (d Defaults) {
	if json.Unmarshal([]byte(s.Annotations[annotationDefaults]), &d) != nil {
		return Defaults{}
	}
	return d
}

// note writes PodDefaults for DefaultsOf into a StatefulSet.
func (d Defaults) note(s *appsv1.StatefulSet) error {
	if reflect.ValueOf(d).IsZero() {
		return nil
	}
	text, err := json.Marshal(d)
	if err != nil {
		return fmt.Errorf("encode defaults of the pod: %w", err)
	}
	s.Annotations, _ = add(s.Annotations, map[string]string{annotationDefaults: string(text)})
	return nil
}

// SamePods reports whether a StatefulSet runs the pods of another one already.
func SamePods(running, wanted *appsv1.StatefulSet) bool {
	is, err := Declared(wanted.Spec.Template.DeepCopy())
	if err != nil {
		return false
	}
	was, err := Declared(running.Spec.Template.DeepCopy())
	return err == nil && Covers(was, is)
}

// KeepClaims keeps the metadata of the claim template of an existing StatefulSet: it cannot be changed. The claim
// itself is updated.
func KeepClaims(wanted, running *appsv1.StatefulSet) {
	if len(wanted.Spec.VolumeClaimTemplates) == 0 || len(running.Spec.VolumeClaimTemplates) == 0 {
		return
	}
	to, from := &wanted.Spec.VolumeClaimTemplates[0], running.Spec.VolumeClaimTemplates[0]
	to.Labels, to.Annotations = from.Labels, from.Annotations
}

// annotationPods is the annotation of a claim with the pods of a StatefulSet that is being made again.
const annotationPods = "messaging.turnstone.dev/pods"

// NotePods records the pods of a StatefulSet in their claim, for its successor: only with the same template do they continue.
func NotePods(claim *corev1.PersistentVolumeClaim, s *appsv1.StatefulSet) error {
	left := appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Replicas: s.Spec.Replicas, Template: s.Spec.Template}}
	left.Status.ReadyReplicas = s.Status.ReadyReplicas
	if defaults, has := s.Annotations[annotationDefaults]; has {
		left.Annotations = map[string]string{annotationDefaults: defaults}
	}
	text, err := json.Marshal(left)
	if err != nil {
		return fmt.Errorf("encode the pods of StatefulSet %s: %w", s.Name, err)
	}
	claim.Annotations, _ = add(claim.Annotations, map[string]string{annotationPods: string(text)})
	return nil
}

// NotedPods returns the record of NotePods; nil if there is none.
func NotedPods(claim *corev1.PersistentVolumeClaim) *appsv1.StatefulSet {
	s := &appsv1.StatefulSet{}
	if json.Unmarshal([]byte(claim.Annotations[annotationPods]), s) != nil {
		return nil
	}
	return s
}

// ForgetPods removes the record of NotePods from a claim.
func ForgetPods(claim metav1.Object) { delete(claim.GetAnnotations(), annotationPods) }

// TemplateAnnotations returns the annotations that other clients added to the template of a StatefulSet, such as
// kubectl rollout restart.
func TemplateAnnotations(running, wanted *appsv1.StatefulSet) map[string]string {
	others := maps.Clone(running.Spec.Template.Annotations)
	maps.DeleteFunc(others, func(k, _ string) bool { _, ours := wanted.Spec.Template.Annotations[k]; return ours })
	return others
}
