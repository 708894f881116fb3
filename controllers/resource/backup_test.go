package resource

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apiresource "k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

func TestGoldenBackup(t *testing.T) {
	b := asked()
	b.Spec.Backup = &v1.BackupSchedule{Schedule: "0 3 * * *", Keep: 7, Verify: true, S3: v1.S3{Bucket: "backups", Region: "eu-1", SecretName: "store"}}
	b.Spec.Restore = &v1.Restore{S3: v1.S3{Bucket: "backups", Prefix: "production/orders", Endpoint: "http://store:9000", SecretName: "store"}}
	b.Spec.PodTemplate = nil
	c := configOf(t, b)
	set := statefulSetOf(t, b, "registry.example/turnstone:1", c)
	compare(t, "backup.yaml", Backup(b, Subject{Image: "registry.example/turnstone:1", ServerName: "mqtt.example.com", ClusterIP: "10.96.0.7"}), Verification(b, "registry.example/turnstone:1"),
		BackupPolicy(b), NetworkPolicy(b, ""), set.Spec.Template)
}

// A quota that wants limits, or small limits of the broker, must not keep its backups from running.
func TestBackupStaysWithinTheLimitsOfTheBroker(t *testing.T) {
	limits := corev1.ResourceList{corev1.ResourceMemory: apiresource.MustParse("128Mi"), corev1.ResourceCPU: apiresource.MustParse("2")}
	got := within(&v1.Resources{Limits: limits, Requests: limits})
	if got.Requests.Memory().String() != "128Mi" || got.Requests.Cpu().String() != "100m" || !got.Limits.Cpu().Equal(limits[corev1.ResourceCPU]) {
		t.Errorf("%+v", got)
	}
}

func TestResultOfAJob(t *testing.T) {
	ended := func(at int64, code int32, said string) corev1.Pod {
		end := &corev1.ContainerStateTerminated{ExitCode: code, Reason: "Error", Message: said, FinishedAt: metav1.Unix(at, 0)}
		return corev1.Pod{Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{Name: "backup", State: corev1.ContainerState{Terminated: end}}}}}
	}
	for name, test := range map[string]struct {
		pods []corev1.Pod
		want JobResult
	}{
		"done":            {[]corev1.Pod{ended(2, 0, `{"name":"a","bytes":7}`), ended(1, 1, `{"error":"no answer"}`)}, JobResult{Name: "a", Bytes: 7}},
		"refused":         {[]corev1.Pod{ended(1, 1, `{"error":"no answer"}`)}, JobResult{Error: "no answer"}},
		"an older broker": {[]corev1.Pod{ended(1, 2, "unknown command \"backup\"\n")}, JobResult{Error: `unknown command "backup"`}},
		"killed":          {[]corev1.Pod{ended(1, 137, "")}, JobResult{Error: "container backup ended: Error, exit code 137"}},
		"gone":            {nil, JobResult{Error: "its pod is gone: nothing more is known"}},
	} {
		if got := ResultOf(test.pods); got != test.want {
			t.Errorf("%s: %+v, not %+v", name, got, test.want)
		}
	}
}

func TestInheritedMetadataIsChecked(t *testing.T) {
	for text, m := range map[string]*v1.InheritedMetadata{
		"":                              {Labels: map[string]string{"team": "plant"}, Annotations: map[string]string{"example.com/a": "any text"}},
		"inheritedMetadata.labels":      {Labels: map[string]string{"team": "no value of a label"}},
		"inheritedMetadata.annotations": {Annotations: map[string]string{"no key": ""}},
	} {
		if err := CheckInherited(m); (err == nil) != (text == "") || err != nil && !strings.Contains(err.Error(), text) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestInherit(t *testing.T) {
	o := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"own": "1"}}}
	Inherit(o, &v1.InheritedMetadata{Labels: map[string]string{"own": "2", "team": "plant"}, Annotations: map[string]string{"cost": "7"}})
	if o.Labels["own"] != "1" || o.Labels["team"] != "plant" || o.Annotations["cost"] != "7" {
		t.Errorf("%v %v", o.Labels, o.Annotations)
	}
	Inherit(o, &v1.InheritedMetadata{Labels: map[string]string{"team": "shop"}})
	if len(o.Labels) != 2 || o.Labels["team"] != "shop" || len(o.Annotations) != 1 {
		t.Errorf("%v %v", o.Labels, o.Annotations)
	}
	Inherit(o, nil)
	if len(o.Labels) != 1 || len(o.Annotations) != 0 {
		t.Errorf("%v %v stay", o.Labels, o.Annotations)
	}
}

func TestEncryptedBackupsGetTheirKeys(t *testing.T) {
	b := asked()
	b.Spec.Backup = &v1.BackupSchedule{Recipients: []string{"age1a", "age1b"}, IdentitySecretName: "key"}
	b.Spec.Restore = &v1.Restore{IdentitySecretName: "key"}
	if args := strings.Join(Backup(b, Subject{Image: "", ServerName: "", ClusterIP: ""}).Spec.JobTemplate.Spec.Template.Spec.Containers[0].Args, " "); !strings.HasSuffix(args, "--recipient age1a --recipient age1b") {
		t.Errorf("the backup runs with %s", args)
	}
	var restoring corev1.PodSpec
	restoreBackup(&restoring, b, "")
	for _, p := range []corev1.PodSpec{restoring, Verification(b, "").Spec.JobTemplate.Spec.Template.Spec} {
		c := slices.Concat(p.InitContainers, p.Containers)[0]
		hasSecret := slices.ContainsFunc(p.Volumes, func(v corev1.Volume) bool { return v.Name == identityVolume && v.Secret.SecretName == "key" })
		isMounted := slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == identityVolume })
		if !hasSecret || !isMounted || !slices.Contains(c.Args, identityDir+"/identity") {
			t.Errorf("container %s lacks the private key", c.Name)
		}
	}
}
