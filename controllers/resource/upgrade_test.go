package resource

import (
	"flag"
	"os"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"sigs.k8s.io/yaml"

	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

var restart = flag.Bool("restart-every-broker", false, "accept that the next version restarts every broker")

// An upgrade of the operator restarts no broker: pods of the last version stay as they are when nothing was chosen. -update, which
// writes the golden files, does not write this one.
func TestUpgradeRestartsNoBroker(t *testing.T) {
	const path = "testdata/pod-template.yaml"
	b := broker()
	c := configOf(t, b)
	set := statefulSetOf(t, b, "registry.example/turnstone:1", c)
	if *restart {
		text, err := yaml.Marshal(set.Spec.Template)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, text, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want := testfile.Read(t, path)
	running := &appsv1.StatefulSet{}
	if err := yaml.UnmarshalStrict(want, &running.Spec.Template); err != nil {
		t.Fatal(err)
	}
	DeferVolumeBytes(set, running)
	got, err := yaml.Marshal(set.Spec.Template)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != string(want) {
		t.Errorf("every broker would restart when the operator is upgraded. If there is no other way, say so in the notes of the release and run with -restart-every-broker. The template is now\n%s", got)
	}
}

func TestEphemeralBrokerLearnsItsSizeWithItsNextRestart(t *testing.T) {
	b := broker()
	b.Spec.Storage.Ephemeral = true
	c := configOf(t, b)
	with := func(image string) *appsv1.StatefulSet {
		return statefulSetOf(t, b, image, c)
	}
	running, same, orphan, upgraded := with("old"), with("old"), with("old"), with("new")
	running.Spec.Template.Spec.Containers[0].Env = nil
	DeferVolumeBytes(same, running)
	KeepOrphan(orphan, &corev1.Pod{Spec: running.Spec.Template.Spec})
	for _, kept := range []*appsv1.StatefulSet{same, orphan} {
		if !equality.Semantic.DeepEqual(kept.Spec.Template, running.Spec.Template) {
			t.Errorf("the pod restarts for the template %+v", kept.Spec.Template)
		}
	}
	DeferVolumeBytes(upgraded, running)
	if env := upgraded.Spec.Template.Spec.Containers[0].Env; len(env) != 1 || env[0].Name != "TURNSTONE_VOLUME_BYTES" || env[0].Value != "10737418240" {
		t.Errorf("a new pod has the variables %v", env)
	}
}
