package resource

import (
	"reflect"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/certificate"
)

func clustered(t *testing.T, replicas int32) (*v1.MessageBroker, *corev1.ConfigMap, *appsv1.StatefulSet) {
	t.Helper()
	b := broker()
	b.Spec.Replicas, b.Spec.Standalone = &replicas, new(false)
	c := configOf(t, b)
	m := configMapOf(t, b, c)
	set := statefulSetOf(t, b, "registry.example/turnstone:1", c)
	return b, m, set
}

// The file is a promise, as those of TestGolden are.
func TestGoldenReplicas(t *testing.T) {
	b, m, set := clustered(t, 3)
	compare(t, "replicas.yaml", m, PeersPolicy(b), PodDisruptionBudget(b), set,
		PeersSecret(b, certificate.Pair{Certificate: []byte("certificate"), Key: []byte("key")}, []byte("bundle")),
		CredentialSecret(b, DefaultUserSecret(b.Name), DefaultUser, "p/w", []byte("bundle")))
}

func TestScalingChangesNeitherTemplateNorConfiguration(t *testing.T) {
	_, firstMap, first := clustered(t, 1)
	for _, replicas := range []int32{0, 3, 5} {
		_, m, set := clustered(t, replicas)
		if !reflect.DeepEqual(set.Spec.Template, first.Spec.Template) || m.Data[ConfigFile] != firstMap.Data[ConfigFile] {
			t.Errorf("%d pods differ from a single one", replicas)
		}
	}
}
