package broker

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// backups applies the CronJobs that back the broker up and verify the backups, and reports their results. No failure
// of theirs blocks the broker.
func backups(ctx context.Context, s *scope) (wait, error) {
	if err := s.dropBackups(ctx); err != nil || s.broker.Spec.Backup == nil {
		return wait{}, err
	}
	s.backup = cmp.Or(s.broker.Status.Backup, &v1.BackupSummary{}).DeepCopy()
	no, err := s.storeSecret(ctx, s.broker.Spec.Backup.S3.SecretName)
	if err != nil {
		return wait{}, err
	}
	if taken := s.prefixTaken(s.broker.Spec.Backup.S3); taken != nil {
		no = taken
		err = s.remove(ctx, resource.Foreign(s.broker, resource.CronJobKind, resource.BackupName(s.broker.Name)))
	}
	unmarked := s.unmarked(s.broker.Spec.Backup.S3)
	if no == nil {
		no, err = s.scheduleBackups(ctx, unmarked != nil || s.awaitsOrigin())
	}
	if err != nil {
		return wait{}, err
	}
	if no != nil {
		status := metav1.ConditionFalse
		if no.reason == condition.Restoring { // nothing has failed
			status = metav1.ConditionUnknown
		}
		s.note(condition.BackupSucceeded, status, no.reason, no.message)
		s.again(no.after)
		return wait{}, nil
	}
	if err := s.backupResults(ctx); err != nil || unmarked == nil {
		return wait{}, err
	}
	status := metav1.ConditionUnknown
	if unmarked.reason == condition.EarlierBackups {
		status = metav1.ConditionFalse
	}
	s.note(condition.BackupSucceeded, status, unmarked.reason, unmarked.message)
	s.again(unmarked.after)
	return wait{}, nil
}

// unscheduled begins the messages about CronJobs that the API server refuses.
const unscheduled = "backups cannot be scheduled"

// subject returns what the jobs of backups must know of the broker.
func (s *scope) subject() resource.Subject {
	return resource.Subject{
		Image: cmp.Or(s.broker.Spec.Image, s.served, s.Image), ServerName: s.serverName, ClusterIP: s.clusterIP, Began: s.origin.beganEmpty(),
	}
}

// scheduleBackups applies the objects that make backups.
func (s *scope) scheduleBackups(ctx context.Context, isSuspended bool) (*trouble, error) {
	b, subject := s.Defaults.Fill(s.broker), s.subject()
	if err := s.admit(ctx, b, resource.BackupPolicy(b)); err != nil {
		return refused(err, unscheduled)
	}
	jobs := []*batchv1.CronJob{resource.Backup(b, subject)}
	if isSuspended {
		jobs[0].Spec.Suspend = new(true)
	}
	if b.Spec.Backup.Verify {
		jobs = append(jobs, resource.Verification(b, subject.Image))
	}
	for _, j := range jobs {
		if s.OpenShift {
			resource.AnyUser(&j.Spec.JobTemplate.Spec.Template.Spec)
		}
		u, err := declaration(j)
		if err != nil {
			return nil, err
		}
		if err := s.apply(ctx, u); err != nil {
			return refused(err, unscheduled)
		}
	}
	return nil, nil
}

// storeSecret checks the Secret with the keys of the object store. Without a name the pods use their cloud identity.
func (s *scope) storeSecret(ctx context.Context, name string) (*trouble, error) {
	if name == "" {
		return nil, nil
	}
	secret, no, err := s.foreignSecret(ctx, name)
	if no != nil || err != nil {
		return no, err
	}
	for _, key := range []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"} {
		if len(secret.Data[key]) == 0 {
			return &trouble{condition.SecretNotFound, fmt.Sprintf("Secret %q has no key %q, or it is empty: the object store requires it", name, key), true, pollInterval}, nil
		}
	}
	return nil, nil
}

// dropBackups deletes the CronJobs of an earlier spec. The conditions record that they existed.
func (s *scope) dropBackups(ctx context.Context) error {
	had := func(kind string) bool { return meta.FindStatusCondition(s.broker.Status.Conditions, kind) != nil }
	b := s.broker.Spec.Backup
	if (b == nil || !b.Verify) && had(condition.BackupVerified) {
		if err := s.remove(ctx, resource.Foreign(s.broker, resource.CronJobKind, resource.VerificationName(s.broker.Name))); err != nil {
			return err
		}
		s.clear(condition.BackupVerified)
	}
	if b != nil || !had(condition.BackupSucceeded) {
		return nil
	}
	if err := s.remove(ctx, resource.Foreign(s.broker, resource.CronJobKind, resource.BackupName(s.broker.Name))); err != nil {
		return err
	}
	policy := metav1.ObjectMeta{Namespace: s.broker.Namespace, Name: resource.BackupName(s.broker.Name)}
	if err := s.remove(ctx, &networkingv1.NetworkPolicy{ObjectMeta: policy}); err != nil {
		return err
	}
	s.clear(condition.BackupSucceeded)
	return nil
}

// backupResults reads the results of the newest finished jobs.
func (s *scope) backupResults(ctx context.Context) error {
	var jobs batchv1.JobList
	err := s.Live.List(ctx, &jobs, client.InNamespace(s.broker.Namespace), client.MatchingLabels(resource.JobLabels(s.broker.Name)))
	if err != nil {
		return fmt.Errorf("list Jobs of backups: %w", err)
	}
	if err := s.survey(ctx, jobs.Items); err != nil {
		return err
	}
	if err := s.jobResult(ctx, jobs.Items, resource.BackupName(s.broker.Name), condition.BackupSucceeded, s.backupResult); err != nil {
		return err
	}
	if !s.broker.Spec.Backup.Verify {
		return nil
	}
	return s.jobResult(ctx, jobs.Items, resource.VerificationName(s.broker.Name), condition.BackupVerified, s.verificationResult)
}

// jobResult updates a condition from the jobs of a CronJob. Ended handles the result of the newest one.
func (s *scope) jobResult(ctx context.Context, jobs []batchv1.Job, cronJob, kind string, ended func(context.Context, *ended) error) error {
	why, err := s.notBegun(ctx, jobs, cronJob)
	if err != nil {
		return err
	}
	if why != "" {
		s.note(kind, metav1.ConditionFalse, condition.Pending, why)
		return nil
	}
	if j := newestEnd(jobs, cronJob); j != nil {
		return ended(ctx, j)
	}
	if !s.hasResult(kind) {
		s.note(kind, metav1.ConditionUnknown, condition.Scheduled, "no backup has finished yet")
	}
	return nil
}

// hasResult reports whether a condition has the result of a Job. An obstacle, such as a missing Secret, replaces that.
func (s *scope) hasResult(kind string) bool {
	c := s.condition(kind)
	return c != nil && slices.Contains([]string{condition.BackupStored, condition.BackupRestored, condition.BackupFailed}, c.Reason)
}

func (s *scope) backupResult(ctx context.Context, j *ended) error {
	known := j.ok && s.backup.LastSuccess.Equal(&j.at) || !j.ok && s.backup.LastFailure.Equal(&j.at)
	if known && s.hasResult(condition.BackupSucceeded) {
		return nil
	}
	said, err := s.saidBy(ctx, j)
	if err != nil {
		return err
	}
	if !j.ok {
		s.backup.LastFailure = &j.at
		s.note(condition.BackupSucceeded, metav1.ConditionFalse, condition.BackupFailed, fmt.Sprintf("Job %s: %s", j.name, said.Error))
		return nil
	}
	if !known { // otherwise its pod, which has the name, may be gone
		if err := s.recordScheduled(ctx, j.name, said); err != nil {
			return err
		}
		s.backup.LastSuccess, s.backup.LastName, s.backup.LastBytes = &j.at, said.Name, said.Bytes
		if s.backup.LastWarning = condition.Message(said.Warning); said.Warning != "" {
			s.emitEvent(corev1.EventTypeWarning, condition.BackupStored, fmt.Sprintf("Job %s: %s", j.name, said.Warning))
		}
		if err := s.noteEarlier(ctx, said); err != nil {
			return err
		}
	}
	s.note(condition.BackupSucceeded, metav1.ConditionTrue, condition.BackupStored, "the newest backup is "+cmp.Or(s.backup.LastName, "stored")+withWarning(s.backup.LastWarning))
	return nil
}

func (s *scope) verificationResult(ctx context.Context, j *ended) error {
	if s.backup.LastVerification.Equal(&j.at) && s.hasResult(condition.BackupVerified) {
		return nil
	}
	said, err := s.saidBy(ctx, j)
	if err != nil {
		return err
	}
	if j.ok {
		if err := s.recordVerified(ctx, said.Name, j.at.Time); err != nil {
			return err
		}
	}
	s.backup.LastVerification = &j.at
	if !j.ok {
		s.note(condition.BackupVerified, metav1.ConditionFalse, condition.BackupFailed, fmt.Sprintf("Job %s: %s", j.name, said.Error))
		return nil
	}
	s.note(condition.BackupVerified, metav1.ConditionTrue, condition.BackupRestored, "a backup could be restored: "+cmp.Or(said.Name, "the newest")+withWarning(said.Warning))
	return nil
}

// withWarning returns the warning of a Job as the end of a message.
func withWarning(warning string) string {
	if warning == "" {
		return ""
	}
	return "; warning: " + warning
}

// jobStartTimeout is how long the pod of a Job may take to start before that is reported.
const jobStartTimeout = 10 * time.Minute

// notBegun returns why a Job of a CronJob has no running pod. The Job itself would report nothing for a day, and no
// other one starts beside it.
func (s *scope) notBegun(ctx context.Context, jobs []batchv1.Job, cronJob string) (string, error) {
	for i := range jobs {
		j := &jobs[i]
		if !isOf(j, cronJob) || endOf(j) != nil || s.now.Sub(j.CreationTimestamp.Time) < jobStartTimeout || j.Status.Ready != nil && *j.Status.Ready > 0 {
			continue
		}
		pods, err := s.podsOf(ctx, j.Name)
		if err != nil {
			return "", err
		}
		var why []string
		for p := range pods {
			why = append(why, resource.Problems(&pods[p])...)
		}
		if len(pods) == 0 {
			refusals, err := s.eventsOf(ctx, j.UID, "FailedCreate") // by a quota, a missing PriorityClass, a webhook or Pod Security
			if err != nil {
				return "", err
			}
			if len(refusals) > 0 {
				why = append(why, "its pod cannot be created: "+refusals[0])
			}
		}
		if len(why) > 0 {
			return fmt.Sprintf("Job %s has not begun: %s", j.Name, strings.Join(why, "; ")), nil
		}
	}
	return "", nil
}

// condition returns a condition of the status; nil if it has none of the type.
func (s *scope) condition(kind string) *metav1.Condition {
	return meta.FindStatusCondition(s.broker.Status.Conditions, kind)
}

// ended is a finished Job.
type ended struct {
	name string
	at   metav1.Time
	ok   bool
}

// newestEnd returns the Job of a CronJob that ended last; nil if none has ended.
func newestEnd(jobs []batchv1.Job, cronJob string) (newest *ended) {
	for i := range jobs {
		if end := endOf(&jobs[i]); end != nil && isOf(&jobs[i], cronJob) && (newest == nil || newest.at.Before(&end.at)) {
			newest = end
		}
	}
	return newest
}

// isOf reports whether a Job was made from a CronJob, by its schedule or by hand.
func isOf(j *batchv1.Job, cronJob string) bool {
	return slices.ContainsFunc(j.OwnerReferences, func(r metav1.OwnerReference) bool { return r.Kind == "CronJob" && r.Name == cronJob })
}

// endOf returns how a Job has ended; nil if it has not.
func endOf(j *batchv1.Job) *ended {
	if c := resource.Ending(j); c != nil {
		return &ended{j.Name, c.LastTransitionTime, c.Type == batchv1.JobComplete}
	}
	return nil
}

// podsOf reads the pods of a Job.
func (s *scope) podsOf(ctx context.Context, job string) ([]corev1.Pod, error) {
	var pods corev1.PodList
	err := s.Live.List(ctx, &pods, client.InNamespace(s.broker.Namespace), client.MatchingLabels{batchv1.JobNameLabel: job})
	if err != nil {
		return nil, fmt.Errorf("list pods of Job %s: %w", job, err)
	}
	return pods.Items, nil
}

// saidBy returns the result from the termination messages of a Job's pods.
func (s *scope) saidBy(ctx context.Context, j *ended) (resource.JobResult, error) {
	pods, err := s.podsOf(ctx, j.name)
	return resource.ResultOf(pods), err
}
