package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// finalizer holds a MessageBroker until its volume and credentials were deleted or retained, as the deletionPolicy at that
// time says. Until then they have no owner, so that no deletion removes them before the operator has seen the last change
// of the policy: a foreground deletion removes the objects that a MessageBroker owns at once, whatever finalizers it has.
const finalizer = "messaging.turnstone.dev/volume"

// guard adds the finalizer to a MessageBroker before it has objects that its deletion would remove. One that always
// retains its volume needs none.
func guard(ctx context.Context, s *scope) (wait, error) {
	if s.broker.Spec.Storage.DeletionPolicy != v1.DeletionDelete || s.broker.Spec.Storage.Ephemeral || s.guarded() {
		return wait{}, nil
	}
	before := s.broker.DeepCopy()
	controllerutil.AddFinalizer(s.broker, finalizer)
	return wait{}, s.patch(ctx, "add the finalizer to", s.broker, ifUnchanged(before), Owner)
}

// guarded reports whether the MessageBroker waits for the operator when it is deleted.
func (s *scope) guarded() bool { return controllerutil.ContainsFinalizer(s.broker, finalizer) }

// release removes the finalizer of a MessageBroker that is being deleted. Its objects are deleted by their owner
// references, except the retained ones.
func (s *scope) release(ctx context.Context) (ctrl.Result, error) {
	if !s.guarded() {
		return ctrl.Result{}, nil
	}
	orphans, err := s.orphans(ctx)
	if err != nil {
		return ctrl.Result{}, err
	}
	if s.broker.KeepsData() || orphans {
		if done, err := s.retain(ctx); err != nil || !done {
			return ctrl.Result{RequeueAfter: waitingEvery}, err
		}
	} else if err := s.adoptData(ctx); err != nil {
		return ctrl.Result{}, err
	}
	before := s.broker.DeepCopy()
	controllerutil.RemoveFinalizer(s.broker, finalizer)
	return ctrl.Result{}, client.IgnoreNotFound(s.patch(ctx, "remove the finalizer of", s.broker, ifUnchanged(before), Owner))
}

// orphans reports whether the MessageBroker is deleted without its objects (kubectl delete --cascade=orphan): its pod continues,
// and needs its volume. The garbage collector removes the owner from all objects before it removes its own finalizer.
func (s *scope) orphans(ctx context.Context) (bool, error) {
	if controllerutil.ContainsFinalizer(s.broker, metav1.FinalizerOrphanDependents) {
		return true, nil
	}
	set := &appsv1.StatefulSet{}
	if err := s.Live.Get(ctx, client.ObjectKeyFromObject(s.broker), set); err != nil {
		return false, client.IgnoreNotFound(fmt.Errorf("get StatefulSet %s: %w", s.broker.Name, err))
	}
	return set.DeletionTimestamp.IsZero() && metav1.GetControllerOf(set) == nil, nil
}

// adoptData makes the MessageBroker the owner of the volume and the credentials, so that they are deleted with it.
// Objects that only have their names stay. A claim that a user created is the broker's once it has served from it.
func (s *scope) adoptData(ctx context.Context) error {
	own := func(o client.Object) []metav1.OwnerReference {
		of := o.GetOwnerReferences()
		ours := s.labelled(o) || o.GetAnnotations()[annotationImage] != ""
		if !ours || slices.ContainsFunc(of, func(r metav1.OwnerReference) bool { return r.UID == s.broker.UID }) {
			return of
		}
		return append(of, metav1.OwnerReference{APIVersion: v1.GroupVersion.String(), Kind: "MessageBroker", Name: s.broker.Name, UID: s.broker.UID})
	}
	for _, name := range s.credentialSecrets() {
		if err := s.changeOwners(ctx, &corev1.Secret{}, name, own); err != nil {
			return err
		}
	}
	for i := range v1.MaxReplicas {
		if err := s.changeOwners(ctx, &corev1.PersistentVolumeClaim{}, resource.Claim(s.broker.Name, i), own); err != nil {
			return err
		}
	}
	return nil
}

func (s *scope) credentialSecrets() []string {
	return []string{
		resource.AdminSecret(s.broker.Name), resource.DefaultUserSecret(s.broker.Name), resource.AuthoritySecret(s.broker.Name), resource.ServerSecret(s.broker.Name),
		resource.MonitoringSecret(s.broker.Name), resource.PeersName(s.broker.Name), resource.EncryptionSecret(s.broker.Name),
	}
}

// retain excludes the volume and the credentials from the deletion of the MessageBroker. It returns false until the
// controller of StatefulSets has seen that: before, it may give the claim its owner again.
func (s *scope) retain(ctx context.Context) (done bool, err error) {
	for _, name := range s.credentialSecrets() {
		if err := s.removeOwner(ctx, &corev1.Secret{}, name, "MessageBroker"); err != nil {
			return false, err
		}
	}
	set, err := s.statefulSet(ctx)
	if err != nil && !errors.As(err, new(*refusal)) {
		return false, err
	}
	if set != nil {
		before := set.DeepCopy()
		set.Spec.PersistentVolumeClaimRetentionPolicy = &appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy{
			WhenDeleted: appsv1.RetainPersistentVolumeClaimRetentionPolicyType, WhenScaled: appsv1.RetainPersistentVolumeClaimRetentionPolicyType,
		}
		if !equality.Semantic.DeepEqual(before.Spec, set.Spec) {
			if err := s.Client.Patch(ctx, set, client.MergeFrom(before), Owner); err != nil {
				return false, fmt.Errorf("retain the volume of StatefulSet %s: %w", set.Name, err)
			}
		}
		if set.Status.ObservedGeneration < set.Generation {
			return false, nil
		}
	}
	for i := range v1.MaxReplicas {
		if err := s.removeOwner(ctx, &corev1.PersistentVolumeClaim{}, resource.Claim(s.broker.Name, i), "StatefulSet"); err != nil {
			return false, err
		}
	}
	return true, nil
}

// removeOwner removes the broker's owner reference of a kind from an object, if there is such an object.
func (s *scope) removeOwner(ctx context.Context, o client.Object, name, kind string) error {
	return s.changeOwners(ctx, o, name, func(o client.Object) []metav1.OwnerReference {
		return slices.DeleteFunc(o.GetOwnerReferences(), func(r metav1.OwnerReference) bool { return r.Kind == kind && r.Name == s.broker.Name })
	})
}

// changeOwners writes the owner references of an object, if there is such an object.
func (s *scope) changeOwners(ctx context.Context, o client.Object, name string, change func(client.Object) []metav1.OwnerReference) error {
	if err := s.Live.Get(ctx, types.NamespacedName{Namespace: s.broker.Namespace, Name: name}, o); err != nil {
		return client.IgnoreNotFound(fmt.Errorf("get %T %s: %w", o, name, err))
	}
	before := o.DeepCopyObject().(client.Object)
	o.SetOwnerReferences(change(o))
	if len(o.GetOwnerReferences()) == len(before.GetOwnerReferences()) {
		return nil
	}
	return s.patch(ctx, "change the owners of", o, ifUnchanged(before), Owner)
}
