package broker

import (
	"errors"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	apiresource "k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	adminapi "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/maintenance"
	"github.com/turnstone-mq/turnstone/controllers/replica"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// scope is one run of the steps for one broker: the spec, the observed objects and the results. Each step reads the
// results of the earlier ones; the status is computed from the scope alone.
type scope struct {
	// The input of the reconcile.

	*Reconciler
	broker *v1.MessageBroker
	now    time.Time
	window maintenance.Period // the open or next maintenance window, by maintenanceWindow
	given  resource.Defaults  // defaults of its pod, with the metadata that all of its objects inherit

	// Certificates and credentials; "by" names the step that sets a field.

	certificateState                // by certificates
	adminPassword    string         // from the Secret, by credentials
	binding          *corev1.Secret // of the default user, by credentials

	issuer     resource.Issuer   // of service accounts, by acceptSpec; zero if the broker admits none
	loginFiles map[string][]byte // by loginFiles

	// The rendered configuration.

	config          config.Config // by acceptSpec
	keepsEncryption bool          // the Secret of resource.Encryption exists, although the spec does not ask for it
	restarting      []string      // keys of it that restart the pod
	text            string        // the configuration file
	unchecked       error         // why the running broker could not check it
	content         string        // hash of text

	// Volumes, StatefulSet and Services.

	volume     *corev1.PersistentVolumeClaim // of the first pod, by readHistory; nil if there is none
	everyPort  bool                          // see annotationEveryPort, by readHistory
	origin     origin                        // of the data, by traceOrigin
	reference  string                        // see annotationReferenced, by resolveBackup; empty without one
	size       apiresource.Quantity          // of the volume, by volumes
	served     string                        // the image with which the broker served last, by readHistory and recordImage
	capability capability                    // of that image
	applied    string                        // the image of the StatefulSet, by statefulSet
	recreating bool                          // the StatefulSet needs another claim template: it is deleted, and a later reconcile makes it again
	template   string                        // a hash of the wanted template, by statefulSet
	samePods   bool                          // this reconcile has not changed the template, by statefulSet
	left       *appsv1.StatefulSet           // the pods of a StatefulSet that was deleted so, by volumes; nil if there are none
	clusterIP  string                        // of the broker's Service, by services; empty before there is one
	external   []string                      // URLs from outside; those of the status until services finds others
	set        *appsv1.StatefulSet           // as the API server has it, by scale; nil if there is none

	// The cluster.

	claims      []*corev1.PersistentVolumeClaim // by ordinal, nil where there is none; by readHistory
	recorded    int                             // see annotationReplicas, by readHistory; 0 if no claim has it
	clustered   bool                            // the pods have a peer listener, by membership
	replicas    int                             // the pods that the cluster needs now, also during hibernation; by membership and replicas
	awaitsClass bool                            // further pods would get claims of the former storage class, by membership
	pods        []*corev1.Pod                   // by ordinal, nil where there is none; by listPods
	members     replica.Pods                    // by replicas; nil during hibernation
	asked       bool                            // the members' processes were asked, because there are or should be several

	// The NetworkPolicy.

	adminClosed bool // it admits no peer of the user's choice to the admin port, by access

	// Observations of the running broker and its backups, for the status.

	admin   *adminapi.Client // nil: the broker did not accept the operator's password
	health  *adminapi.Health // nil: not asked, or it did not answer
	keys    []string         // the configuration keys that it knows
	inForce *v1.ConfigurationStatus
	usage   *v1.Usage
	devices map[string]int64  // by virtual host, by fleets; nil: not counted now
	backup  *v1.BackupSummary // by backups; nil without spec.backup

	// Findings that any step may add.

	notes map[string]*metav1.Condition // by type, beside those of state; nil removes one, others stay as they are
	done  map[string]bool              // the names of the steps that have finished
	stop  *trouble                     // why the first step that has not finished waits or was refused
	held  *trouble                     // why the broker is not Ready although the steps go on
	soon  time.Duration                // the latest time for the next reconcile; zero is at the next event

	// The result of the reconcile.

	state condition.State
}

// wait is why a step is not done yet and when to reconcile again; zero if it is done.
type wait struct {
	reason, message string
	after           time.Duration
}

// refusal is an error that stays until the spec or the cluster changes: a quick retry is useless.
type refusal struct{ reason, message string }

func (r *refusal) Error() string { return r.message }

// trouble is a problem beside the steps: they continue, and it is reported.
type trouble struct {
	reason, message string
	stuck           bool // waiting does not help: a user has to change something
	after           time.Duration
}

// refused returns an error as a trouble if it stays until a user changes something, and otherwise as an error that
// is worth an immediate retry. The message begins with prefix.
func refused(err error, prefix string) (*trouble, error) {
	var no *refusal
	switch {
	case errors.As(err, &no):
		return &trouble{no.reason, no.message, true, refusedEvery}, nil
	case apierrors.IsInvalid(err):
		return &trouble{condition.InvalidConfiguration, prefix + ": " + serverText(err), true, refusedEvery}, nil
	case apierrors.IsBadRequest(err), // an admission webhook that sets no code
		apierrors.IsForbidden(err) && !apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause): // a quota, a webhook, or a missing permission
		return &trouble{condition.ReconcileFailed, prefix + ": " + serverText(err), true, refusedEvery}, nil
	}
	return nil, err
}

// note adds a condition beside those of state; clear removes it.
func (s *scope) note(kind string, status metav1.ConditionStatus, reason, message string) {
	s.notes[kind] = &metav1.Condition{Type: kind, Status: status, ObservedGeneration: s.broker.Generation, Reason: reason, Message: condition.Message(message)}
}

func (s *scope) clear(kind string) {
	if _, ok := s.notes[kind]; !ok {
		s.notes[kind] = nil
	}
}

// noteTrouble sets a condition to False because of a trouble, and requests a reconcile within the trouble's time.
func (s *scope) noteTrouble(kind string, no *trouble) {
	s.note(kind, metav1.ConditionFalse, no.reason, no.message)
	s.again(no.after)
}

// noteIsOld reports whether the status has a condition that concerns an earlier spec.
func (s *scope) noteIsOld(kind string) bool {
	c := meta.FindStatusCondition(s.broker.Status.Conditions, kind)
	return c != nil && c.ObservedGeneration < s.broker.Generation
}

// hold keeps the broker from being Ready.
func (s *scope) hold(t *trouble) { s.held = graver(s.held, t) }

// graver returns the first trouble, unless only the second needs a user. Either may be nil.
func graver(first, second *trouble) *trouble {
	if first == nil || second != nil && second.stuck && !first.stuck {
		return second
	}
	return first
}

// again requests a reconcile within a time.
func (s *scope) again(within time.Duration) {
	if within > 0 && (s.soon == 0 || within < s.soon) {
		s.soon = within
	}
}

// Intervals of reconciles for changes without an event.
const (
	healthyEvery = time.Minute
	refusedEvery = time.Minute
	waitingEvery = 2 * time.Second
	pollInterval = 10 * time.Second // for objects that users bring; their events come earlier, if there are any
)

func newScope(r *Reconciler, b *v1.MessageBroker) *scope {
	s := &scope{Reconciler: r, broker: b, now: r.Now(), given: r.Defaults.PodDefaults(b), notes: map[string]*metav1.Condition{}, done: map[string]bool{}}
	if e := b.Status.Endpoints; e != nil {
		s.external = e.External
	}
	return s
}

func (s *scope) key() types.NamespacedName {
	return types.NamespacedName{Namespace: s.broker.Namespace, Name: s.broker.Name}
}

// hibernates reports whether the broker must have no pod.
func (s *scope) hibernates() bool { return s.broker.Hibernates() }
