package resource

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apiresource "k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/config"
)

// AnnotationConfig restarts the pod when a key changes that needs a restart, and only then.
const AnnotationConfig = "messaging.turnstone.dev/config"

// AnnotationImage is the image that the operator has declared for a StatefulSet. A webhook may replace the template's image by a mirror's image.
const AnnotationImage = "messaging.turnstone.dev/declared-image"

const (
	container = "broker"
	claim     = "data"
	// imageUser is the user of the image.
	imageUser = int64(65532)
	// The endpoints of the Services drop a pod in this time, before it gets the signal to stop.
	preStopSeconds = 3
	// Added to the drain: the time to close the journal.
	closeSeconds = 15
	// maxDrainSeconds is the maximum of drainSeconds. Pods may take as long, so that it can change without a
	// restart; a pod that has stopped ends at once.
	maxDrainSeconds = 600
	// variableVolumeBytes tells the broker the limit of an emptyDir, which the file system does not know.
	variableVolumeBytes = "TURNSTONE_VOLUME_BYTES"
)

// gracePeriod returns how many seconds the broker needs for an orderly stop.
func gracePeriod(drainSeconds int) int64 { return int64(preStopSeconds + drainSeconds + closeSeconds) }

// StatefulSet returns the StatefulSet of the broker with defaults, which come from PodDefaults. It fails when
// spec.podTemplate has a refused change.
func StatefulSet(b *v1.MessageBroker, d Defaults, image string, c config.Config) (*appsv1.StatefulSet, error) {
	b = b.DeepCopy()
	b.Spec.InheritedMetadata = nil // d has it
	b = d.Fill(b)
	s := &appsv1.StatefulSet{TypeMeta: typeMeta("apps/v1", "StatefulSet"), ObjectMeta: meta(b, b.Name)}
	retention := appsv1.RetainPersistentVolumeClaimRetentionPolicyType
	if b.Spec.Storage.DeletionPolicy == v1.DeletionDelete {
		retention = appsv1.DeletePersistentVolumeClaimRetentionPolicyType
	}
	s.Spec = appsv1.StatefulSetSpec{
		Replicas:            b.Spec.Replicas,
		ServiceName:         NodesService(b.Name),
		PodManagementPolicy: appsv1.ParallelPodManagement,
		Selector:            &metav1.LabelSelector{MatchLabels: Selector(b.Name)},
		PersistentVolumeClaimRetentionPolicy: &appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy{
			WhenDeleted: retention, WhenScaled: appsv1.RetainPersistentVolumeClaimRetentionPolicyType,
		},
		Template: corev1.PodTemplateSpec{
			ObjectMeta: metav1.ObjectMeta{Labels: Labels(b.Name), Annotations: map[string]string{AnnotationConfig: c.Hash()}},
			Spec:       pod(b, image, c),
		},
	}
	s.Spec.UpdateStrategy.Type = appsv1.OnDeleteStatefulSetStrategyType // the operator chooses the pod and the time; see package replica
	if !b.Spec.Storage.Ephemeral {
		s.Spec.VolumeClaimTemplates = []corev1.PersistentVolumeClaim{volumeClaim(b)}
		Inherit(&s.Spec.VolumeClaimTemplates[0], b.Spec.InheritedMetadata)
	}
	if b.Spec.PodTemplate != nil {
		var err error
		if s.Spec.Template, err = patchTemplate(s.Spec.Template, b.Spec.PodTemplate.Raw, gracePeriod(c.DrainSeconds)); err != nil {
			return s, err
		}
	}
	Inherit(&s.Spec.Template, b.Spec.InheritedMetadata)
	metav1.SetMetaDataAnnotation(&s.ObjectMeta, AnnotationImage, image)
	return s, d.note(s)
}

// DeferVolumeBytes leaves variableVolumeBytes out of a template while that variable alone would restart the pods of the previous release.
func DeferVolumeBytes(wanted, running *appsv1.StatefulSet) {
	next := wanted.DeepCopy()
	if dropVolumeBytes(&next.Spec.Template.Spec, &running.Spec.Template.Spec) && SamePods(running, next) {
		wanted.Spec.Template = next.Spec.Template
	}
}

// KeepOrphan leaves variableVolumeBytes out of a template if a pod without a StatefulSet lacks that variable.
func KeepOrphan(wanted *appsv1.StatefulSet, pod *corev1.Pod) {
	dropVolumeBytes(&wanted.Spec.Template.Spec, &pod.Spec)
}

// dropVolumeBytes removes variableVolumeBytes from a pod if the running pod lacks that variable, and reports whether it has.
func dropVolumeBytes(p, running *corev1.PodSpec) bool {
	isSize := func(v corev1.EnvVar) bool { return v.Name == variableVolumeBytes }
	hasSize := func(c corev1.Container) bool { return c.Name == container && slices.ContainsFunc(c.Env, isSize) }
	isEphemeral := slices.ContainsFunc(p.Volumes, func(v corev1.Volume) bool { return v.Name == claim && v.EmptyDir != nil })
	i := slices.IndexFunc(p.Containers, hasSize)
	if !isEphemeral || i < 0 || slices.ContainsFunc(running.Containers, hasSize) {
		return false
	}
	p.Containers[i].Env = slices.DeleteFunc(p.Containers[i].Env, isSize)
	return true
}

// AnyUser leaves the choice of a pod's user and groups to the cluster, as far as the spec has not chosen them.
func AnyUser(p *corev1.PodSpec) {
	c := p.SecurityContext
	for _, id := range []**int64{&c.RunAsUser, &c.RunAsGroup, &c.FSGroup} {
		if *id != nil && **id == imageUser {
			*id = nil
		}
	}
}

// HasUser reports whether the pods of a StatefulSet have the image's user.
func HasUser(s *appsv1.StatefulSet) bool {
	c := s.Spec.Template.Spec.SecurityContext
	return c != nil && c.RunAsUser != nil && *c.RunAsUser == imageUser
}

// Runs reports whether the broker's container of a pod is running.
func Runs(p *corev1.Pod) bool {
	return slices.ContainsFunc(p.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool { return c.Name == container && c.State.Running != nil })
}

// IsReady reports whether the Services send clients to a pod, unless it is being deleted.
func IsReady(p *corev1.Pod) bool {
	return slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue })
}

// ImageOf returns the image of the broker that a StatefulSet runs; empty if it runs none.
func ImageOf(s *appsv1.StatefulSet) string {
	for _, c := range s.Spec.Template.Spec.Containers {
		if c.Name == container {
			return c.Image
		}
	}
	return ""
}

// AsDeclared returns a StatefulSet with the image that the operator has declared in the operator's containers.
func AsDeclared(s *appsv1.StatefulSet) *appsv1.StatefulSet {
	image := s.Annotations[AnnotationImage]
	if image == "" || image == ImageOf(s) {
		return s
	}
	s = s.DeepCopy()
	p := &s.Spec.Template.Spec
	for i := range p.Containers {
		if p.Containers[i].Name == container {
			p.Containers[i].Image = image
		}
	}
	if c := restoreIn(p); c != nil {
		c.Image = image
	}
	return s
}

// Claim returns the name of the volume claim of a broker's pod.
func Claim(broker string, ordinal int) string { return fmt.Sprintf("%s-%s-%d", claim, broker, ordinal) }

func volumeClaim(b *v1.MessageBroker) corev1.PersistentVolumeClaim {
	c := corev1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{Name: claim, Labels: Labels(b.Name)},
		Spec: corev1.PersistentVolumeClaimSpec{
			AccessModes:      []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			StorageClassName: b.Spec.Storage.StorageClassName, VolumeAttributesClassName: b.Spec.Storage.VolumeAttributesClassName,
			Resources: corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: b.Spec.Storage.Size}},
		},
	}
	KeepFromPruning(&c)
	return c
}

func pod(b *v1.MessageBroker, image string, c config.Config) corev1.PodSpec {
	p := corev1.PodSpec{
		ServiceAccountName:            accountName(b),
		AutomountServiceAccountToken:  new(false),
		EnableServiceLinks:            new(false),
		TerminationGracePeriodSeconds: new(gracePeriod(maxDrainSeconds)),
		SecurityContext:               podSecurity(b),
		ImagePullSecrets:              pullSecrets(b),
		NodeSelector:                  b.Spec.NodeSelector,
		Tolerations:                   b.Spec.Tolerations,
		PriorityClassName:             b.Spec.PriorityClassName,
		Affinity:                      b.Spec.Affinity,
		TopologySpreadConstraints:     b.Spec.TopologySpreadConstraints,
		Containers:                    []corev1.Container{brokerContainer(b, image)},
		Volumes: []corev1.Volume{
			{Name: "config", VolumeSource: corev1.VolumeSource{ConfigMap: &corev1.ConfigMapVolumeSource{LocalObjectReference: corev1.LocalObjectReference{Name: b.Name}}}},
			secretVolume("tls", ServerSecret(b.Name), tlsKeys(c)...),
			secretVolume("admin", AdminSecret(b.Name), KeyPassword),
			secretVolume("default-user", DefaultUserSecret(b.Name), KeyPassword),
		},
	}
	if b.Spec.Storage.Ephemeral {
		size := b.Spec.Storage.Size
		p.Volumes = append(p.Volumes, corev1.Volume{Name: claim, VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{SizeLimit: &size}}})
		p.Containers[0].Env = append(p.Containers[0].Env, corev1.EnvVar{Name: variableVolumeBytes, Value: fmt.Sprint(size.Value())})
	}
	if b.Spec.Restore != nil {
		restoreBackup(&p, b, image)
	}
	if c.Auth.EncryptionKeyFile == encryptionFile {
		mountEncryption(&p, b)
	}
	if isMember(b) {
		makeMember(&p, b)
	}
	return p
}

func podSecurity(b *v1.MessageBroker) *corev1.PodSecurityContext {
	c := &corev1.PodSecurityContext{
		RunAsNonRoot: new(true), RunAsUser: new(imageUser), RunAsGroup: new(imageUser), FSGroup: new(imageUser),
		FSGroupChangePolicy: new(corev1.FSGroupChangeOnRootMismatch),
		SeccompProfile:      &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
	}
	if own := b.Spec.SecurityContext; own != nil {
		c.RunAsUser = cmp.Or(own.RunAsUser, c.RunAsUser)
		c.RunAsGroup = cmp.Or(own.RunAsGroup, c.RunAsUser)
		c.FSGroup = cmp.Or(own.FSGroup, c.RunAsGroup)
		c.SupplementalGroups = own.SupplementalGroups
		openFiles(c)
	}
	return c
}

// openFiles lets another user than the image's read the private files of its predecessor, also when the group stays the same.
func openFiles(c *corev1.PodSecurityContext) {
	if *c.RunAsUser != imageUser {
		c.FSGroupChangePolicy = new(corev1.FSGroupChangeAlways)
	}
}

func containerSecurity() *corev1.SecurityContext {
	return &corev1.SecurityContext{
		AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true),
		Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
	}
}

func pullSecrets(b *v1.MessageBroker) (out []corev1.LocalObjectReference) {
	for _, s := range b.Spec.ImagePullSecrets {
		out = append(out, corev1.LocalObjectReference{Name: s.Name})
	}
	return out
}

// tlsKeys returns the keys of the server certificate's Secret that the broker reads.
func tlsKeys(c config.Config) []string {
	keys := []string{corev1.TLSCertKey, corev1.TLSPrivateKeyKey}
	if c.TLS.ClientCAFile != "" {
		keys = append(keys, KeyClientCA)
	}
	if c.TLS.CRLFile != "" {
		keys = append(keys, KeyClientCRL)
	}
	for _, l := range c.TLS.Certificates {
		keys = append(keys, path.Base(l.CertFile), path.Base(l.KeyFile))
	}
	return keys
}

func secretVolume(volume, secret string, keys ...string) corev1.Volume {
	source := &corev1.SecretVolumeSource{SecretName: secret, DefaultMode: new(int32(0o440))}
	for _, k := range keys {
		source.Items = append(source.Items, corev1.KeyToPath{Key: k, Path: k})
	}
	return corev1.Volume{Name: volume, VolumeSource: corev1.VolumeSource{Secret: source}}
}

func brokerContainer(b *v1.MessageBroker, image string) corev1.Container {
	c := corev1.Container{
		Name: container, Image: image, ImagePullPolicy: b.Spec.ImagePullPolicy,
		Args:            []string{"serve", "--config", configDir + "/" + ConfigFile},
		Resources:       resources(b.Spec.Resources),
		SecurityContext: containerSecurity(),
		Lifecycle:       &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{Sleep: &corev1.SleepAction{Seconds: preStopSeconds}}},
		// Recovery of a large journal takes its time; the admin listener is up before it.
		StartupProbe:   probe("/healthz", 2, 60),
		LivenessProbe:  probe("/healthz", 10, 6),
		ReadinessProbe: probe("/readyz", 2, 2),
		VolumeMounts: []corev1.VolumeMount{
			{Name: claim, MountPath: volumeDir},
			{Name: "config", MountPath: configDir, ReadOnly: true},
			{Name: "tls", MountPath: tlsDir, ReadOnly: true},
			{Name: "admin", MountPath: adminDir, ReadOnly: true},
			{Name: "default-user", MountPath: defaultUserDir, ReadOnly: true},
		},
	}
	if p := b.Spec.Probes; p != nil {
		retime(c.StartupProbe, p.Startup)
		retime(c.LivenessProbe, p.Liveness)
		retime(c.ReadinessProbe, p.Readiness)
	}
	for _, p := range listenersOf(b) {
		c.Ports = append(c.Ports, corev1.ContainerPort{Name: p.name, ContainerPort: p.number, Protocol: corev1.ProtocolTCP})
	}
	return c
}

func resources(r *v1.Resources) corev1.ResourceRequirements {
	if r == nil {
		return corev1.ResourceRequirements{Requests: corev1.ResourceList{
			corev1.ResourceCPU: apiresource.MustParse("100m"), corev1.ResourceMemory: apiresource.MustParse("256Mi"),
		}}
	}
	return corev1.ResourceRequirements{Requests: r.Requests, Limits: r.Limits}
}

func probe(path string, period, failures int32) *corev1.Probe {
	return &corev1.Probe{
		ProbeHandler:  corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Path: path, Port: intstr.FromString("https"), Scheme: corev1.URISchemeHTTPS}},
		PeriodSeconds: period, FailureThreshold: failures, TimeoutSeconds: 2,
	}
}

// retime applies the fields of a timing that are set.
func retime(p *corev1.Probe, t *v1.ProbeTiming) {
	if t == nil {
		return
	}
	p.PeriodSeconds = cmp.Or(t.PeriodSeconds, p.PeriodSeconds)
	p.TimeoutSeconds = cmp.Or(t.TimeoutSeconds, p.TimeoutSeconds)
	p.FailureThreshold = cmp.Or(t.FailureThreshold, p.FailureThreshold)
}
