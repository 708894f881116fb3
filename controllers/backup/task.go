package backup

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/broker"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// run starts the Job of a task, or follows it. The state is Ready, with the result, when the Job has succeeded.
func (s *scope) run(ctx context.Context, t resource.Task) (resource.JobResult, condition.State, error) {
	j, err := s.getJob(ctx, t)
	if err != nil {
		return resource.JobResult{}, condition.State{}, err
	}
	if j != nil {
		return s.follow(ctx, t, j)
	}
	state, err := s.start(ctx, t)
	return resource.JobResult{}, state, err
}

// getJob returns the Job of a task; nil if there is none.
func (s *scope) getJob(ctx context.Context, t resource.Task) (*batchv1.Job, error) {
	j := &batchv1.Job{}
	key := client.ObjectKey{Namespace: s.backup.Namespace, Name: resource.TaskName(s.backup, t)}
	if err := s.Live.Get(ctx, key, j); err != nil {
		return nil, client.IgnoreNotFound(fmt.Errorf("get Job %s: %w", key.Name, err))
	}
	return j, nil
}

// start creates the Job of a task, with its NetworkPolicies.
func (s *scope) start(ctx context.Context, t resource.Task) (condition.State, error) {
	subject, no, err := s.subject(ctx, t)
	switch {
	case err != nil:
		return condition.State{}, err
	case no != nil:
		return s.await(*no), nil
	}
	j := resource.TaskJob(s.backup, t, s.broker, subject)
	if s.OpenShift {
		resource.AnyUser(&j.Spec.Template.Spec)
	}
	for _, o := range append(s.policies(t), j) {
		s.own(o, t)
		switch err := s.Client.Create(ctx, o, broker.Owner); {
		case t == resource.TaskDelete && apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause): // a recovery needs the backup
			return condition.State{Ready: true}, nil
		case apierrors.IsForbidden(err), apierrors.IsInvalid(err), apierrors.IsBadRequest(err):
			s.waits = true
			return condition.Stuck(condition.ReconcileFailed, fmt.Sprintf("cannot start Job %s: %v", j.Name, err)), nil
		case client.IgnoreAlreadyExists(err) != nil:
			return condition.State{}, fmt.Errorf("start Job %s: %w", j.Name, err)
		}
	}
	s.waits = true
	return running(j), nil
}

func running(j *batchv1.Job) condition.State {
	return condition.Waiting(condition.BackupRunning, fmt.Sprintf("Job %s runs", j.Name))
}

// subject returns what the Job of a task must know of the broker, or why it cannot start.
func (s *scope) subject(ctx context.Context, t resource.Task) (resource.Subject, *condition.State, error) {
	switch {
	case t == resource.TaskDelete: // an older image lacks the command
		return resource.Subject{Image: s.Image}, nil, nil
	case s.broker.UID == "":
		return resource.Subject{}, new(s.awaitBroker()), nil
	case t == resource.TaskVerify:
		return resource.Subject{Image: cmp.Or(s.broker.Spec.Image, s.broker.Status.Image, s.Image)}, nil, nil
	}
	return s.Subject(ctx, s.broker, *s.backup.Status.S3)
}

// policies returns the NetworkPolicies of a task, unless the broker is to have none.
func (s *scope) policies(t resource.Task) (all []client.Object) {
	if n := s.broker.Spec.NetworkPolicy; n != nil && n.Enabled != nil && !*n.Enabled {
		return nil
	}
	for _, p := range resource.TaskPolicies(s.backup, t, s.broker) {
		all = append(all, p)
	}
	return all
}

// own makes the Backup the owner of an object. A deletion in the foreground would remove the objects of TaskDelete, so they have none.
func (s *scope) own(o client.Object, t resource.Task) {
	resource.Inherit(o, s.broker.Spec.InheritedMetadata)
	if t == resource.TaskDelete {
		resource.KeepFromPruning(o)
		return
	}
	o.SetOwnerReferences([]metav1.OwnerReference{{
		APIVersion: v1.GroupVersion.String(), Kind: "Backup", Name: s.backup.Name, UID: s.backup.UID, Controller: new(true),
	}})
}

// follow returns the state of a task's Job, and removes its NetworkPolicies when it has ended.
func (s *scope) follow(ctx context.Context, t resource.Task, j *batchv1.Job) (said resource.JobResult, state condition.State, _ error) {
	var pods corev1.PodList
	if err := s.Live.List(ctx, &pods, client.InNamespace(j.Namespace), client.MatchingLabels{batchv1.JobNameLabel: j.Name}); err != nil {
		return said, state, fmt.Errorf("list pods of Job %s: %w", j.Name, err)
	}
	end := resource.Ending(j)
	if end == nil {
		return said, s.progress(j, pods.Items), nil
	}
	for _, p := range s.policies(t) {
		if err := s.Client.Delete(ctx, p); client.IgnoreNotFound(err) != nil {
			return said, state, fmt.Errorf("delete NetworkPolicy %s: %w", p.GetName(), err)
		}
	}
	said = resource.ResultOf(pods.Items)
	if end.Type == batchv1.JobFailed {
		return resource.JobResult{}, condition.Stuck(condition.BackupFailed, fmt.Sprintf("Job %s: %s", j.Name, said.Error)), nil
	}
	return said, condition.State{Ready: true}, nil
}

// progress returns the state of a Job that has not ended. One whose pod cannot start would itself say nothing for a day.
func (s *scope) progress(j *batchv1.Job, pods []corev1.Pod) condition.State {
	s.waits = true
	if j.Status.Ready != nil && *j.Status.Ready > 0 || s.Now().Sub(j.CreationTimestamp.Time) < deadline {
		return running(j)
	}
	var why []string
	for i := range pods {
		why = append(why, resource.Problems(&pods[i])...)
	}
	return condition.Stuck(condition.Pending, fmt.Sprintf("Job %s has no running pod: %s", j.Name, cmp.Or(strings.Join(why, "; "), "its events say why")))
}
