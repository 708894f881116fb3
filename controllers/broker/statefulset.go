package broker

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// statefulSet applies the StatefulSet. The step members restarts the pods that lack its template.
func statefulSet(ctx context.Context, s *scope) (wait, error) {
	running, err := s.statefulSet(ctx)
	if err != nil {
		return wait{}, err
	}
	if s.losesVolume() {
		return wait{}, nil
	}
	image, err := s.image(ctx)
	if err != nil {
		return wait{}, err
	}
	pods := s.noted(running)
	wanted, err := s.pod(pods, image)
	if err != nil {
		return wait{}, &refusal{condition.InvalidConfiguration, err.Error()}
	}
	if w, err := s.checkRestore(ctx, pods, wanted); w.reason != "" || err != nil {
		return w, err
	}
	if running == nil {
		s.keepOrphan(wanted)
	} else {
		if err := s.checkFailure(running, wanted); err != nil {
			return wait{}, err
		}
		if err := s.announce(ctx, running, wanted); err != nil {
			return wait{}, err
		}
	}
	s.samePods = pods != nil && resource.SamePods(pods, wanted)
	if running != nil && !running.DeletionTimestamp.IsZero() {
		return wait{}, nil
	}
	if err := s.relabel(ctx, running); err != nil {
		return wait{}, err
	}
	if err := s.stopRolling(ctx, running, wanted); err != nil {
		return wait{}, err
	}
	// The claim keeps the record of the pods until this has succeeded: the StatefulSet may have been made, and the
	// rest have failed.
	if s.left != nil && s.samePods {
		err = s.takeOver(ctx, wanted, resource.TemplateAnnotations(pods, wanted))
	} else {
		err = s.apply(ctx, wanted)
	}
	if err != nil {
		return wait{}, err
	}
	s.applied = image
	return wait{}, s.forgetPods(ctx)
}

// scale reads the StatefulSet. If the step statefulset could not apply it, scale changes the number of pods alone.
func scale(ctx context.Context, s *scope) (wait, error) {
	set := &appsv1.StatefulSet{}
	// The cache may still have the version from before the apply, and the previous pods would count as current.
	if err := s.Live.Get(ctx, s.key(), set); err != nil {
		return wait{}, client.IgnoreNotFound(fmt.Errorf("get StatefulSet %s: %w", s.key(), err))
	}
	s.set = set
	wanted := len(s.members)
	switch has := replicasOf(set); {
	case s.finished("statefulset") || s.losesVolume() || wanted == has:
		return wait{}, nil
	case wanted > has && has > 0 && !s.finished("configuration", "access"): // new members need the ConfigMap and the NetworkPolicy
		return wait{}, nil
	case has == 0 && s.broker.Spec.Restore != nil && s.volume == nil: // the former template would start without the backup
		return wait{}, nil
	}
	before := set.DeepCopy()
	set.Spec.Replicas = new(int32(wanted))
	return wait{}, s.patch(ctx, "scale", set, client.MergeFrom(before), Owner)
}

// stopRolling takes the restarts of pods from the controller of a StatefulSet that an older operator made. An apply cannot: it leaves
// the defaults of a rolling update, which the API server refuses beside OnDelete.
func (s *scope) stopRolling(ctx context.Context, running, wanted *appsv1.StatefulSet) error {
	if running == nil || running.Spec.UpdateStrategy.Type == wanted.Spec.UpdateStrategy.Type {
		return nil
	}
	next := running.DeepCopy()
	next.Spec.UpdateStrategy = wanted.Spec.UpdateStrategy
	return s.patch(ctx, "change the update strategy of", next, client.MergeFrom(running), Owner)
}

// noted returns the StatefulSet with the pods recorded in its claim, if any: one that was just made again does not
// know yet that they are ready.
func (s *scope) noted(running *appsv1.StatefulSet) *appsv1.StatefulSet {
	if s.left == nil || running == nil {
		return cmp.Or(running, s.left)
	}
	both := s.left.DeepCopy()
	both.Spec.VolumeClaimTemplates = running.Spec.VolumeClaimTemplates
	return both
}

// pod builds the StatefulSet. Inherited metadata and defaults of the operator restart no serving pod: it keeps those
// with which it started until another change restarts it.
func (s *scope) pod(running *appsv1.StatefulSet, image string) (*appsv1.StatefulSet, error) {
	wanted, err := s.podWith(s.given, running, image)
	if err != nil || running == nil {
		return wanted, err
	}
	began := resource.DefaultsOf(running)
	if equality.Semantic.DeepEqual(began, s.given) || !slices.ContainsFunc(s.pods, runs) {
		return wanted, nil
	}
	if same, err := s.podWith(began, running, image); err == nil && resource.SamePods(running, same) {
		return same, nil
	}
	return wanted, nil
}

func (s *scope) podWith(d resource.Defaults, running *appsv1.StatefulSet, image string) (*appsv1.StatefulSet, error) {
	sized := s.decided()
	if s.hibernates() {
		sized.Spec.Replicas = s.broker.Spec.Replicas
	}
	sized.Spec.Storage.Size = s.size
	if s.guarded() { // the operator handles the deletion of the volume
		sized.Spec.Storage.DeletionPolicy = v1.DeletionRetain
	}
	wanted, err := resource.StatefulSet(sized, d, image, s.config)
	if err != nil {
		return nil, err
	}
	if s.reference != "" {
		metav1.SetMetaDataAnnotation(&wanted.ObjectMeta, annotationReferenced, s.reference)
	}
	if s.hasData() {
		resource.SkipRestore(&wanted.Spec.Template.Spec, s.presentPod(running), s.broker, s.start())
	} else if !s.isCapable(image) {
		resource.KeepRestore(&wanted.Spec.Template.Spec, s.presentPod(running), s.broker)
	}
	if s.mountsLoginFiles(running) {
		resource.MountLoginFiles(&wanted.Spec.Template.Spec, s.broker)
	}
	// A broker that has served with a fixed user has a security context constraint for it, and files of that user.
	if keepsUser := running != nil && s.served != "" && resource.HasUser(running); s.OpenShift && !keepsUser {
		resource.AnyUser(&wanted.Spec.Template.Spec)
	}
	if running != nil {
		resource.DeferVolumeBytes(wanted, running)
		resource.KeepClaims(wanted, running)
		if len(running.Spec.VolumeClaimTemplates) > 0 && len(wanted.Spec.VolumeClaimTemplates) > 0 { // the step claim template changes them
			to, from := &wanted.Spec.VolumeClaimTemplates[0].Spec, running.Spec.VolumeClaimTemplates[0].Spec
			to.Resources, to.StorageClassName = from.Resources, from.StorageClassName
			to.VolumeAttributesClassName = from.VolumeAttributesClassName // reconcileClaims gives it to each claim
		}
	}
	return wanted, nil
}

// relabel gives running pods the inherited metadata, whatever their template has. The StatefulSet, which is changed
// after the pods, records whether there was some before.
func (s *scope) relabel(ctx context.Context, running *appsv1.StatefulSet) error {
	if running == nil || s.given.InheritedMetadata == nil && running.Annotations[resource.AnnotationInherited] == "" {
		return nil
	}
	inherit := func(o metav1.Object) { resource.Inherit(o, s.given.InheritedMetadata) }
	for _, pod := range s.pods[:s.replicas] {
		if pod == nil {
			continue
		}
		if err := s.patchMetadata(ctx, pod, Owner, inherit); client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}

// othersOwner is the field owner of fields that other clients wrote into a StatefulSet that was made again.
const othersOwner = client.FieldOwner("turnstone-operator-others")

// takeOver makes a StatefulSet for the pods of a deleted one. They continue only if its template has from the beginning
// the fields that other clients wrote into the previous one, which the next apply would remove if they had no other owner.
func (s *scope) takeOver(ctx context.Context, wanted *appsv1.StatefulSet, others map[string]string) error {
	first := wanted.DeepCopy()
	maps.Copy(first.Spec.Template.Annotations, others)
	if err := s.apply(ctx, first); err != nil || len(others) == 0 {
		return err
	}
	theirs := &unstructured.Unstructured{Object: map[string]any{}}
	theirs.SetGroupVersionKind(wanted.GroupVersionKind())
	theirs.SetNamespace(wanted.Namespace)
	theirs.SetName(wanted.Name)
	if err := unstructured.SetNestedStringMap(theirs.Object, others, "spec", "template", "metadata", "annotations"); err != nil {
		return err
	}
	if err := s.Client.Apply(ctx, client.ApplyConfigurationFromUnstructured(theirs), othersOwner, client.ForceOwnership); err != nil {
		return fmt.Errorf("keep annotations of others in %s: %w", describe(wanted), err)
	}
	return nil
}

// keepOrphan keeps the pod of a deleted StatefulSet running while that is made again.
func (s *scope) keepOrphan(wanted *appsv1.StatefulSet) {
	if pod := s.pods[0]; pod != nil {
		resource.KeepOrphan(wanted, pod)
	}
}
