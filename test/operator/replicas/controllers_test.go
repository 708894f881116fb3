package replicas_test

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// A snapshot has the objects of a namespace at the beginning of a round of the stand-ins. Its methods are the controllers of Kubernetes.
type snapshot struct {
	key    client.ObjectKey
	set    *appsv1.StatefulSet // nil if there is none
	pods   []corev1.Pod
	claims []corev1.PersistentVolumeClaim
}

func takeSnapshot(ctx context.Context, key client.ObjectKey) (*snapshot, error) {
	var sets appsv1.StatefulSetList
	var pods corev1.PodList
	var claims corev1.PersistentVolumeClaimList
	in := client.InNamespace(key.Namespace)
	err := errors.Join(cached.List(ctx, &sets, in), cached.List(ctx, &pods, in, client.MatchingLabels(resource.Selector(key.Name))), cached.List(ctx, &claims, in))
	s := &snapshot{key: key, pods: pods.Items, claims: claims.Items}
	if len(sets.Items) > 0 {
		s.set = &sets.Items[0]
	}
	return s, err
}

func (s *snapshot) pod(ordinal int) *corev1.Pod {
	if i := slices.IndexFunc(s.pods, func(p corev1.Pod) bool { return ordinalOf(&p) == ordinal }); i >= 0 {
		return &s.pods[i]
	}
	return nil
}

func (s *snapshot) claim(ordinal int) *corev1.PersistentVolumeClaim {
	if i := slices.IndexFunc(s.claims, func(c corev1.PersistentVolumeClaim) bool { return ordinalOf(&c) == ordinal }); i >= 0 {
		return &s.claims[i]
	}
	return nil
}

func ordinalOf(o client.Object) int {
	n, _ := strconv.Atoi(o.GetName()[strings.LastIndex(o.GetName(), "-")+1:])
	return n
}

func isDeleted(o client.Object) bool { return o.GetDeletionTimestamp() != nil }

func serves(p *corev1.Pod) bool { return p != nil && resource.IsReady(p) && !isDeleted(p) }

// remove deletes an object, but not a later one of its name.
func remove(ctx context.Context, o client.Object, options ...client.DeleteOption) error {
	return api.Delete(ctx, o, append(options, client.Preconditions{UID: new(o.GetUID())})...)
}

// runStatefulSet is the controller of a StatefulSet whose pods start in parallel, and are replaced only when they are deleted.
func (s *snapshot) runStatefulSet(ctx context.Context) error {
	if s.set == nil || isDeleted(s.set) {
		return nil
	}
	text, err := json.Marshal(s.set.Spec.Template)
	if err != nil {
		return err
	}
	revision := fmt.Sprintf("%.5x", sha256.Sum256(text))
	var errs []error
	if revision != s.set.Status.UpdateRevision {
		stored := &appsv1.ControllerRevision{ObjectMeta: metav1.ObjectMeta{Namespace: s.key.Namespace, Name: revision}}
		stored.Data.Raw = fmt.Appendf(nil, `{"spec": {"template": %s}}`, text)
		errs = append(errs, api.Create(ctx, stored))
	}
	for i := range v1.MaxReplicas {
		errs = append(errs, s.runReplica(ctx, i, revision))
	}
	return errors.Join(append(errs, s.reportStatefulSet(ctx, revision))...)
}

func (s *snapshot) runReplica(ctx context.Context, ordinal int, revision string) error {
	p, wanted := s.pod(ordinal), ordinal < int(*s.set.Spec.Replicas)
	switch {
	case p == nil && wanted:
		return s.createPod(ctx, ordinal, revision)
	case p == nil || isDeleted(p):
		return nil
	case metav1.GetControllerOf(p) == nil:
		p.OwnerReferences = s.owner()
		return api.Update(ctx, p)
	case metav1.IsControlledBy(p, s.set) && !wanted:
		return remove(ctx, p)
	}
	return nil
}

func (s *snapshot) owner() []metav1.OwnerReference {
	return []metav1.OwnerReference{*metav1.NewControllerRef(s.set, appsv1.SchemeGroupVersion.WithKind("StatefulSet"))}
}

// createPod creates the pod's claim first, and waits for the end of one that is being deleted.
func (s *snapshot) createPod(ctx context.Context, ordinal int, revision string) error {
	claim := s.claim(ordinal)
	if claim == nil {
		claim = s.set.Spec.VolumeClaimTemplates[0].DeepCopy()
		claim.Namespace, claim.Name = s.key.Namespace, resource.Claim(s.key.Name, ordinal)
		claim.Spec.StorageClassName = cmp.Or(claim.Spec.StorageClassName, new(storageClass))
		return api.Create(ctx, claim)
	}
	if err := api.Get(ctx, client.ObjectKeyFromObject(claim), claim); err != nil || isDeleted(claim) {
		return err
	}
	template := s.set.Spec.Template.DeepCopy()
	p := &corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}
	p.Namespace, p.Name, p.OwnerReferences = s.key.Namespace, resource.Pod(s.key.Name, ordinal), s.owner()
	p.Labels[appsv1.ControllerRevisionHashLabelKey] = revision
	p.Spec.NodeName = fmt.Sprintf("node-%d", ordinal)
	p.Spec.Volumes = append(p.Spec.Volumes, corev1.Volume{
		Name:         s.set.Spec.VolumeClaimTemplates[0].Name,
		VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim.Name}},
	})
	err := api.Create(ctx, p)
	if apierrors.IsForbidden(err) {
		refusal := &corev1.Event{Reason: "FailedCreate", Message: err.Error(), LastTimestamp: metav1.NewTime(time.Now().Add(time.Duration(ordinal) * time.Minute))}
		refusal.Namespace, refusal.Name, refusal.InvolvedObject = p.Namespace, p.Name, corev1.ObjectReference{Namespace: p.Namespace, UID: s.set.UID}
		return api.Create(ctx, refusal)
	}
	return err
}

func (s *snapshot) reportStatefulSet(ctx context.Context, revision string) error {
	status := appsv1.StatefulSetStatus{ObservedGeneration: s.set.Generation, UpdateRevision: revision}
	for _, p := range s.pods {
		if !metav1.IsControlledBy(&p, s.set) {
			continue
		}
		if status.Replicas++; resource.IsReady(&p) {
			status.ReadyReplicas++
		}
		if !isDeleted(&p) && p.Labels[appsv1.ControllerRevisionHashLabelKey] == revision {
			status.UpdatedReplicas++
		}
	}
	if equality.Semantic.DeepEqual(status, s.set.Status) {
		return nil
	}
	s.set.Status = status
	return api.Status().Update(ctx, s.set)
}

// deletionTimeout is how long a pod counts as disrupted whose eviction has used the budget, but has not deleted it. Kubernetes waits two minutes.
const deletionTimeout = 15 * time.Second

// runBudget is the disruption controller. The API server decides about evictions by the status that it writes.
func (s *snapshot) runBudget(ctx context.Context) error {
	budget := &policyv1.PodDisruptionBudget{}
	if err := cached.Get(ctx, s.key, budget); err != nil || s.set == nil {
		return err
	}
	status := *budget.Status.DeepCopy()
	status.ObservedGeneration, status.ExpectedPods, status.CurrentHealthy = budget.Generation, *s.set.Spec.Replicas, 0
	maps.DeleteFunc(status.DisruptedPods, func(name string, since metav1.Time) bool {
		return time.Since(since.Time) > deletionTimeout || !slices.ContainsFunc(s.pods, func(p corev1.Pod) bool { return p.Name == name && serves(&p) })
	})
	for _, p := range s.pods {
		if _, evicted := status.DisruptedPods[p.Name]; serves(&p) && !evicted {
			status.CurrentHealthy++
		}
	}
	status.DesiredHealthy = max(0, status.ExpectedPods-budget.Spec.MaxUnavailable.IntVal)
	status.DisruptionsAllowed = max(0, status.CurrentHealthy-status.DesiredHealthy)
	if equality.Semantic.DeepEqual(status, budget.Status) {
		return nil
	}
	budget.Status = status
	return api.Status().Update(ctx, budget)
}

// runClaims binds and expands claims, and releases a deleted one when no pod uses it.
func (s *snapshot) runClaims(ctx context.Context) error {
	var errs []error
	for _, c := range s.claims {
		switch requests := c.Spec.Resources.Requests; {
		case isDeleted(&c) && s.pod(ordinalOf(&c)) == nil:
			errs = append(errs, s.release(ctx, &c))
		case *c.Spec.StorageClassName == missingClass:
		case !equality.Semantic.DeepEqual(requests, c.Status.Capacity):
			c.Status.Phase, c.Status.Capacity = corev1.ClaimBound, requests
			errs = append(errs, api.Status().Update(ctx, &c))
		}
	}
	return errors.Join(errs...)
}

func (s *snapshot) release(ctx context.Context, c *corev1.PersistentVolumeClaim) error {
	user := client.ObjectKey{Namespace: c.Namespace, Name: resource.Pod(s.key.Name, ordinalOf(c))}
	if err := api.Get(ctx, user, &corev1.Pod{}); !apierrors.IsNotFound(err) {
		return err
	}
	controllerutil.RemoveFinalizer(c, "kubernetes.io/pvc-protection")
	return api.Update(ctx, c)
}

// orphanPods is the garbage collector's part in the deletion of a StatefulSet without its pods.
func (s *snapshot) orphanPods(ctx context.Context) error {
	if s.set == nil || !controllerutil.RemoveFinalizer(s.set, metav1.FinalizerOrphanDependents) {
		return nil
	}
	for _, p := range s.pods {
		p.OwnerReferences = nil
		if err := api.Update(ctx, &p); err != nil {
			return err
		}
	}
	return api.Update(ctx, s.set)
}

// collectGarbage deletes the objects whose MessageBroker or StatefulSet is gone.
func (s *snapshot) collectGarbage(ctx context.Context) error {
	var errs []error
	for _, list := range []client.ObjectList{
		&appsv1.StatefulSetList{}, &corev1.PodList{}, &corev1.PersistentVolumeClaimList{}, &corev1.SecretList{}, &corev1.ConfigMapList{},
		&corev1.ServiceList{}, &corev1.ServiceAccountList{}, &networkingv1.NetworkPolicyList{}, &policyv1.PodDisruptionBudgetList{},
	} {
		errs = append(errs, cached.List(ctx, list, client.InNamespace(s.key.Namespace)), apimeta.EachListItem(list, func(item runtime.Object) error {
			if o := item.(client.Object); !isDeleted(o) && lostOwner(ctx, cached, o) && lostOwner(ctx, api, o) {
				return api.Delete(ctx, o, client.Preconditions{ResourceVersion: new(o.GetResourceVersion())})
			}
			return nil
		}))
	}
	return errors.Join(errs...)
}

func lostOwner(ctx context.Context, from client.Reader, o client.Object) bool {
	return slices.ContainsFunc(o.GetOwnerReferences(), func(r metav1.OwnerReference) bool {
		owner, collected := map[string]client.Object{"MessageBroker": &v1.MessageBroker{}, "StatefulSet": &appsv1.StatefulSet{}}[r.Kind]
		if !collected {
			return false
		}
		err := from.Get(ctx, client.ObjectKey{Namespace: o.GetNamespace(), Name: r.Name}, owner)
		return apierrors.IsNotFound(err) || err == nil && owner.GetUID() != r.UID
	})
}
