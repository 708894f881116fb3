package resource

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"strconv"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// BackupName and VerificationName return the names of a broker's CronJobs: one backs it up, one restores a backup to
// check that it is complete.
func BackupName(broker string) string       { return broker + "-backup" }
func VerificationName(broker string) string { return broker + "-verify" }

// CronJobKind is the kind of both.
var CronJobKind = schema.GroupVersionKind{Group: "batch", Version: "v1", Kind: "CronJob"}

const (
	// backupName is the label LabelName of the pods of jobs: with that of brokers the Services would select them.
	backupName = "turnstone-backup"

	storeVolume   = "store"
	storeDir      = "/etc/turnstone/store" // has ca.crt, if the store's authority is not a public one
	brokerTLSDir  = "/etc/turnstone/broker"
	terminationAt = "/dev/termination-log"

	identityVolume = "backup-identity"
	identityDir    = "/etc/turnstone/backup-identity"
	keyIdentity    = "identity"
)

// Limits of jobs. A backup ends by itself when it makes no progress; the deadline is for failures that the broker's
// program does not notice.
const (
	jobRetries         = 2
	jobDeadlineSeconds = 24 * 3600
	jobStartSeconds    = 3600
	jobHistory         = 1
)

// JobLabels returns those of the jobs of a broker and of their pods.
func JobLabels(broker string) map[string]string {
	l := Labels(broker)
	l[LabelName] = backupName
	return l
}

// Prefix returns the prefix of a broker's backups in the bucket.
func Prefix(b *v1.MessageBroker, s v1.S3) string {
	return cmp.Or(s.Prefix, BackupOwner(b))
}

// BackupOwner returns the name by which backups record the broker that made them.
func BackupOwner(b *v1.MessageBroker) string { return b.Namespace + "/" + b.Name }

// Place returns a text that is equal for two stores of a broker if they have the same backups.
func Place(b *v1.MessageBroker, s v1.S3) string {
	return strings.TrimSpace(storeURL(b, s) + " " + strings.TrimSuffix(s.Endpoint, "/"))
}

func storeURL(b *v1.MessageBroker, s v1.S3) string {
	return fmt.Sprintf("s3://%s/%s", s.Bucket, Prefix(b, s))
}

// A Subject is what a job must know of a broker, beside its spec.
type Subject struct {
	Image string
	// ServerName is a name for which the broker has a certificate. If that is not the name of the Service, ClusterIP is its address.
	ServerName, ClusterIP string
	// Began is when its data began empty; zero if it began with a backup, or if that is unknown.
	Began time.Time
}

// Backup returns the CronJob that backs a broker up by its admin API.
func Backup(b *v1.MessageBroker, of Subject) *batchv1.CronJob {
	s := b.Spec.Backup
	return cronJob(b, BackupName(b.Name), s.Schedule, backupJob(b, of, s.S3, s.Recipients, "--keep", strconv.Itoa(int(s.Keep))))
}

// backupJob returns the template of a Job that stores a backup.
func backupJob(b *v1.MessageBroker, of Subject, store v1.S3, recipients []string, flags ...string) batchv1.JobTemplateSpec {
	host := Host(types.NamespacedName{Namespace: b.Namespace, Name: b.Name})
	var aliases []corev1.HostAlias
	if of.ServerName != host && of.ClusterIP != "" {
		host, aliases = of.ServerName, []corev1.HostAlias{{IP: of.ClusterIP, Hostnames: []string{of.ServerName}}}
	}
	trusted, known := AdminAuthority(b)
	c := jobContainer(b, of.Image, "backup", "backup", "--url", fmt.Sprintf("https://%s:%d", host, PortAdmin), "--ca", brokerTLSDir+"/"+known)
	c.Args = append(c.Args, flags...)
	c.Args = append(c.Args, "--wait", backupWait, "--result", terminationAt, storeURL(b, store))
	for _, key := range recipients {
		c.Args = append(c.Args, "--recipient", key)
	}
	c.Resources = within(b.Spec.Resources)
	c.Env = append([]corev1.EnvVar{
		secretVariable("TURNSTONE_PASSWORD", AdminSecret(b.Name), KeyPassword, false),
		{Name: "TURNSTONE_USER", Value: AdminUser + ":$(TURNSTONE_PASSWORD)"},
		{Name: "TURNSTONE_BACKUP_OWNER", Value: BackupOwner(b)},
	}, storeVariables(store, false)...)
	if !of.Began.IsZero() {
		c.Env = append(c.Env, corev1.EnvVar{Name: "TURNSTONE_BACKUP_BEGAN", Value: of.Began.UTC().Format(time.RFC3339)})
	}
	c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: "tls", MountPath: brokerTLSDir, ReadOnly: true})
	j := jobTemplate(b, c, storeAuthority(store), secretVolume("tls", trusted, known))
	j.Spec.Template.Spec.HostAliases = aliases
	return j
}

// surveySeconds is how long the Job of Survey stays. One that has failed is made again afterwards.
const surveySeconds = 3600

// Survey returns the Job that looks for backups from before a broker's data began empty. Its image is the operator's default.
func Survey(b *v1.MessageBroker, image string, began time.Time) *batchv1.Job {
	store := b.Spec.Backup.S3
	c := jobContainer(b, image, "list", "backup", "list", "--began", began.UTC().Format(time.RFC3339), "--result", terminationAt, storeURL(b, store))
	c.Resources = within(b.Spec.Resources)
	c.Env = storeVariables(store, false)
	h := fnv.New32a()
	fmt.Fprint(h, began.Unix(), Place(b, store))
	j := job(b, fmt.Sprintf("%s-survey-%08x", b.Name, h.Sum32()), jobTemplate(b, c, storeAuthority(store)))
	j.Spec.TTLSecondsAfterFinished = new(int32(surveySeconds))
	return j
}

func job(b *v1.MessageBroker, name string, from batchv1.JobTemplateSpec) *batchv1.Job {
	j := &batchv1.Job{TypeMeta: typeMeta("batch/v1", "Job"), ObjectMeta: from.ObjectMeta, Spec: from.Spec}
	j.Namespace = b.Namespace
	j.Name = name
	return j
}

// backupWait is how long a backup waits for the broker. A NetworkPolicy admits a new pod only some time after its start, and each
// retry of a Job is a new pod.
const backupWait = "2m"

// Verification returns the CronJob that restores the newest backup every night into a volume as large as that of the broker.
func Verification(b *v1.MessageBroker, image string) *batchv1.CronJob {
	s := b.Spec.Backup
	return cronJob(b, VerificationName(b.Name), nightly(b), verificationJob(b, image, s.S3, storeURL(b, s.S3), s.IdentitySecretName))
}

func verificationJob(b *v1.MessageBroker, image string, store v1.S3, source, identity string) batchv1.JobTemplateSpec {
	c := jobContainer(b, image, "verify", "restore", "--verify", "--data", volumeDir, "--result", terminationAt, source)
	c.Resources = resources(b.Spec.Resources) // it opens the data like a broker
	c.Env = storeVariables(store, false)
	c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: claim, MountPath: volumeDir})
	volumes := append([]corev1.Volume{storeAuthority(store), scratchVolume(b)}, withIdentity(&c, identity)...)
	return jobTemplate(b, c, volumes...)
}

// withIdentity gives a container that restores the private key in a Secret, if there is one, and returns its volume. The Secret is optional,
// so that it can be deleted after the restore.
func withIdentity(c *corev1.Container, secret string) []corev1.Volume {
	if secret == "" {
		return nil
	}
	c.Args = append(c.Args, "--identity", identityDir+"/"+keyIdentity)
	c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: identityVolume, MountPath: identityDir, ReadOnly: true})
	v := secretVolume(identityVolume, secret, keyIdentity)
	v.Secret.Optional = new(true)
	return []corev1.Volume{v}
}

// scratchVolume returns a volume like that of the broker, which is deleted with its pod.
func scratchVolume(b *v1.MessageBroker) corev1.Volume {
	v := corev1.Volume{Name: claim}
	if b.Spec.Storage.Ephemeral {
		v.EmptyDir = &corev1.EmptyDirVolumeSource{}
		return v
	}
	template := &corev1.PersistentVolumeClaimTemplate{ObjectMeta: metav1.ObjectMeta{Labels: JobLabels(b.Name)}, Spec: volumeClaim(b).Spec}
	Inherit(template, b.Spec.InheritedMetadata)
	v.Ephemeral = &corev1.EphemeralVolumeSource{VolumeClaimTemplate: template}
	return v
}

// nightly returns a time after four o'clock, which differs from broker to broker.
func nightly(b *v1.MessageBroker) string {
	h := fnv.New32a()
	h.Write([]byte(b.Namespace + "/" + b.Name))
	return fmt.Sprintf("%d 4 * * *", h.Sum32()%60)
}

func cronJob(b *v1.MessageBroker, name, schedule string, template batchv1.JobTemplateSpec) *batchv1.CronJob {
	j := &batchv1.CronJob{TypeMeta: typeMeta("batch/v1", "CronJob"), ObjectMeta: meta(b, name)}
	j.Spec = batchv1.CronJobSpec{
		Schedule: schedule, TimeZone: new("Etc/UTC"), Suspend: new(b.Spec.Backup.Suspend || b.Hibernates()),
		ConcurrencyPolicy: batchv1.ForbidConcurrent, StartingDeadlineSeconds: new(int64(jobStartSeconds)),
		SuccessfulJobsHistoryLimit: new(int32(jobHistory)), FailedJobsHistoryLimit: new(int32(jobHistory)),
		JobTemplate: template,
	}
	return j
}

func jobTemplate(b *v1.MessageBroker, c corev1.Container, volumes ...corev1.Volume) (j batchv1.JobTemplateSpec) {
	j.Labels = JobLabels(b.Name)
	j.Spec = batchv1.JobSpec{BackoffLimit: new(int32(jobRetries)), ActiveDeadlineSeconds: new(int64(jobDeadlineSeconds))}
	template := &j.Spec.Template
	template.Labels = JobLabels(b.Name)
	template.Spec = corev1.PodSpec{
		RestartPolicy:      corev1.RestartPolicyNever, // a failed pod stays, with its messages
		ServiceAccountName: accountName(b), AutomountServiceAccountToken: new(false), EnableServiceLinks: new(false),
		SecurityContext: podSecurity(b), NodeSelector: b.Spec.NodeSelector, Tolerations: b.Spec.Tolerations,
		ImagePullSecrets: pullSecrets(b), Containers: []corev1.Container{c}, Volumes: volumes,
	}
	Inherit(&j, b.Spec.InheritedMetadata)
	Inherit(template, b.Spec.InheritedMetadata)
	return j
}

// jobContainer runs the broker's program for a task other than serving.
func jobContainer(b *v1.MessageBroker, image, name string, args ...string) corev1.Container {
	return corev1.Container{
		Name: name, Image: image, ImagePullPolicy: b.Spec.ImagePullPolicy, Args: args, SecurityContext: containerSecurity(),
		TerminationMessagePath: terminationAt, TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
		VolumeMounts: []corev1.VolumeMount{{Name: storeVolume, MountPath: storeDir, ReadOnly: true}},
	}
}

// within returns requests for a small program, within the limits of the broker, which a quota may require.
func within(r *v1.Resources) corev1.ResourceRequirements {
	out := resources(nil)
	if r == nil {
		return out
	}
	out.Limits = r.Limits
	for name, request := range out.Requests {
		if limit, ok := r.Limits[name]; ok && request.Cmp(limit) > 0 {
			out.Requests[name] = limit
		}
	}
	return out
}

// storeVariables returns the settings of an object store, under the names that programs for Amazon S3 use.
func storeVariables(s v1.S3, optional bool) []corev1.EnvVar {
	var out []corev1.EnvVar
	if s.SecretName != "" { // otherwise the cloud's admission webhook adds the variables and the token of the pod's identity
		out = []corev1.EnvVar{
			secretVariable("AWS_ACCESS_KEY_ID", s.SecretName, "AWS_ACCESS_KEY_ID", optional),
			secretVariable("AWS_SECRET_ACCESS_KEY", s.SecretName, "AWS_SECRET_ACCESS_KEY", optional),
			secretVariable("AWS_SESSION_TOKEN", s.SecretName, "AWS_SESSION_TOKEN", true),
			{Name: "SSL_CERT_DIR", Value: storeDir},
		}
	}
	if s.Region != "" {
		out = append(out, corev1.EnvVar{Name: "AWS_REGION", Value: s.Region})
	}
	if s.Endpoint != "" {
		out = append(out, corev1.EnvVar{Name: "AWS_ENDPOINT_URL_S3", Value: s.Endpoint})
	}
	return out
}

func secretVariable(name, secret, key string, optional bool) corev1.EnvVar {
	ref := &corev1.SecretKeySelector{LocalObjectReference: corev1.LocalObjectReference{Name: secret}, Key: key}
	if optional {
		ref.Optional = new(true)
	}
	return corev1.EnvVar{Name: name, ValueFrom: &corev1.EnvVarSource{SecretKeyRef: ref}}
}

func storeAuthority(s v1.S3) corev1.Volume {
	if s.SecretName == "" {
		return corev1.Volume{Name: storeVolume, VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}}
	}
	v := secretVolume(storeVolume, s.SecretName, KeyCA)
	v.Secret.Optional = new(true)
	return v
}

// BackupPolicy returns the NetworkPolicy of the pods of jobs: they reach DNS, the admin API of the broker and the store.
func BackupPolicy(b *v1.MessageBroker) *networkingv1.NetworkPolicy {
	return jobPolicy(b, BackupName(b.Name), metav1.LabelSelector{MatchLabels: jobSelector(b.Name)}, b.Spec.Backup.S3)
}

func jobPolicy(b *v1.MessageBroker, name string, pods metav1.LabelSelector, store v1.S3) *networkingv1.NetworkPolicy {
	n := networkPolicy(b, name, networkingv1.PolicyTypeIngress, networkingv1.PolicyTypeEgress)
	n.Spec.PodSelector = pods
	toBroker := networkingv1.NetworkPolicyEgressRule{
		Ports: tcpPorts(PortAdmin), To: []networkingv1.NetworkPolicyPeer{{PodSelector: &metav1.LabelSelector{MatchLabels: Selector(b.Name)}}},
	}
	n.Spec.Egress = append(toStore(store), toBroker)
	return n
}

func jobSelector(broker string) map[string]string {
	return map[string]string{LabelName: backupName, LabelInstance: broker}
}

// toStore allows pods to use DNS and to reach an object store, wherever that is. One that runs in the cluster may
// have another port than its Service, and policies apply to the former.
func toStore(s v1.S3) []networkingv1.NetworkPolicyEgressRule {
	const https = 443
	store := tcpPorts(https)
	if s.Endpoint != "" {
		store = []networkingv1.NetworkPolicyPort{{Protocol: new(corev1.ProtocolTCP)}}
	}
	rules := []networkingv1.NetworkPolicyEgressRule{toDNS(), {Ports: store}}
	if s.SecretName == "" { // a web identity is exchanged at port 443, which is open already
		rules = append(rules, toIdentityAgent())
	}
	return rules
}

// toIdentityAgent allows pods to get credentials from the agent of EKS Pod Identity on their node.
func toIdentityAgent() networkingv1.NetworkPolicyEgressRule {
	const http = 80
	return networkingv1.NetworkPolicyEgressRule{Ports: tcpPorts(http), To: []networkingv1.NetworkPolicyPeer{
		{IPBlock: &networkingv1.IPBlock{CIDR: "169.254.170.23/32"}}, {IPBlock: &networkingv1.IPBlock{CIDR: "fd00:ec2::23/128"}},
	}}
}

func toDNS() networkingv1.NetworkPolicyEgressRule {
	const names, openShiftNames = 53, 5353 // policies apply to the port of a server's pods, which for DNS is another one on OpenShift
	lookup := tcpPorts(names, openShiftNames)
	for _, p := range tcpPorts(names, openShiftNames) {
		p.Protocol = new(corev1.ProtocolUDP)
		lookup = append(lookup, p)
	}
	return networkingv1.NetworkPolicyEgressRule{Ports: lookup}
}

func tcpPorts(numbers ...int32) (out []networkingv1.NetworkPolicyPort) {
	for _, n := range numbers {
		out = append(out, networkingv1.NetworkPolicyPort{Protocol: new(corev1.ProtocolTCP), Port: new(intstr.FromInt32(n))})
	}
	return out
}
