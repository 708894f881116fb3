package broker

import (
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	adminapi "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// awaitBackup delays a new broker until it can read the backup from which it starts.
func awaitBackup(ctx context.Context, s *scope) (wait, error) {
	if r := s.broker.Spec.Restore; r != nil && r.S3.Bucket == "" {
		return wait{condition.BackupNotFound, backupNotFound(r), pollInterval}, nil
	}
	s.noteOrigin()
	if s.broker.Spec.Restore == nil || s.served != "" {
		return wait{}, nil
	}
	no, err := s.storeSecret(ctx, s.broker.Spec.Restore.S3.SecretName)
	if no == nil || err != nil {
		return wait{}, err
	}
	return wait{no.reason, "spec.restore: " + no.message, no.after}, nil
}

// hasData reports whether the broker has served from its present volumes.
func (s *scope) hasData() bool {
	return s.volume != nil && s.volume.Annotations[annotationImage] != "" || s.recorded > 1 || slices.ContainsFunc(s.pods, serves)
}

// isRestored reports whether the data began with the backup of spec.restore.
func (s *scope) isRestored() bool {
	return s.broker.Spec.Restore != nil && s.volume != nil && s.volume.Annotations[annotationRestored] == resource.RestoreSource(s.broker)
}

func (s *scope) start() resource.Start {
	switch {
	case s.isRestored() && s.origin.Time.IsZero():
		return resource.StartUnasked
	case s.isRestored(), s.broker.Spec.Storage.Ephemeral: // each pod has an empty volume
		return resource.StartRestored
	}
	return resource.StartOther
}

// presentPod returns the pod of a StatefulSet, or else the first pod; nil if there is neither.
func (s *scope) presentPod(running *appsv1.StatefulSet) *corev1.PodSpec {
	switch {
	case running != nil:
		return &running.Spec.Template.Spec
	case s.pods[0] != nil:
		return &s.pods[0].Spec
	}
	return nil
}

// checkRestore keeps the flags of a restore from pods whose image would refuse them.
func (s *scope) checkRestore(ctx context.Context, running, wanted *appsv1.StatefulSet) (wait, error) {
	isNew := resource.HasRestorePolicies(&wanted.Spec.Template.Spec) && !resource.HasRestorePolicies(s.presentPod(running))
	image := resource.ImageOf(wanted)
	switch {
	case !isNew:
		return wait{}, nil
	case s.keepsOtherImage(image):
		return s.askRestore(ctx)
	case s.isIncapable(image):
		return wait{}, s.restoreRefusal()
	}
	return wait{}, nil
}

func (s *scope) restoreRefusal() error {
	return &refusal{condition.InvalidConfiguration, fmt.Sprintf(
		"image %s cannot skip a restore or pause links: upgrade the broker with spec.image, or revert spec.restore", s.served)}
}

// askRestore asks the running broker whether its image has the flags of a restore.
func (s *scope) askRestore(ctx context.Context) (wait, error) {
	state, known := s.configState(ctx)
	switch {
	case !known:
		return wait{condition.BrokerUnavailable, "spec.restore waits until the broker says whether its image supports it", waitingEvery}, nil
	case !slices.Contains(state.Abilities, adminapi.AbilityRestorePolicies):
		return wait{}, s.restoreRefusal()
	}
	return wait{}, nil
}

// keepsOtherImage reports whether pods serve, and are to go on, with an image that is not the operator's own. Only they can tell what
// that image supports.
func (s *scope) keepsOtherImage(wanted string) bool {
	return wanted == s.served && wanted != s.Image && !s.hibernates() && slices.ContainsFunc(s.pods, serves)
}

// restoring returns the wait while the pod restores a backup to its volume; empty if it does not.
func (s *scope) restoring(ctx context.Context, pod *corev1.Pod) wait {
	for _, c := range pod.Status.InitContainerStatuses {
		if c.Name != resource.RestoreContainer || c.State.Running == nil || s.broker.Spec.Restore == nil {
			continue
		}
		text := "the pod restores " + resource.RestoreSource(s.broker)
		if s.Logs != nil {
			if line, err := s.Logs(ctx, client.ObjectKeyFromObject(pod), c.Name); err == nil && line != "" {
				text += ": " + line
			}
		}
		return wait{condition.Restoring, text, pollInterval}
	}
	return wait{}
}
