package broker

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

func TestCopyWhoseLinksWereNotPaused(t *testing.T) {
	for name, test := range map[string]struct {
		result                       string
		isRunning, isEphemeral, want bool
	}{
		"an older image":                    {result: `{"name":"a"}`, want: true},
		"paused":                            {result: `{"name":"a","held":true}`},
		"its own backup":                    {result: `{"name":"a","owner":"shop/broker"}`},
		"allowed to run":                    {result: `{"name":"a"}`, isRunning: true},
		"ephemeral, of an earlier operator": {result: `{"name":"a"}`, isEphemeral: true},
	} {
		b := &v1.MessageBroker{Namespace: "shop", Name: "broker"}
		b.Spec.Restore = &v1.Restore{S3: v1.S3{Bucket: "backups", Prefix: "production"}}
		b.Spec.Storage.Ephemeral = test.isEphemeral
		if test.isRunning {
			b.Spec.Restore.Links = v1.LinksRunning
		}
		pod := &corev1.Pod{Spec: corev1.PodSpec{InitContainers: []corev1.Container{{Name: resource.RestoreContainer}}}}
		end := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Message: test.result}}
		pod.Status.InitContainerStatuses = []corev1.ContainerStatus{{Name: resource.RestoreContainer, State: end}}
		s := &scope{broker: b, pods: []*corev1.Pod{pod}, origin: origin{Time: time.Now(), Pending: true}}
		if s.readOrigin(); s.origin.Unheld != test.want {
			t.Errorf("%s: the origin is %+v", name, s.origin)
		}
	}
}
