package broker

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// Some facts about a broker do not follow from its spec. They are annotations of its claim, so that they last as long as
// the data, also when the MessageBroker or its Service is deleted and created again.
const (
	annotationImage     = "messaging.turnstone.dev/image"      // the image with which the broker served last
	annotationKeys      = "messaging.turnstone.dev/keys"       // the configuration keys that this image knows
	annotationProven    = "messaging.turnstone.dev/proven"     // the newest revision of the template with which one of several pods has served
	annotationMoveTo    = "messaging.turnstone.dev/move-to"    // the storage class to which the spec was changed, or defaultClass
	annotationEveryPort = "messaging.turnstone.dev/every-port" // "true": its own Service is or was the load balancer
	annotationOpenAdmin = "messaging.turnstone.dev/open-admin" // "true": its admin port is open to all by default
	annotationRestored  = "messaging.turnstone.dev/restored"   // the source of the backup with which its data began
	// annotationReplicas is on all claims of a broker with a peer listener: the number of pods that its cluster needs. A claim whose
	// ordinal is not below that is one of a removed member. The claims last as long as any data: through a hibernation, the loss of a
	// volume, and a MessageBroker that is created again.
	annotationReplicas = "messaging.turnstone.dev/replicas"
)

// readHistory reads the claims, and the image with which the broker served last.
func readHistory(ctx context.Context, s *scope) (wait, error) {
	set, err := s.statefulSet(ctx)
	if err != nil {
		return wait{}, err
	}
	s.served = s.lastImage(set)
	if !s.broker.Spec.Storage.Ephemeral {
		if err := s.readClaims(ctx, set); err != nil {
			return wait{}, err
		}
	}
	s.readCapability(set)
	if s.volume == nil { // the pod's first start creates it
		return wait{}, nil
	}
	switch {
	case !s.isOfPredecessor(s.volume):
		s.served = cmp.Or(s.served, s.volume.Annotations[annotationImage])
	case set != nil && s.isOfPredecessor(set) && !isDeleted(s.volume): // adopted, its pod would hold on to a claim that is then deleted
		s.served = s.broker.Status.Image // the StatefulSet's has served data that end
		return wait{condition.Pending, "the StatefulSet and the volumes of a deleted MessageBroker of this name must be removed first", waitingEvery}, nil
	}
	s.everyPort = s.volume.Annotations[annotationEveryPort] == "true"
	return wait{}, nil
}

// readClaims reads the claims of the pods. If the first is new, missing or about to go, any other may show that a cluster exists.
func (s *scope) readClaims(ctx context.Context, set *appsv1.StatefulSet) error {
	pods := 1
	if set != nil {
		pods = max(pods, replicasOf(set))
	}
	for i := range v1.MaxReplicas {
		if i >= max(pods, s.recorded) && s.lasts(s.volume) && (s.volume.Annotations[annotationImage] != "" || recordedReplicas(s.volume) > 0) {
			break
		}
		claim, err := s.claimOf(ctx, i)
		if err != nil {
			return err
		}
		s.claims = append(s.claims, claim)
		s.volume = s.claims[0]
		if n := recordedReplicas(claim); n > i && s.lasts(claim) {
			s.recorded = max(s.recorded, n)
		}
	}
	return nil
}

// lasts reports whether a claim exists and stays. One that goes shows no cluster: pods that start on its word would find only empty
// volumes, and none of them would found a new one.
func (s *scope) lasts(claim *corev1.PersistentVolumeClaim) bool {
	return claim != nil && claim.DeletionTimestamp.IsZero() && !s.isOfPredecessor(claim)
}

// isOfPredecessor reports whether an object belongs to a deleted MessageBroker of the same name, and so to the garbage collector.
func (s *scope) isOfPredecessor(o client.Object) bool {
	return slices.ContainsFunc(o.GetOwnerReferences(), func(r metav1.OwnerReference) bool {
		return r.Kind == "MessageBroker" && r.Name == s.broker.Name && r.UID != s.broker.UID
	})
}

// claimOf returns the claim of a pod; nil if there is none.
func (s *scope) claimOf(ctx context.Context, ordinal int) (*corev1.PersistentVolumeClaim, error) {
	claim := &corev1.PersistentVolumeClaim{}
	key := types.NamespacedName{Namespace: s.broker.Namespace, Name: resource.Claim(s.broker.Name, ordinal)}
	if err := s.Live.Get(ctx, key, claim); err != nil {
		return nil, client.IgnoreNotFound(fmt.Errorf("get PersistentVolumeClaim %s: %w", key.Name, err))
	}
	return claim, nil
}

// recordedReplicas returns annotationReplicas of a claim; 0 without one.
func recordedReplicas(claim *corev1.PersistentVolumeClaim) int {
	if claim == nil {
		return 0
	}
	n, err := strconv.Atoi(claim.Annotations[annotationReplicas])
	if err != nil || n < 0 || n > v1.MaxReplicas {
		return 0
	}
	return n
}

// hadOpenAdminPort reports whether the broker has or once had the NetworkPolicy of version 0.1.0, and records that.
func (s *scope) hadOpenAdminPort(ctx context.Context) (bool, error) {
	if s.everyPort || s.volume != nil && s.volume.Annotations[annotationOpenAdmin] == "true" {
		return true, nil
	}
	policy := &networkingv1.NetworkPolicy{}
	if err := s.Client.Get(ctx, s.key(), policy); client.IgnoreNotFound(err) != nil {
		return false, fmt.Errorf("get NetworkPolicy %s: %w", s.broker.Name, err)
	}
	if !resource.SharesAdminRule(policy) {
		return false, nil
	}
	return true, s.record(ctx, annotationOpenAdmin, "true")
}

// recordImage records the image of a serving broker, and the source of its restored data. It is the last step.
func recordImage(ctx context.Context, s *scope) (wait, error) {
	s.serves()
	if err := s.recordCapability(ctx); err != nil {
		return wait{}, err
	}
	if s.applied != "" && (s.keys != nil || s.volume != nil && s.volume.Annotations[annotationImage] != s.served) {
		if err := s.record(ctx, annotationKeys, strings.Join(s.keys, " ")); err != nil {
			return wait{}, err
		}
	}
	if r := s.broker.Spec.Restore; r != nil && s.volume != nil && s.volume.Annotations[annotationImage] == "" && (r.Policy != v1.RestoreIfAvailable || s.origin.Backup != "") {
		if err := s.record(ctx, annotationRestored, resource.RestoreSource(s.broker)); err != nil {
			return wait{}, err
		}
	}
	return wait{}, s.record(ctx, annotationImage, s.served)
}

// record writes an annotation of the first claim.
func (s *scope) record(ctx context.Context, annotation, value string) error {
	return s.annotate(ctx, s.volume, annotation, value)
}

// annotate writes an annotation of a claim, if there is a claim.
func (s *scope) annotate(ctx context.Context, claim *corev1.PersistentVolumeClaim, annotation, value string) error {
	if claim == nil || claim.Annotations[annotation] == value {
		return nil
	}
	return s.patchMetadata(ctx, claim, Owner, withAnnotation(annotation, value))
}
