package broker

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

func TestEphemeralBrokerOfAnEarlierOperatorIsNoCopy(t *testing.T) {
	for _, args := range [][]string{nil, {"--owner=shop/broker"}} {
		b := &v1.MessageBroker{Namespace: "shop", Name: "broker"}
		b.Spec.Restore = &v1.Restore{S3: v1.S3{Bucket: "backups", Prefix: "production"}}
		b.Spec.Storage.Ephemeral = true
		pod := &corev1.Pod{Spec: corev1.PodSpec{InitContainers: []corev1.Container{{Name: resource.RestoreContainer, Args: args}}}}
		end := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Message: `{"name":"a"}`}}
		pod.Status.InitContainerStatuses = []corev1.ContainerStatus{{Name: resource.RestoreContainer, State: end}}
		s := &scope{broker: b, pods: []*corev1.Pod{pod}}
		s.readOrigin()
		if s.origin.IsCopy != (args != nil) {
			t.Errorf("%v: the origin is %+v", args, s.origin)
		}
	}
}

func TestOriginWaitsForAPodThatHasNotStarted(t *testing.T) {
	for phase, want := range map[corev1.PodPhase]bool{corev1.PodPending: true, corev1.PodRunning: false} {
		pod := &corev1.Pod{Status: corev1.PodStatus{Phase: phase}}
		s := &scope{broker: &v1.MessageBroker{}, pods: []*corev1.Pod{pod}, origin: origin{Time: time.Now(), Pending: true}}
		s.readOrigin()
		if s.origin.Pending != want {
			t.Errorf("%s: the origin is %+v", phase, s.origin)
		}
	}
}

func TestClaimOfARemovedMemberIsNoOrigin(t *testing.T) {
	for replicas, want := range map[string]string{"1": "", "3": "a"} {
		first, second := &corev1.PersistentVolumeClaim{}, &corev1.PersistentVolumeClaim{}
		second.Annotations = map[string]string{annotationOrigin: `{"time":"2027-01-01T00:00:00Z","backup":"a"}`, annotationReplicas: replicas}
		s := &scope{broker: &v1.MessageBroker{}, pods: []*corev1.Pod{nil}, claims: []*corev1.PersistentVolumeClaim{first, second}, volume: first}
		s.readOrigin()
		if s.origin.Backup != want {
			t.Errorf("with %s replicas, the origin is %+v", replicas, s.origin)
		}
	}
}
