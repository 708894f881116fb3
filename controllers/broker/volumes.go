package broker

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	apiresource "k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// expandingEvery is how often a growing volume is checked: there are no events for it.
const expandingEvery = 5 * time.Second

// deletedClaim reports a claim that is being deleted.
func deletedClaim(_ context.Context, s *scope) (wait, error) {
	ordinal := s.deletedVolume()
	if ordinal < 0 {
		s.clear(condition.StorageReady)
		return wait{}, nil
	}
	claim, pod := s.claims[ordinal], resource.Pod(s.broker.Name, ordinal)
	if !s.losesVolume() && s.mustMove(claim) { // the operator has deleted it
		s.clear(condition.StorageReady)
		s.again(waitingEvery)
		return wait{}, nil
	}
	if !s.losesVolume() {
		s.note(condition.StorageReady, metav1.ConditionFalse, condition.ClaimDeleted, fmt.Sprintf(
			"PersistentVolumeClaim %s is being deleted: when all other pods serve, pod %s restarts on a new volume and copies their data", claim.Name, pod))
		s.again(waitingEvery)
		return wait{}, nil
	}
	var rescue string
	if s.clustered {
		rescue = fmt.Sprintf("set spec.replicas to %d, which keeps all data and gives the pod a new volume; or else ", max(s.replicas, 3))
	}
	no := &trouble{condition.ClaimDeleted, fmt.Sprintf(
		"PersistentVolumeClaim %s is being deleted, and the next pod starts on an empty volume: %smake a backup, set persistentVolumeReclaimPolicy of PersistentVolume %s to Retain, "+
			"then delete pod %s to go on; until then, the operator does not restart or stop the pod",
		claim.Name, rescue, claim.Spec.VolumeName, pod), true, pollInterval}
	s.noteTrouble(condition.StorageReady, no)
	s.hold(no)
	s.clear(condition.StorageExpanding)
	s.clear(condition.UpgradeAvailable) // the upgrades of other brokers do not wait for this one
	s.turn.end(s.key())
	return wait{}, nil
}

// losesVolume reports whether the end of the pods would lose data. Kubernetes keeps a deleted claim until its pod ends, so
// the StatefulSet must stay as it is.
func (s *scope) losesVolume() bool {
	return (s.replicas == 1 || s.hibernates()) && s.deletedVolume() >= 0
}

// deletedVolume returns the ordinal of a pod whose claim is being deleted; -1 if there is none.
func (s *scope) deletedVolume() int { return slices.IndexFunc(s.claimsInUse(), isDeleted) }

func (s *scope) claimsInUse() []*corev1.PersistentVolumeClaim {
	return s.claims[:min(len(s.claims), s.replicas)]
}

// isDeleted reports whether a claim has a volume and is being deleted.
func isDeleted(claim *corev1.PersistentVolumeClaim) bool {
	return claim != nil && !claim.DeletionTimestamp.IsZero() && claim.Status.Phase == corev1.ClaimBound
}

// volumes changes the pods' claims to the size in the spec, as far as claims allow it, and finds out whether the
// StatefulSet needs another claim template.
func volumes(ctx context.Context, s *scope) (wait, error) {
	s.size = s.broker.Spec.Storage.Size
	set, err := s.statefulSet(ctx)
	if err != nil {
		return wait{}, err
	}
	if s.broker.Spec.Storage.Ephemeral || s.losesVolume() {
		return wait{}, nil
	}
	if err := s.noteClassChange(ctx, set); err != nil {
		return wait{}, err
	}
	refused, err := s.reconcileClaims(ctx)
	if err != nil || set == nil || len(set.Spec.VolumeClaimTemplates) == 0 {
		return wait{}, err
	}
	if refused {
		s.size = *set.Spec.VolumeClaimTemplates[0].Spec.Resources.Requests.Storage() // other changes of the StatefulSet are applied all the same
	}
	s.recreating = !s.hasClaimTemplate(set) || !set.DeletionTimestamp.IsZero()
	return wait{}, nil
}

// hasClaimTemplate reports whether a StatefulSet makes claims of the wanted size and class.
func (s *scope) hasClaimTemplate(set *appsv1.StatefulSet) bool {
	if len(set.Spec.VolumeClaimTemplates) == 0 {
		return true
	}
	return set.Spec.VolumeClaimTemplates[0].Spec.Resources.Requests.Storage().Cmp(s.size) == 0 && !s.changesClass(set)
}

// claimTemplate deletes a StatefulSet that needs another claim template, which cannot be changed. Its pods continue, and a later
// reconcile makes it again around them. The step follows a successful apply, which shows that the successor can be made.
func claimTemplate(ctx context.Context, s *scope) (wait, error) {
	if !s.recreating {
		return wait{}, nil
	}
	s.again(waitingEvery)
	set := s.set
	if set == nil || !set.DeletionTimestamp.IsZero() || s.hasClaimTemplate(set) {
		return wait{}, nil
	}
	if err := s.notePods(ctx, s.volume, set); err != nil {
		return wait{}, err
	}
	err := s.Client.Delete(ctx, set, client.Preconditions{UID: &set.UID}, client.PropagationPolicy(metav1.DeletePropagationOrphan))
	if client.IgnoreNotFound(err) != nil {
		return wait{}, fmt.Errorf("delete StatefulSet %s for another claim template, without its pods: %w", s.key(), err)
	}
	set.DeletionTimestamp = &metav1.Time{Time: s.now}
	return wait{}, nil
}

// statefulSet returns the StatefulSet; nil if there is none.
func (s *scope) statefulSet(ctx context.Context) (*appsv1.StatefulSet, error) {
	wanted := &appsv1.StatefulSet{TypeMeta: metav1.TypeMeta{APIVersion: "apps/v1", Kind: "StatefulSet"}}
	wanted.Namespace, wanted.Name = s.broker.Namespace, s.broker.Name
	o, found, err := s.observe(ctx, wanted)
	if err != nil || !found {
		return nil, err
	}
	return resource.AsDeclared(o.(*appsv1.StatefulSet)), nil
}

// notePods records the pods of a StatefulSet while that is made again.
func (s *scope) notePods(ctx context.Context, claim *corev1.PersistentVolumeClaim, set *appsv1.StatefulSet) error {
	if claim == nil { // there was no pod yet
		return nil
	}
	before := claim.DeepCopy()
	if err := resource.NotePods(claim, set); err != nil {
		return err
	}
	return s.patch(ctx, "annotate", claim, client.MergeFrom(before), Owner)
}

// forgetPods removes the record of notePods, when the new StatefulSet is complete.
func (s *scope) forgetPods(ctx context.Context) error {
	if s.left == nil || s.recreating {
		return nil
	}
	return s.patchMetadata(ctx, s.volume, Owner, resource.ForgetPods)
}

// reconcileClaims updates the pods' claims. One volume grows at a time, because a driver may have to take it away for that. Refused
// means that one may not grow.
func (s *scope) reconcileClaims(ctx context.Context) (refused bool, err error) {
	s.clear(condition.StorageExpanding)
	if s.volume != nil {
		s.left = resource.NotedPods(s.volume)
	}
	relabel := func(claim metav1.Object) {
		resource.KeepFromPruning(claim)
		resource.Inherit(claim, s.given.InheritedMetadata)
	}
	for _, claim := range s.claimsInUse() {
		if claim == nil || isDeleted(claim) {
			continue
		}
		if err := s.patchMetadata(ctx, claim, Owner, relabel); err != nil {
			return false, err
		}
		if err := s.changeAttributes(ctx, claim); err != nil {
			return false, err
		}
		switch c := s.notes[condition.StorageExpanding]; {
		case refused || c != nil && c.Reason == condition.Expanding:
		case s.mustMove(claim) && s.replicas > 1: // its successor has the size
		case claim.Status.Phase != corev1.ClaimBound:
			s.unbound(claim)
		default:
			if refused, err = s.resize(ctx, claim); err != nil {
				return false, err
			}
		}
	}
	return refused, nil
}

// changeAttributes gives a bound claim the VolumeAttributesClass of the spec, and reports a class that its volume cannot get.
func (s *scope) changeAttributes(ctx context.Context, claim *corev1.PersistentVolumeClaim) error {
	wanted, has := s.broker.Spec.Storage.VolumeAttributesClassName, claim.Spec.VolumeAttributesClassName
	if wanted == nil || claim.Status.Phase != corev1.ClaimBound {
		return nil
	}
	prefix := fmt.Sprintf("spec.storage.volumeAttributesClassName: PersistentVolumeClaim %s cannot get class %s", claim.Name, *wanted)
	if has != nil && *has == *wanted {
		if m := claim.Status.ModifyVolumeStatus; m != nil && m.TargetVolumeAttributesClassName == *wanted && m.Status == corev1.PersistentVolumeClaimModifyVolumeInfeasible {
			s.hold(&trouble{condition.InvalidConfiguration, prefix + ": its driver refuses the class; name another", true, refusedEvery})
		}
		return nil
	}
	next := claim.DeepCopy()
	next.Spec.VolumeAttributesClassName = wanted
	no, err := refused(s.Client.Patch(ctx, next, client.MergeFrom(claim), Owner), prefix)
	switch {
	case no != nil:
		s.hold(no)
	case err == nil && next.Spec.VolumeAttributesClassName == nil:
		s.hold(&trouble{condition.InvalidConfiguration, prefix + ": the cluster has no VolumeAttributesClasses; remove the field", true, refusedEvery})
	case err == nil:
		*claim = *next
	}
	return err
}

// resize requests the size in the spec. A claim accepts no less than its volume has: a request that was never
// granted can be reduced, a volume that has grown stays as it is.
func (s *scope) resize(ctx context.Context, claim *corev1.PersistentVolumeClaim) (refused bool, err error) {
	asked, has := claim.Spec.Resources.Requests[corev1.ResourceStorage], claim.Status.Capacity[corev1.ResourceStorage]
	next := asked
	switch {
	case s.size.Cmp(has) > 0:
		next = s.size
	case asked.Cmp(has) > 0:
		next = has.DeepCopy()
		next.Add(*apiresource.NewQuantity(1, apiresource.BinarySI)) // the API server requires more than the volume has
	}
	if next.Cmp(asked) != 0 {
		before := claim.DeepCopy()
		claim.Spec.Resources.Requests[corev1.ResourceStorage] = next
		err := s.Client.Patch(ctx, claim, client.MergeFrom(before), Owner)
		switch {
		case apierrors.IsForbidden(err) || apierrors.IsInvalid(err):
			return s.notResized(claim.Name, asked, next, err), nil
		case err != nil:
			return false, fmt.Errorf("resize PersistentVolumeClaim %s: %w", claim.Name, err)
		}
	}
	s.growing(claim, asked, has)
	return false, nil
}

// notResized reports why a claim refuses another size, and returns whether the volume is too small for the spec.
func (s *scope) notResized(claim string, asked, next apiresource.Quantity, err error) (refused bool) {
	if next.Cmp(asked) < 0 {
		s.note(condition.StorageExpanding, metav1.ConditionFalse, condition.ExpansionRefused, fmt.Sprintf(
			"PersistentVolumeClaim %s still requests %s: %s", claim, asked.String(), serverText(err)))
		return false
	}
	no := &trouble{condition.ExpansionRefused, fmt.Sprintf(
		"PersistentVolumeClaim %s cannot grow to %s: %s: %s, and it is tried again; or set storage.size back",
		claim, s.size.String(), serverText(err), resizeRemedy(err)), true, refusedEvery}
	s.noteTrouble(condition.StorageExpanding, no)
	s.hold(no)
	return true
}

// resizeRemedy returns the advice for a refused expansion. Admission plugins differ only in the text of their errors.
func resizeRemedy(err error) string {
	switch text := err.Error(); {
	case strings.Contains(text, "must support resize"):
		return "set allowVolumeExpansion in its storage class, if the driver can expand volumes"
	case strings.Contains(text, "exceeded quota"):
		return "raise the ResourceQuota of the namespace"
	case strings.Contains(text, "usage per PersistentVolumeClaim"):
		return "change the LimitRange of the namespace"
	}
	return "remove that cause"
}

// unbound reports a claim without a volume, which cannot be changed.
func (s *scope) unbound(claim *corev1.PersistentVolumeClaim) {
	asked := claim.Spec.Resources.Requests[corev1.ResourceStorage]
	if asked.Cmp(s.size) == 0 {
		s.clear(condition.StorageExpanding)
		return
	}
	s.note(condition.StorageExpanding, metav1.ConditionFalse, condition.ExpansionRefused, fmt.Sprintf(
		"PersistentVolumeClaim %s asks for %s and has no volume yet; it cannot be changed: delete it, and it is made with %s", claim.Name, asked.String(), s.size.String()))
}

// serverText returns why the API server refused, without the name of the object.
func serverText(err error) string {
	text := err.Error()
	for _, mark := range []string{"is forbidden: ", "is invalid: "} {
		if _, after, ok := strings.Cut(text, mark); ok {
			text = after
		}
	}
	return trimmed(text)
}

// growing reports the progress of a growing volume, or that it stays larger than the spec.
func (s *scope) growing(claim *corev1.PersistentVolumeClaim, asked, has apiresource.Quantity) {
	switch {
	case has.IsZero() || has.Cmp(s.size) >= 0 && asked.Cmp(s.size) <= 0:
		s.clear(condition.StorageExpanding)
		return
	case has.Cmp(s.size) >= 0:
		s.note(condition.StorageExpanding, metav1.ConditionFalse, condition.CannotShrink, fmt.Sprintf(
			"the volume has %s and keeps that size: volumes do not shrink to %s; everything else works", has.String(), s.size.String()))
		return
	}
	text := fmt.Sprintf("the volume has %s and grows to %s", has.String(), s.size.String())
	for _, c := range claim.Status.Conditions {
		if c.Type == corev1.PersistentVolumeClaimFileSystemResizePending && c.Status == corev1.ConditionTrue {
			text += "; its file system grows when the node sees it, and if the driver cannot do that while it is in use, when the pod is deleted"
		}
	}
	s.note(condition.StorageExpanding, metav1.ConditionTrue, condition.Expanding, text)
	s.again(expandingEvery)
}
