package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// +kubebuilder:rbac:groups=messaging.turnstone.dev,resources=backups,verbs=get;list;create;patch;delete

// Subject returns what the Job of a Backup must know of a broker, or why the broker cannot store a backup in a place now. It writes nothing.
func (r *Reconciler) Subject(ctx context.Context, b *v1.MessageBroker, store v1.S3) (resource.Subject, *condition.State, error) {
	s := newScope(r, b.DeepCopy())
	no, err := s.observeSubject(ctx, store)
	if no == nil && err == nil {
		return s.subject(), nil, nil
	}
	if no == nil {
		if no, err = refused(err, "cannot read the broker's objects"); no == nil {
			return resource.Subject{}, nil, err
		}
	}
	return resource.Subject{}, &condition.State{Stalled: no.stuck, Reason: no.reason, Message: no.message}, nil
}

func (s *scope) observeSubject(ctx context.Context, store v1.S3) (*trouble, error) {
	for _, read := range []func(context.Context, *scope) (wait, error){listPods, readHistory} {
		if _, err := read(ctx, s); err != nil {
			return nil, err
		}
	}
	s.readOrigin()
	if no := cmp.Or(s.prefixTaken(store), s.unmarked(store)); no != nil {
		return no, nil
	}
	if no, err := s.storeSecret(ctx, store.SecretName); no != nil || err != nil {
		return no, err
	}
	service, err := s.service(ctx, resource.ClientService(s.broker, nil))
	if err != nil {
		return nil, err
	}
	if service == nil || !slices.ContainsFunc(s.pods, serves) {
		return &trouble{reason: condition.BrokerUnavailable, message: fmt.Sprintf("no pod of MessageBroker %s serves", s.broker.Name)}, nil
	}
	server, err := s.secret(ctx, resource.Server(s.broker, resource.Shown{}))
	s.clusterIP = service.Spec.ClusterIP
	s.serverName = nameFor(resource.ReadShown(server).Admin(), resource.Host(s.key()))
	return nil, err
}

// annotationReferenced is spec.restore.backupRef with the store and the name of its Backup, which may be deleted afterwards. It is on the
// StatefulSet and on the first claim, since a broker may lack either.
const annotationReferenced = "messaging.turnstone.dev/referenced"

// resolveBackup gives the scope's copy of spec.restore the store and the name of the Backup that it names. If it cannot, awaitBackup waits.
func resolveBackup(ctx context.Context, s *scope) (wait, error) {
	r := s.broker.Spec.Restore
	if r == nil || r.BackupRef == nil {
		return wait{}, nil
	}
	o := &v1.Backup{}
	if err := s.Live.Get(ctx, client.ObjectKey{Namespace: s.broker.Namespace, Name: r.BackupRef.Name}, o); client.IgnoreNotFound(err) != nil {
		return wait{}, fmt.Errorf("get Backup %s: %w", r.BackupRef.Name, err)
	}
	set, err := s.statefulSet(ctx)
	if err != nil {
		return wait{}, err
	}
	was := s.referenced(set)
	isStored := o.Status.Name != "" && o.Status.S3 != nil
	switch {
	case was != nil && (s.hasData() || s.broker.Spec.Storage.Ephemeral && !isStored):
		r.S3 = was.S3
		r.Name = was.Name
	case isStored:
		r.S3 = *o.Status.S3
		r.Name = o.Status.Name
	case s.hasData() && !s.broker.Spec.Storage.Ephemeral: // a pod without the restore would empty an ephemeral broker
		s.broker.Spec.Restore = nil
		s.note(condition.DataRestored, metav1.ConditionFalse, condition.BackupNotFound, backupNotFound(r))
		return wait{}, nil
	default:
		return wait{}, nil
	}
	text, err := json.Marshal(v1.Restore{BackupRef: r.BackupRef, S3: r.S3, Name: r.Name})
	if err != nil {
		return wait{}, err
	}
	s.reference = string(text)
	return wait{}, s.record(ctx, annotationReferenced, s.reference)
}

// referenced returns what the StatefulSet, which may be nil, or else the first claim records for spec.restore.backupRef; nil if neither does.
func (s *scope) referenced(set *appsv1.StatefulSet) *v1.Restore {
	var records []string
	if set != nil {
		records = append(records, set.Annotations[annotationReferenced])
	}
	if s.volume != nil {
		records = append(records, s.volume.Annotations[annotationReferenced])
	}
	for _, text := range records {
		var was v1.Restore
		if json.Unmarshal([]byte(text), &was) == nil && was.BackupRef != nil && *was.BackupRef == *s.broker.Spec.Restore.BackupRef {
			return &was
		}
	}
	return nil
}

func backupNotFound(r *v1.Restore) string {
	return fmt.Sprintf("spec.restore.backupRef: Backup %q does not exist, has failed, or is not stored yet: see its status, or name the backup by s3 and name", r.BackupRef.Name)
}

// listBackups returns the Backups of the broker.
func (s *scope) listBackups(ctx context.Context) ([]v1.Backup, error) {
	var list v1.BackupList
	if err := s.Live.List(ctx, &list, client.InNamespace(s.broker.Namespace)); err != nil {
		return nil, fmt.Errorf("list Backups: %w", err)
	}
	return slices.DeleteFunc(list.Items, func(o v1.Backup) bool { return o.Spec.BrokerRef.Name != s.broker.Name }), nil
}

// recordScheduled creates the Backup for a Job of the schedule, and deletes the Backups whose backups that Job has deleted.
func (s *scope) recordScheduled(ctx context.Context, job string, said resource.JobResult) error {
	if said.Name == "" { // its pod is gone
		return nil
	}
	newest, err := resource.ScheduledBackup(s.Defaults.Fill(s.broker), job, said)
	if err != nil {
		return err
	}
	err = s.Client.Create(ctx, newest, Owner)
	if apierrors.IsAlreadyExists(err) { // a Job that was made by hand may have the name of an earlier one
		if newest, err = resource.ScheduledBackup(s.Defaults.Fill(s.broker), fmt.Sprintf("%s-%d", job, said.Time.Unix()), said); err != nil {
			return err
		}
		err = s.createUnlessListed(ctx, newest, said.Name)
	}
	no, err := refused(err, "cannot create a Backup for Job "+job)
	if no != nil {
		s.emitEvent(corev1.EventTypeWarning, no.reason, no.message)
	}
	if no != nil || err != nil || strings.Contains(said.Warning, "no backup was deleted") {
		return err
	}
	all, err := s.listBackups(ctx)
	if err != nil {
		return err
	}
	for _, o := range trimmedBy(newest, all, int(s.broker.Spec.Backup.Keep)) {
		if err := s.Client.Delete(ctx, &o, client.Preconditions{UID: &o.UID}); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("delete Backup %s: %w", o.Name, err)
		}
	}
	return nil
}

func (s *scope) createUnlessListed(ctx context.Context, o *v1.Backup, name string) error {
	all, err := s.listBackups(ctx)
	if err != nil || slices.ContainsFunc(all, func(o v1.Backup) bool { return storedName(&o) == name }) {
		return err
	}
	return client.IgnoreAlreadyExists(s.Client.Create(ctx, o, Owner))
}

// storedName returns the name of a Backup in its store; empty while it is not there.
func storedName(o *v1.Backup) string {
	stored, _ := resource.NotedStored(o)
	return stored.Result.Name
}

// trimmedBy returns the Backups of the schedule that --keep has deleted after a new one: the oldest of the same data in the same place.
func trimmedBy(newest *v1.Backup, all []v1.Backup, keep int) []v1.Backup {
	dataOf := func(o *v1.Backup) string { // the name is turnstone-TIMEZ-DATA.SUFFIX
		_, rest, _ := strings.Cut(storedName(o), "Z")
		data, _, _ := strings.Cut(rest, ".")
		return data + " " + resource.Place(&v1.MessageBroker{}, *o.Spec.S3)
	}
	all = slices.DeleteFunc(all, func(o v1.Backup) bool {
		return !resource.IsScheduled(&o) || dataOf(&o) != dataOf(newest) || storedName(&o) > storedName(newest)
	})
	if stored, _ := resource.NotedStored(newest); stored.Result.Oldest != "" { // Jobs that ended while the operator was away have no Backups
		return slices.DeleteFunc(all, func(o v1.Backup) bool { return storedName(&o) >= stored.Result.Oldest })
	}
	slices.SortFunc(all, func(a, b v1.Backup) int { return strings.Compare(storedName(&a), storedName(&b)) })
	return all[:max(0, len(all)-keep)]
}

// recordVerified tells the Backups of a stored backup that the nightly Job has restored it.
func (s *scope) recordVerified(ctx context.Context, name string, at time.Time) error {
	all, err := s.listBackups(ctx)
	for i := range all {
		o := &all[i]
		if name == "" || storedName(o) != name {
			continue
		}
		if err := s.patchMetadata(ctx, o, Owner, withAnnotation(resource.AnnotationVerified, at.UTC().Format(time.RFC3339))); client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return err
}
