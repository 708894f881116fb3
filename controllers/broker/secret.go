package broker

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// secret returns a Secret of the operator; it is empty if there is none.
func (s *scope) secret(ctx context.Context, wanted *corev1.Secret) (*corev1.Secret, error) {
	o, found, err := s.observe(ctx, wanted)
	if err != nil || !found {
		return &corev1.Secret{}, err
	}
	return o.(*corev1.Secret), nil
}

// keep writes a Secret with generated content. Credentials and data are deleted together or retained together: the
// Secret has an owner only if the data ends with the MessageBroker, and no finalizer deletes it.
//
// A Secret that was not seen is created; one that was seen is changed by a merge patch of that version, since with
// an outdated cache an apply would replace a Secret in use. A patch also removes keys and owners that another client
// wrote, such as the restore of a backup: apply leaves those. It returns the resulting Secret.
func (s *scope) keep(ctx context.Context, old, wanted *corev1.Secret) (now *corev1.Secret, err error) {
	if !s.broker.KeepsData() && !s.guarded() {
		s.own(wanted)
	}
	if old.UID == "" {
		resource.KeepFromPruning(wanted)
		resource.Inherit(wanted, s.given.InheritedMetadata)
		if err := s.Client.Create(ctx, wanted, Owner); err != nil {
			return nil, fmt.Errorf("create %s: %w", describe(wanted), err)
		}
		return wanted, nil
	}
	next := old.DeepCopy()
	resource.RenewSecret(next, wanted)
	resource.Inherit(next, s.given.InheritedMetadata)
	if equality.Semantic.DeepEqual(old, next) {
		return old, nil
	}
	if err := s.Client.Patch(ctx, next, ifUnchanged(old), Owner); err != nil {
		return nil, fmt.Errorf("change %s: %w", describe(wanted), err)
	}
	return next, nil
}
