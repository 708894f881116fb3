package manifests_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

func TestChartIsAnOptionalDependency(t *testing.T) {
	parent := t.TempDir()
	if err := os.CopyFS(filepath.Join(parent, "charts/turnstone-operator"), os.DirFS(filepath.Join(root, "charts/turnstone-operator"))); err != nil {
		t.Fatal(err)
	}
	const chart = "{apiVersion: v2, name: shop, version: 1.0.0, dependencies: [{name: turnstone-operator, version: '*', condition: turnstone-operator.enabled}]}"
	testfile.Write(t, filepath.Join(parent, "Chart.yaml"), chart)
	template := func(enabled string) []manifest {
		c := exec.Command("hack/tool", "helm", "template", "shop", parent, "--set", "turnstone-operator.enabled="+enabled)
		c.Dir = root
		return read(t, c)
	}
	if all := template("false"); len(all) > 0 {
		t.Errorf("a disabled dependency has %d objects", len(all))
	}
	definitions := 0
	for _, m := range template("true") {
		if m["kind"] != "CustomResourceDefinition" {
			if !strings.Contains(m.id(), "shop-turnstone-operator") {
				t.Errorf("%s lacks the chart's name", m.id())
			}
			continue
		}
		definitions++
		if m.field("metadata", "annotations", "helm.sh/resource-policy") != "keep" {
			t.Errorf("%s would be deleted with the release", m.id())
		}
	}
	if definitions == 0 {
		t.Error("the release has no CRDs")
	}
}

func TestUsualValues(t *testing.T) {
	all := helm(t, "--set", "fullnameOverride=op,commonLabels.team=a,podLabels.tier=b,extraArgs={--workers=3},extraEnv[0].name=TZ,extraEnv[0].value=UTC",
		"--set", "podSecurityContext.runAsUser=1001,serviceAccount.create=false,serviceAccount.name=given,topologySpreadConstraints[0].topologyKey=zone")
	for _, m := range all {
		if m.field("metadata", "labels", "team") != "a" || m["kind"] == "ServiceAccount" {
			t.Errorf("%s lacks the common label, or was not asked for", m.id())
		}
		if text := show(t, m); (m["subjects"] != nil || m["kind"] == "ValidatingAdmissionPolicy") && !strings.Contains(text, "given") {
			t.Errorf("%s is for another ServiceAccount:\n%s", m.id(), text)
		}
	}
	d := ofKind[appsv1.Deployment](t, all, "Deployment")[0]
	pod := d.Spec.Template
	c, security := pod.Spec.Containers[0], pod.Spec.SecurityContext
	if d.Name != "op" || pod.Labels["tier"] != "b" || pod.Labels["team"] != "a" || pod.Spec.ServiceAccountName != "given" || c.Args[len(c.Args)-1] != "--workers=3" ||
		c.Env[0].Name != "TZ" || *security.RunAsUser != 1001 || !*security.RunAsNonRoot || pod.Spec.TopologySpreadConstraints[0].TopologyKey != "zone" {
		t.Errorf("a value has no effect:\n%s", show(t, d))
	}
}
