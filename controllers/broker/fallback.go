package broker

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// +kubebuilder:rbac:groups=apps,resources=controllerrevisions,verbs=get

// annotationFailure is a failure in the StatefulSet whose template was taken back. The next apply removes it.
const annotationFailure = "messaging.turnstone.dev/failure"

// A failure is a template with which no pod has started.
type failure struct {
	Template string `json:"template"` // a hash
	Problem  string `json:"problem"`
}

// fallBack ends an outage that a failing template has caused: it gives the StatefulSet the former template, as kubectl rollout undo does.
// The failing pods are outdated then, and are replaced.
func (s *scope) fallBack(ctx context.Context) error {
	ordinal, needed := s.members.Fallback()
	if !needed || !s.finished("statefulset") || s.volume == nil || s.volume.Annotations[annotationProven] == s.set.Status.UpdateRevision ||
		!s.runsConfiguration(ctx, s.pods[ordinal]) {
		return nil
	}
	revision := &appsv1.ControllerRevision{}
	key := types.NamespacedName{Namespace: s.broker.Namespace, Name: s.pods[ordinal].Labels[appsv1.ControllerRevisionHashLabelKey]}
	if err := s.Live.Get(ctx, key, revision); err != nil {
		return client.IgnoreNotFound(err)
	}
	var former appsv1.StatefulSet
	if err := json.Unmarshal(revision.Data.Raw, &former); err != nil {
		return fmt.Errorf("read ControllerRevision %s: %w", key.Name, err)
	}
	failed := failure{Template: s.template}
	for _, p := range s.members {
		if !p.Outdated && len(p.Problems) > 0 {
			failed.Problem = strings.Join(p.Problems, ", ")
		}
	}
	text, err := json.Marshal(failed)
	if err != nil {
		return err
	}
	before := s.set.DeepCopy()
	s.set.Spec.Template = former.Spec.Template
	delete(s.set.Annotations, annotationApplied) // it does not hold any more
	delete(s.set.Annotations, resource.AnnotationImage)
	metav1.SetMetaDataAnnotation(&s.set.ObjectMeta, annotationFailure, string(text))
	return s.patch(ctx, "restore the former template of", s.set, ifUnchanged(before), Owner)
}

// recordProven records that the current template works. Pods that fail with it later have another cause, such as a lost node.
func (s *scope) recordProven(ctx context.Context) error {
	proves := func(p *corev1.Pod) bool {
		return serves(p) && p.Labels[appsv1.ControllerRevisionHashLabelKey] == s.set.Status.UpdateRevision
	}
	if len(s.members) < 2 || !slices.ContainsFunc(s.pods, proves) {
		return nil
	}
	return s.record(ctx, annotationProven, s.set.Status.UpdateRevision)
}

// runsConfiguration reports whether a pod has the present configuration in force. Otherwise its template may not start with that file.
func (s *scope) runsConfiguration(ctx context.Context, pod *corev1.Pod) bool {
	ctx, cancel := context.WithTimeout(ctx, podTimeout)
	defer cancel()
	c, err := s.Connections.ToPod(ctx, s.broker, pod)
	if err != nil {
		return false
	}
	state, err := c.Config(ctx)
	return err == nil && (state.Content == s.content || holdsConfig(state, s.config))
}

// checkFailure refuses a template that fallBack has taken back.
func (s *scope) checkFailure(running, wanted *appsv1.StatefulSet) error {
	text, err := json.Marshal(wanted.Spec.Template)
	if err != nil {
		return err
	}
	s.template = fmt.Sprintf("%.8x", sha256.Sum256(text))
	var failed failure
	if json.Unmarshal([]byte(running.Annotations[annotationFailure]), &failed) != nil || failed.Template != s.template {
		return nil
	}
	return &refusal{condition.TemplateFails, fmt.Sprintf(
		"no pod has started with the last change (%s), and the quorum was lost, so the pods have their former template again: "+
			"revert or correct the change, or try it again with: kubectl annotate statefulset %s --namespace %s %s-",
		failed.Problem, running.Name, running.Namespace, annotationFailure)}
}
