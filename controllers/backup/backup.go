// Package backup reconciles Backups: it runs the Jobs that store, verify and delete one backup, and reports their results. Package broker
// runs the schedule of a MessageBroker, and creates a Backup for each of its results.
package backup

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/broker"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/controllers/undecodable"
)

// +kubebuilder:rbac:groups=messaging.turnstone.dev,resources=backups,verbs=get;list;watch;patch
// +kubebuilder:rbac:groups=messaging.turnstone.dev,resources=backups/status,verbs=patch
// +kubebuilder:rbac:groups=batch,resources=jobs,verbs=get;create

// finalizer holds a Backup with the deletionPolicy Delete until its backup is deleted.
const finalizer = "messaging.turnstone.dev/backup"

// pollInterval is how often a Backup that waits is reconciled. Jobs are not watched.
const pollInterval = 5 * time.Second

// deadline is how long a Backup waits for its broker, a Secret or a pod before it is Stalled. It goes on waiting.
const deadline = 10 * time.Minute

// Reconciler reconciles Backups, with the clients and the settings of the controller of brokers.
type Reconciler struct {
	Brokers *broker.Reconciler
}

// Setup adds the controller to a manager.
func (r *Reconciler) Setup(m ctrl.Manager) error {
	return ctrl.NewControllerManagedBy(m).Named("backup").For(&v1.Backup{}).Complete(r)
}

// A scope is one reconcile of one Backup.
type scope struct {
	*broker.Reconciler
	backup *v1.Backup
	broker *v1.MessageBroker // with the operator's defaults; only its name if it does not exist
	waits  bool              // a later reconcile may find another state
}

// Reconcile advances one Backup: it stores, verifies or deletes the backup, and then writes the status.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	s := &scope{Reconciler: r.Brokers, backup: &v1.Backup{}}
	if err := s.Live.Get(ctx, req.NamespacedName, s.backup); err != nil { // an outdated status would repeat a task
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	isDeleted := !s.backup.DeletionTimestamp.IsZero()
	if undecodable.Reason(s.backup) != "" && !isDeleted {
		return ctrl.Result{}, undecodable.Stall(ctx, s.Client, s.Events, s.backup, &s.backup.Status.Conditions, &s.backup.Status.ObservedGeneration)
	}
	if err := s.guard(ctx, s.backup.Spec.DeletionPolicy == v1.DeletionDelete && (!isDeleted || s.isGuarded())); err != nil || isDeleted && !s.isGuarded() {
		return ctrl.Result{}, err
	}
	if err := s.getBroker(ctx); err != nil {
		return ctrl.Result{}, err
	}
	before := s.backup.DeepCopy()
	if stored, isStored := resource.NotedStored(s.backup); isStored && s.backup.Status.Name == "" {
		s.backup.Status.S3 = &stored.S3
		s.noteStored(stored.Result)
	}
	advance := s.advance
	if isDeleted {
		advance = s.delete
	}
	state, failed := advance(ctx)
	switch {
	case failed != nil:
		state = condition.Waiting(condition.ReconcileFailed, failed.Error())
	case isDeleted && state.Ready:
		const holds = false
		return ctrl.Result{}, s.guard(ctx, holds)
	}
	if err := errors.Join(failed, s.report(ctx, before, state)); err != nil || !s.waits {
		return ctrl.Result{}, err
	}
	return ctrl.Result{RequeueAfter: pollInterval}, nil
}

func (s *scope) isGuarded() bool { return controllerutil.ContainsFinalizer(s.backup, finalizer) }

// guard adds or removes the finalizer.
func (s *scope) guard(ctx context.Context, holds bool) error {
	if holds == s.isGuarded() {
		return nil
	}
	before := s.backup.DeepCopy()
	if holds {
		controllerutil.AddFinalizer(s.backup, finalizer)
	} else {
		controllerutil.RemoveFinalizer(s.backup, finalizer)
	}
	err := s.Client.Patch(ctx, s.backup, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}), broker.Owner)
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("change the finalizer: %w", err)
	}
	return nil
}

// getBroker reads the MessageBroker. The Jobs of a broker that is gone run with the namespace's default ServiceAccount.
func (s *scope) getBroker(ctx context.Context) error {
	b := &v1.MessageBroker{ObjectMeta: metav1.ObjectMeta{Namespace: s.backup.Namespace, Name: s.backup.Spec.BrokerRef.Name}}
	if err := s.Client.Get(ctx, client.ObjectKeyFromObject(b), b); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("get MessageBroker %s: %w", b.Name, err)
	}
	if b.UID == "" {
		b.Spec.ServiceAccount = &v1.ServiceAccount{Name: "default"}
	}
	s.broker = s.Defaults.Fill(b)
	return nil
}

// advance stores the backup, and verifies it if the spec says so.
func (s *scope) advance(ctx context.Context) (condition.State, error) {
	st := &s.backup.Status
	if st.Name == "" {
		if state, err := s.store(ctx); err != nil || !state.Ready {
			return state, err
		}
	}
	if at := s.backup.Annotations[resource.AnnotationVerified]; at != "" {
		s.noteVerified(condition.OK(condition.BackupRestored, "the nightly Job has restored it at "+at))
	}
	if s.backup.Spec.Verify {
		if state, err := s.verify(ctx); err != nil || !state.Ready {
			return state, err
		}
	}
	return condition.OK(condition.BackupStored, "the backup is "+st.Name), nil
}

// store runs TaskStore. A failure is final: a later backup would not be the one that was asked for.
func (s *scope) store(ctx context.Context) (condition.State, error) {
	st := &s.backup.Status
	if ready := meta.FindStatusCondition(st.Conditions, condition.Ready); ready != nil && ready.Reason == condition.BackupFailed {
		return condition.Stuck(ready.Reason, ready.Message), nil
	}
	if st.S3 == nil {
		if s.broker.UID == "" {
			return s.awaitBroker(), nil
		}
		if st.S3 = resource.StoreOf(s.backup, s.broker); st.S3 == nil {
			s.waits = true
			return condition.Stuck(condition.InvalidConfiguration, fmt.Sprintf(
				"there is no store: give MessageBroker %s a spec.backup, or create the Backup with spec.s3", s.broker.Name)), nil
		}
	}
	said, state, err := s.run(ctx, resource.TaskStore)
	switch {
	case state.Reason == condition.BackupFailed:
		state.Message += "; to try again, create another Backup"
	case state.Ready && said.Name == "":
		state = condition.Stuck(condition.BackupFailed, "the pod that has stored the backup is gone, and its name with it: turnstone backup list shows it")
	case state.Ready:
		if !said.Pinned {
			said.Warning = join(said.Warning, "the broker's image cannot pin a backup, so the schedule may delete it")
		}
		if err = s.annotateStored(ctx, said); err == nil {
			s.noteStored(said)
		}
	}
	return state, err
}

// annotateStored patches a copy of the Backup, since the answer would undo the changes of the status.
func (s *scope) annotateStored(ctx context.Context, said resource.JobResult) error {
	next := s.backup.DeepCopy()
	if err := resource.NoteStored(next, resource.Stored{Result: said, S3: *s.backup.Status.S3}); err != nil {
		return err
	}
	if err := s.Client.Patch(ctx, next, client.MergeFrom(s.backup), broker.Owner); err != nil {
		return fmt.Errorf("record the stored backup: %w", err)
	}
	return nil
}

func join(first, second string) string {
	if first == "" {
		return second
	}
	return first + "; " + second
}

func (s *scope) noteStored(said resource.JobResult) {
	st := &s.backup.Status
	st.Name = said.Name
	st.Bytes = said.Bytes
	st.Warning = condition.Message(said.Warning)
	if !said.Time.IsZero() {
		st.Time = new(metav1.NewTime(said.Time.Truncate(time.Second)))
	}
}

// verify runs TaskVerify, unless the condition Verified has a result.
func (s *scope) verify(ctx context.Context) (condition.State, error) {
	if c := meta.FindStatusCondition(s.backup.Status.Conditions, condition.Verified); c != nil {
		isTrue := c.Status == metav1.ConditionTrue
		return condition.State{Ready: isTrue, Stalled: !isTrue, Reason: c.Reason, Message: c.Message}, nil
	}
	_, state, err := s.run(ctx, resource.TaskVerify)
	switch {
	case state.Ready:
		s.noteVerified(condition.OK(condition.BackupRestored, "a Job has restored it"))
	case state.Reason == condition.BackupFailed:
		s.noteVerified(state)
	}
	return state, err
}

func (s *scope) noteVerified(state condition.State) {
	c := metav1.Condition{
		Type: condition.Verified, Status: metav1.ConditionFalse, ObservedGeneration: s.backup.Generation, Reason: state.Reason, Message: condition.Message(state.Message),
	}
	if state.Ready {
		c.Status = metav1.ConditionTrue
	}
	meta.SetStatusCondition(&s.backup.Status.Conditions, c)
}

// delete runs TaskDelete, after a TaskStore that is under way. The state is Ready when the Backup may go.
func (s *scope) delete(ctx context.Context) (condition.State, error) {
	st := &s.backup.Status
	if st.Name == "" && st.S3 != nil {
		j, err := s.getJob(ctx, resource.TaskStore)
		if err != nil || j == nil {
			return condition.State{Ready: true}, err
		}
		said, state, err := s.follow(ctx, resource.TaskStore, j)
		if err != nil || state.Reason == condition.BackupRunning {
			return state, err
		}
		s.noteStored(said)
	}
	if stored, isStored := resource.NotedStored(s.backup); st.Name == "" || isStored && stored.Namespace != s.backup.Namespace {
		return condition.State{Ready: true}, nil // a copy in another namespace leaves the backup to the original
	}
	_, state, err := s.run(ctx, resource.TaskDelete)
	if state.Stalled {
		s.waits = true // a Job that has failed goes after a while, and is made again
		state.Reason = condition.DeletionBlocked
		state.Message += "; to leave the backup in its store, set spec.deletionPolicy to Retain"
	}
	return state, err
}

func (s *scope) awaitBroker() condition.State {
	return s.await(condition.Waiting(condition.BrokerNotFound, fmt.Sprintf("MessageBroker %s does not exist in namespace %s", s.broker.Name, s.broker.Namespace)))
}

// await returns a state that may end by itself. It is Stalled once the Backup has not been Ready for the deadline.
func (s *scope) await(state condition.State) condition.State {
	s.waits = true
	ready := meta.FindStatusCondition(s.backup.Status.Conditions, condition.Ready)
	if ready != nil && ready.Status == metav1.ConditionFalse && s.Now().Sub(ready.LastTransitionTime.Time) > deadline {
		state.Stalled = true
	}
	return state
}

// report writes the status if it has changed, with an event for a new reason.
func (s *scope) report(ctx context.Context, before *v1.Backup, state condition.State) error {
	st := &s.backup.Status
	st.ObservedGeneration = s.backup.Generation
	condition.Set(&st.Conditions, s.backup.Generation, state)
	if equality.Semantic.DeepEqual(before.Status, *st) {
		return nil
	}
	if err := s.Client.Status().Patch(ctx, s.backup, client.MergeFrom(before), broker.Owner); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("write status: %w", err)
	}
	was := meta.FindStatusCondition(before.Status.Conditions, condition.Ready)
	if was == nil || was.Reason != state.Reason || state.Stalled != meta.IsStatusConditionTrue(before.Status.Conditions, condition.Stalled) {
		severity := corev1.EventTypeNormal
		if state.Stalled {
			severity = corev1.EventTypeWarning
		}
		s.Events.Eventf(s.backup, nil, severity, state.Reason, "Reconcile", "%s", condition.Note(state.Message))
	}
	return nil
}
