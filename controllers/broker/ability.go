package broker

import (
	"context"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// annotationCapable names an image that has served with client.AbilityRestorePolicies. Such an image also marks the backups of data
// that began empty. The annotation is on the first claim and on the StatefulSet, so that it outlasts the loss of either.
const annotationCapable = "messaging.turnstone.dev/capable-image"

// recordOwner is the field owner of that annotation in the StatefulSet. An apply would remove a field that Owner has patched.
const recordOwner = client.FieldOwner("turnstone-operator-record")

// capability is what is known of the image with which the broker served last.
type capability struct {
	recorded []string // the values of annotationCapable in the objects that could have it, by readHistory
	answer   *bool    // of the running broker, by adminAPI; nil if it was not asked
}

// readCapability reads annotationCapable. The StatefulSet may be nil.
func (s *scope) readCapability(set *appsv1.StatefulSet) {
	if set != nil {
		s.capability.recorded = append(s.capability.recorded, set.Annotations[annotationCapable])
	}
	if s.volume != nil && s.volume.Annotations[annotationImage] != "" {
		s.capability.recorded = append(s.capability.recorded, s.volume.Annotations[annotationCapable])
	}
}

// isCapable reports whether an image is known to have restore policies and to mark backups.
func (s *scope) isCapable(image string) bool {
	return image == s.Image || image != "" && slices.Contains(s.capability.recorded, image)
}

// isIncapable reports whether an image has served without showing those abilities. An image that has never served is neither.
func (s *scope) isIncapable(image string) bool {
	return image == s.served && len(s.capability.recorded) > 0 && !s.isCapable(image)
}

// recordCapability writes annotationCapable for the image that serves.
func (s *scope) recordCapability(ctx context.Context) error {
	isCapable := s.isCapable(s.served)
	if answer := s.capability.answer; answer != nil {
		isCapable = *answer
	}
	var image string
	if isCapable {
		image = s.served
	}
	if s.set != nil && s.set.Annotations[annotationCapable] != image {
		if err := s.patchMetadata(ctx, s.set.DeepCopy(), recordOwner, withAnnotation(annotationCapable, image)); client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return s.record(ctx, annotationCapable, image)
}
