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
	in := &networkingv1.NetworkPolicy{TypeMeta: out.TypeMeta, ObjectMeta: meta(b, out.Name+"-in")}
	in.Spec.PodSelector = metav1.LabelSelector{MatchLabels: Selector(b.Name)}
	in.Spec.PolicyTypes = []networkingv1.PolicyType{networkingv1.PolicyTypeIngress}
	in.Spec.Ingress = []networkingv1.NetworkPolicyIngressRule{{Ports: tcpPorts(PortAdmin), From: []networkingv1.NetworkPolicyPeer{{PodSelector: &pods}}}}
	return []*networkingv1.NetworkPolicy{out, in}
}

// The annotations by which the controller of brokers tells that of Backups what the CronJobs have done.
const (
	annotationScheduled = "messaging.turnstone.dev/scheduled" // the JobResult of the backup
	AnnotationVerified  = "messaging.turnstone.dev/verified"  // when the nightly Job has restored it
)

// ScheduledBackup returns the Backup for the result of a Job of the schedule. It has no owner, since it outlasts its broker.
func ScheduledBackup(b *v1.MessageBroker, job string, r JobResult) (*v1.Backup, error) {
	text, err := json.Marshal(r)
	o := &v1.Backup{ObjectMeta: meta(b, job), Spec: v1.BackupSpec{BrokerRef: v1.LocalReference{Name: b.Name}}}
	o.Spec.S3 = StoreOf(o, b)
	o.Annotations = map[string]string{annotationScheduled: string(text)}
	KeepFromPruning(o)
	Inherit(o, b.Spec.InheritedMetadata)
	return o, err
}

// ScheduledResult returns the result that ScheduledBackup has put into a Backup, and reports whether there is one.
func ScheduledResult(o *v1.Backup) (r JobResult, isScheduled bool) {
	err := json.Unmarshal([]byte(o.Annotations[annotationScheduled]), &r)
	return r, err == nil && r.Name != "" && o.Spec.S3 != nil
}
