package broker

import (
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

// Only a change of storage.storageClassName moves volumes. A claim that has had another class from the beginning was made by a user,
// or retained from an earlier broker, and is only reported: deleting it would be a surprise.

// defaultClass stands for an unset storage.storageClassName. No class can have this name.
const defaultClass = "*"

// changesClass reports whether the spec has another storage class than a StatefulSet's claim template.
func (s *scope) changesClass(set *appsv1.StatefulSet) bool {
	return len(set.Spec.VolumeClaimTemplates) > 0 && !ptr.Equal(set.Spec.VolumeClaimTemplates[0].Spec.StorageClassName, s.broker.Spec.Storage.StorageClassName)
}

// noteClassChange records a change of the storage class in all claims, also in the retained claims of removed members. That has to
// precede the new StatefulSet, which no longer shows the change.
func (s *scope) noteClassChange(ctx context.Context, set *appsv1.StatefulSet) error {
	if set == nil || !s.changesClass(set) {
		return nil
	}
	for i := range v1.MaxReplicas {
		var claim *corev1.PersistentVolumeClaim
		var err error
		if i < len(s.claims) {
			claim = s.claims[i]
		} else if claim, err = s.claimOf(ctx, i); err != nil {
			return err
		}
		if err := s.annotate(ctx, claim, annotationMoveTo, ptr.Deref(s.broker.Spec.Storage.StorageClassName, defaultClass)); err != nil {
			return err
		}
		if i < len(s.members) && len(s.members) > 1 {
			s.members[i].Misplaced = s.mustMove(claim)
		}
	}
	return nil
}

func classOf(claim *corev1.PersistentVolumeClaim) string {
	return ptr.Deref(claim.Spec.StorageClassName, "")
}

// hasOtherClass reports whether a claim exists and differs from a storage class that the spec names.
func (s *scope) hasOtherClass(claim *corev1.PersistentVolumeClaim) bool {
	wanted := s.broker.Spec.Storage.StorageClassName
	return claim != nil && wanted != nil && classOf(claim) != *wanted
}

// mustMove reports whether a claim is to be replaced because the spec's storage class was changed.
func (s *scope) mustMove(claim *corev1.PersistentVolumeClaim) bool {
	if !s.hasOtherClass(claim) {
		return false
	}
	to, changed := claim.Annotations[annotationMoveTo]
	return changed && to == *s.broker.Spec.Storage.StorageClassName
}

// isUnbound reports whether a claim waits for its volume.
func isUnbound(claim *corev1.PersistentVolumeClaim) bool {
	return claim != nil && claim.DeletionTimestamp.IsZero() && claim.Status.Phase == corev1.ClaimPending
}

// isBlank reports whether a claim was made from the broker's template and never had a volume, so that its deletion loses nothing.
func (s *scope) isBlank(claim *corev1.PersistentVolumeClaim) bool {
	return isUnbound(claim) && s.labelled(claim) && claim.Spec.VolumeName == "" && claim.Spec.Selector == nil &&
		claim.Spec.DataSource == nil && claim.Spec.DataSourceRef == nil
}

// storageClass reports claims that have another storage class than the spec. The step members replaces them.
func storageClass(_ context.Context, s *scope) (wait, error) {
	s.clear(condition.StorageMoving)
	claims := slices.DeleteFunc(slices.Clone(s.claimsInUse()), func(c *corev1.PersistentVolumeClaim) bool { return !s.hasOtherClass(c) || s.isBlank(c) })
	if len(claims) == 0 {
		return wait{}, nil
	}
	moves := slices.ContainsFunc(claims, s.mustMove)
	differs := fmt.Sprintf("PersistentVolumeClaim %s has storage class %q, and the spec has %q", claims[0].Name, classOf(claims[0]), *s.broker.Spec.Storage.StorageClassName)
	switch {
	case moves && s.replicas > 1:
		s.note(condition.StorageMoving, metav1.ConditionTrue, condition.Moving, fmt.Sprintf(
			"%d of %d volumes still have another storage class than %q", len(claims), s.replicas, *s.broker.Spec.Storage.StorageClassName))
	case moves:
		no := &trouble{condition.OtherClass, differs + ": a volume moves only while other pods have its data: set spec.replicas to 3 until the broker is Ready, " +
			"or set storage.storageClassName back", true, refusedEvery}
		s.note(condition.StorageMoving, metav1.ConditionFalse, no.reason, no.message)
		if s.broker.WantedReplicas() == 1 {
			s.hold(no)
		}
	default:
		s.note(condition.StorageMoving, metav1.ConditionFalse, condition.OtherClass, differs+
			": the claim stays in use; correct the spec, or delete the claim while the broker has several replicas")
	}
	return wait{}, nil
}

// moveNext deletes the next claim of another storage class. The StatefulSet then makes the successor, so it must have the class.
func (s *scope) moveNext(ctx context.Context) error {
	if s.recreating || s.changesClass(s.set) || s.set.Status.ObservedGeneration < s.set.Generation {
		return nil
	}
	for i, claim := range s.claimsInUse() {
		if s.isBlank(claim) && (s.hasOtherClass(claim) || s.broker.Spec.Storage.StorageClassName == nil && claim.Annotations[annotationMoveTo] == defaultClass) {
			return s.replaceBlank(ctx, claim, s.pods[i])
		}
	}
	i, due := s.members.NextMove()
	if !due || s.broker.WantedReplicas() != s.replicas {
		return nil
	}
	if err := s.deleteClaim(ctx, s.claims[i]); err != nil {
		return err
	}
	s.emitEvent(corev1.EventTypeNormal, condition.Moving, fmt.Sprintf("pod %s moves to storage class %q", s.members[i].Name, *s.broker.Spec.Storage.StorageClassName))
	return nil
}

// replaceBlank deletes a claim that waits for a volume of another class, and the pod that waits for the claim.
func (s *scope) replaceBlank(ctx context.Context, claim *corev1.PersistentVolumeClaim, pod *corev1.Pod) error {
	if err := s.deleteClaim(ctx, claim); err != nil {
		return err
	}
	s.emitEvent(corev1.EventTypeNormal, condition.Moving, fmt.Sprintf("PersistentVolumeClaim %s never had a volume of storage class %q, and is made again", claim.Name, classOf(claim)))
	if pod == nil {
		return nil
	}
	if err := s.Client.Delete(ctx, pod, client.Preconditions{UID: &pod.UID}); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("delete Pod %s: %w", pod.Name, err)
	}
	return nil
}

// deleteClaim deletes a claim unless it has changed since it was read: it may have got a volume.
func (s *scope) deleteClaim(ctx context.Context, claim *corev1.PersistentVolumeClaim) error {
	s.again(waitingEvery)
	if err := s.Client.Delete(ctx, claim, client.Preconditions{UID: &claim.UID, ResourceVersion: &claim.ResourceVersion}); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("delete PersistentVolumeClaim %s: %w", claim.Name, err)
	}
	return nil
}

// explainClaim returns why a claim has no volume yet.
func (s *scope) explainClaim(ctx context.Context, claim *corev1.PersistentVolumeClaim) (string, error) {
	text := fmt.Sprintf("PersistentVolumeClaim %s has no volume of storage class %q yet", claim.Name, classOf(claim))
	messages, err := s.eventsOf(ctx, claim.UID, "")
	if len(messages) > 0 {
		text += ": " + messages[0]
	}
	if strings.HasSuffix(text, "not found") { // the class
		text += ": name an existing class in storage.storageClassName"
	}
	return text, err
}
