package resource

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apimeta "k8s.io/apimachinery/pkg/api/meta"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// RestoreContainer is the init container that restores a backup to the volume of a new broker.
const RestoreContainer = "restore"

// The flags of the command restore that older images lack. A pod has them only where it needs them, and they are its last arguments.
const (
	flagIfEmpty     = "--if-empty"
	flagIfAvailable = "--if-available"
	flagHoldLinks   = "--hold-links"
	flagOwner       = "--owner="
)

func isOwnerFlag(arg string) bool { return strings.HasPrefix(arg, flagOwner) }
func isLinkFlag(arg string) bool  { return arg == flagHoldLinks || isOwnerFlag(arg) }
func isSkipFlag(arg string) bool  { return arg == flagIfEmpty || arg == flagIfAvailable }

// RestoreSource returns the address of the backup from which a broker starts.
func RestoreSource(b *v1.MessageBroker) string {
	source := storeURL(b, b.Spec.Restore.S3)
	if name := b.Spec.Restore.Name; name != "" {
		source += "/" + name
	}
	return source
}

// restoreBackup makes the pod of a new broker first restore a backup to its volume. Later starts of the pod find it
// there, and need neither the backup nor its Secret.
func restoreBackup(p *corev1.PodSpec, b *v1.MessageBroker, image string) {
	r := b.Spec.Restore
	c := jobContainer(b, image, RestoreContainer, "restore", "--data", dataDir, "--result", terminationAt, RestoreSource(b))
	c.Resources = resources(b.Spec.Resources)
	c.Env = storeVariables(r.S3, true)
	c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: claim, MountPath: volumeDir})
	p.Volumes = append(p.Volumes, withIdentity(&c, r.IdentitySecretName)...)
	switch {
	case r.Links == v1.LinksPaused:
		c.Args = append(c.Args, flagHoldLinks)
	case r.Links == "" && Prefix(b, r.S3) != BackupOwner(b):
		c.Args = append(c.Args, flagOwner+BackupOwner(b))
	}
	if r.Policy == v1.RestoreIfAvailable {
		c.Args = append(c.Args, flagIfAvailable)
	}
	p.InitContainers = append(p.InitContainers, c)
	p.Volumes = append(p.Volumes, storeAuthority(r.S3))
}

// restoreIn returns the init container of restoreBackup; nil if there is none.
func restoreIn(p *corev1.PodSpec) *corev1.Container {
	if p == nil {
		return nil
	}
	if i := slices.IndexFunc(p.InitContainers, func(c corev1.Container) bool { return c.Name == RestoreContainer }); i >= 0 {
		return &p.InitContainers[i]
	}
	return nil
}

// A Start is how the data of a broker began, as far as its restore depends on that.
type Start int

// The starts.
const (
	StartOther    Start = iota // empty, or with another backup than that of the spec
	StartRestored              // with the backup of the spec
	StartUnasked               // with that backup, by an operator and perhaps an image that did not pause links
)

// SkipRestore adapts the pod of a broker whose volume has data, so that the restore leaves that data alone, and runs only if the volume
// is lost. Running is the present pod, or nil.
//
// The pod keeps the flags about links that it has, since they have had their effect: spec.restore.links: Running restarts nothing.
func SkipRestore(wanted, running *corev1.PodSpec, b *v1.MessageBroker, start Start) {
	c := restoreIn(wanted)
	if c == nil || b.Spec.Restore == nil {
		return
	}
	var had []string
	isRestored := start != StartOther
	if was := restoreIn(running); was != nil && slices.Contains(was.Args, RestoreSource(b)) {
		had = was.Args
		isRestored = !slices.ContainsFunc(had, isSkipFlag)
	}
	if (had != nil || start == StartUnasked) && b.Spec.Restore.Links != v1.LinksPaused {
		c.Args = slices.DeleteFunc(c.Args, isLinkFlag)
		if i := slices.IndexFunc(had, isLinkFlag); i >= 0 {
			at := slices.IndexFunc(append(slices.Clone(c.Args), flagIfEmpty), isSkipFlag)
			c.Args = slices.Insert(c.Args, at, had[i])
		}
	}
	if !isRestored && !slices.ContainsFunc(c.Args, isSkipFlag) {
		c.Args = append(c.Args, flagIfEmpty)
	}
}

// KeepRestore leaves the owner out of a restore that the present pod, which may be nil, runs without it from the same image and source.
// It is for images that may refuse that flag.
func KeepRestore(wanted, running *corev1.PodSpec, b *v1.MessageBroker) {
	c, was := restoreIn(wanted), restoreIn(running)
	if c == nil || was == nil || b.Spec.Restore == nil {
		return
	}
	if was.Image == c.Image && slices.Contains(was.Args, RestoreSource(b)) && !HasRestoreOwner(running) {
		c.Args = slices.DeleteFunc(c.Args, isOwnerFlag)
	}
}

// HasRestoreOwner reports whether a pod asks its restore to pause the links of another broker's backup.
func HasRestoreOwner(p *corev1.PodSpec) bool {
	c := restoreIn(p)
	return c != nil && slices.ContainsFunc(c.Args, isOwnerFlag)
}

// HasRestorePolicies reports whether a pod, which may be nil, needs an image with client.AbilityRestorePolicies.
func HasRestorePolicies(p *corev1.PodSpec) bool {
	c := restoreIn(p)
	return c != nil && (slices.ContainsFunc(c.Args, isLinkFlag) || slices.ContainsFunc(c.Args, isSkipFlag))
}

// RestoreResult returns what a pod has restored, which has no name if that is nothing. It reports whether the restore has ended. A pod
// without a restore may yet be replaced by one with a restore, until it has started.
func RestoreResult(p *corev1.Pod) (r JobResult, hasEnded bool) {
	if restoreIn(&p.Spec) == nil {
		return r, p.Status.Phase != corev1.PodPending
	}
	for _, c := range p.Status.InitContainerStatuses {
		if end := c.State.Terminated; c.Name == RestoreContainer && end != nil && end.ExitCode == 0 {
			return readResult(end.Message), true
		}
	}
	return r, false
}

// restoring reports whether the pod of a broker may be about to read a backup.
func restoring(b *v1.MessageBroker) bool {
	return b.Spec.Restore != nil && b.Spec.Restore.S3.Bucket != "" && !apimeta.IsStatusConditionTrue(b.Status.Conditions, "Ready")
}
