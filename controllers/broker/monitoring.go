package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/certificate"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// tagMonitoring lets a user read metrics, and change nothing.
const tagMonitoring = "monitoring"

// monitoring has Prometheus read the metrics of the broker, with a user of its own, if the operator is configured
// so. No failure of it blocks the broker.
func monitoring(ctx context.Context, s *scope) (wait, error) {
	if s.PodMonitors == nil {
		return wait{}, s.dropPodMonitor(ctx)
	}
	s.clear(condition.MetricsScraped)
	if s.admin == nil {
		return wait{}, nil
	}
	secret, _, err := s.keepCredential(ctx, resource.MonitoringSecret(s.broker.Name), resource.MonitoringUser, nil)
	if err != nil {
		return wait{}, s.notScraped(err)
	}
	if err := s.keepMonitoringUser(ctx, secret); err != nil {
		return unreachable(s, s.notScraped(err))
	}
	if err := s.mark(ctx, secret, resource.AnnotationScraped, "true"); err != nil {
		return wait{}, err
	}
	if err := s.apply(ctx, resource.PodMonitor(s.broker, *s.PodMonitors, s.serverName)); err != nil {
		no := s.kindMissing(ctx, err, condition.PrometheusMissing, "install prometheus-operator, or switch monitoring.allBrokers off in the operator's chart")
		s.noteTrouble(condition.MetricsScraped, no)
	}
	return wait{}, ctx.Err()
}

// notScraped reports a refusal as a condition, and returns other errors.
func (s *scope) notScraped(err error) error {
	no, is := errors.AsType[*refusal](err)
	if !is {
		return err
	}
	s.note(condition.MetricsScraped, metav1.ConditionFalse, no.reason, no.message)
	return nil
}

// keepMonitoringUser gives the broker the user of a Secret: the first time, when the password has changed, and when
// the user was deleted.
func (s *scope) keepMonitoringUser(ctx context.Context, secret *corev1.Secret) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	u, err := userOf(ctx, s.admin, resource.MonitoringUser)
	if err != nil {
		return err
	}
	if u != nil && u.Owner != "" {
		return &refusal{condition.ResourceConflict, fmt.Sprintf("user %q belongs to %s (%s): give that user another name", u.Name, u.Ref, u.Owner)}
	}
	if u != nil && secret.Annotations[resource.AnnotationPassword] == resource.PasswordMark(secret) {
		return nil
	}
	if u == nil {
		made, err := object.New(object.KindUser, "", resource.MonitoringUser, object.UserSpec{Tags: []string{tagMonitoring}})
		if err != nil {
			return err
		}
		u = &made
	}
	if err := setPassword(ctx, s.admin, *u, string(secret.Data[resource.KeyPassword])); err != nil {
		return err
	}
	return s.mark(ctx, secret, resource.AnnotationPassword, resource.PasswordMark(secret))
}

// mark writes an annotation into a Secret, of the version that was read.
func (s *scope) mark(ctx context.Context, secret *corev1.Secret, annotation, value string) error {
	if secret.Annotations[annotation] == value {
		return nil
	}
	before := secret.DeepCopy()
	metav1.SetMetaDataAnnotation(&secret.ObjectMeta, annotation, value)
	return s.patch(ctx, "annotate", secret, ifUnchanged(before), Owner)
}

// dropPodMonitor deletes the PodMonitor of an operator that was configured to make one. The Secret that records it
// is in the cache, so that the check costs no call.
func (s *scope) dropPodMonitor(ctx context.Context) error {
	secret := &corev1.Secret{}
	err := s.Client.Get(ctx, types.NamespacedName{Namespace: s.broker.Namespace, Name: resource.MonitoringSecret(s.broker.Name)}, secret)
	if apierrors.IsNotFound(err) || err == nil && secret.Annotations[resource.AnnotationScraped] != "true" {
		return nil
	}
	if err != nil {
		return fmt.Errorf("get Secret %s: %w", resource.MonitoringSecret(s.broker.Name), err)
	}
	s.clear(condition.MetricsScraped)
	if err := s.remove(ctx, resource.Foreign(s.broker, resource.PodMonitorKind, s.broker.Name)); err != nil {
		return err
	}
	return s.mark(ctx, secret.DeepCopy(), resource.AnnotationScraped, "false")
}

// nameFor returns a name for which a certificate is valid: that of the Service if possible.
func nameFor(shown certificate.Pair, host string) string {
	if len(shown.Missing([]string{host})) == 0 {
		return host
	}
	leaf, err := shown.Leaf()
	if err != nil || len(leaf.DNSNames) == 0 {
		return host
	}
	names := slices.Sorted(slices.Values(leaf.DNSNames))
	return strings.Replace(names[len(names)-1], "*", "broker", 1) // names with * come first
}
