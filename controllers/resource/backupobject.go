package resource

import (
	"cmp"
	"encoding/json"
	"fmt"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// A Task is what a Job does for a Backup.
type Task string

// The tasks.
const (
	TaskStore  Task = "store"
	TaskVerify Task = "verify"
	TaskDelete Task = "delete"
)

// How long the Job of a task stays after its end. A deletion that has failed is tried again afterwards.
const (
	taskSeconds     = 24 * 3600
	deletionSeconds = 600
)

// TaskName returns the name of the Job of a task.
func TaskName(o *v1.Backup, t Task) string {
	return fmt.Sprintf("%.40s-%s-%.8s", o.Spec.BrokerRef.Name, t, o.UID)
}

// StoreOf returns where a Backup is to be stored, with its prefix; nil if neither it nor its broker says so.
func StoreOf(o *v1.Backup, b *v1.MessageBroker) *v1.S3 {
	store := o.Spec.S3
	if store == nil && b.Spec.Backup != nil {
		store = &b.Spec.Backup.S3
	}
	if store == nil {
		return nil
	}
	store = store.DeepCopy()
	store.Prefix = Prefix(b, *store)
	return store
}

// TaskJob returns the Job of a task for a Backup whose status has its store, and but for TaskStore its name.
func TaskJob(o *v1.Backup, t Task, b *v1.MessageBroker, of Subject) *batchv1.Job {
	store, schedule := *o.Status.S3, cmp.Or(b.Spec.Backup, &v1.BackupSchedule{})
	address := storeURL(b, store) + "/" + o.Status.Name
	var template batchv1.JobTemplateSpec
	stays := int32(taskSeconds)
	switch t {
	case TaskStore:
		recipients := o.Spec.Recipients
		if recipients == nil {
			recipients = schedule.Recipients
		}
		template = backupJob(b, of, store, recipients)
		c := &template.Spec.Template.Spec.Containers[0]
		c.Env = append(c.Env, corev1.EnvVar{Name: "TURNSTONE_BACKUP_PIN", Value: "true"})
	case TaskVerify:
		template = verificationJob(b, of.Image, store, address, cmp.Or(o.Spec.IdentitySecretName, schedule.IdentitySecretName))
	case TaskDelete:
		c := jobContainer(b, of.Image, "delete", "backup", "delete", "--result", terminationAt, address)
		c.Resources = within(b.Spec.Resources)
		c.Env = storeVariables(store, false)
		template = jobTemplate(b, c, storeAuthority(store))
		stays = deletionSeconds
	}
	j := job(b, TaskName(o, t), template)
	j.Spec.TTLSecondsAfterFinished = &stays
	return j
}

// TaskPolicies returns the NetworkPolicies with which the Job of a task reaches the store and, for TaskStore, the broker.
func TaskPolicies(o *v1.Backup, t Task, b *v1.MessageBroker) []*networkingv1.NetworkPolicy {
	pods := metav1.LabelSelector{MatchLabels: map[string]string{batchv1.JobNameLabel: TaskName(o, t)}}
	out := jobPolicy(b, TaskName(o, t), pods, *o.Status.S3)
	if t != TaskStore {
		return []*networkingv1.NetworkPolicy{out}
	}
	in := networkPolicy(b, out.Name+"-in", networkingv1.PolicyTypeIngress)
	in.Spec.Ingress = []networkingv1.NetworkPolicyIngressRule{{Ports: tcpPorts(PortAdmin), From: []networkingv1.NetworkPolicyPeer{{PodSelector: &pods}}}}
	return []*networkingv1.NetworkPolicy{out, in}
}

// The annotations of Backups.
const (
	// annotationStored is a Stored. Unlike the status, it survives a tool that restores the object, which would otherwise ask for a new backup.
	annotationStored = "messaging.turnstone.dev/stored"
	// AnnotationVerified is when the nightly Job has restored the backup.
	AnnotationVerified = "messaging.turnstone.dev/verified"
)

// Stored is the backup for which a Backup stands.
type Stored struct {
	Result JobResult `json:"result"`
	S3     v1.S3     `json:"s3"`
	// Namespace and Name are those of the Backup for which it was stored. NoteStored sets them.
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
}

// NoteStored records in a Backup for which backup it stands.
func NoteStored(o *v1.Backup, s Stored) error {
	s.Namespace, s.Name = o.Namespace, o.Name
	text, err := json.Marshal(s)
	metav1.SetMetaDataAnnotation(&o.ObjectMeta, annotationStored, string(text))
	return err
}

// NotedStored returns the record of NoteStored, and reports whether there is one. A manifest that was copied under another name has none.
func NotedStored(o *v1.Backup) (s Stored, isStored bool) {
	err := json.Unmarshal([]byte(o.Annotations[annotationStored]), &s)
	return s, err == nil && s.Result.Name != "" && s.Name == o.Name
}

// ScheduledBackup returns the Backup for the result of a Job of the schedule. It has no owner, since it outlasts its broker.
func ScheduledBackup(b *v1.MessageBroker, job string, r JobResult) (*v1.Backup, error) {
	o := &v1.Backup{ObjectMeta: meta(b, job), Spec: v1.BackupSpec{BrokerRef: v1.LocalReference{Name: b.Name}}}
	o.Spec.S3 = StoreOf(o, b)
	KeepFromPruning(o)
	Inherit(o, b.Spec.InheritedMetadata)
	return o, NoteStored(o, Stored{Result: r, S3: *o.Spec.S3})
}

// IsScheduled reports whether ScheduledBackup has made a Backup.
func IsScheduled(o *v1.Backup) bool {
	s, isStored := NotedStored(o)
	return isStored && !s.Result.Pinned && o.Labels[LabelManagedBy] == ManagedBy && o.Spec.S3 != nil
}
