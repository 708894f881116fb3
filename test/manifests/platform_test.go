package manifests_test

import (
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"sigs.k8s.io/yaml"

	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

func TestOperatorOutlastsItsNode(t *testing.T) {
	d := ofKind[appsv1.Deployment](t, helm(t), "Deployment")[0].Spec
	if *d.Replicas < 2 || len(d.Template.Spec.TopologySpreadConstraints) == 0 {
		t.Error("no replica waits on another node")
	}
	const own = `tolerations=[{"key":"node.kubernetes.io/unreachable","operator":"Exists","effect":"NoExecute","tolerationSeconds":90}]`
	for want, args := range map[int64][]string{10: nil, 90: {"--set-json", own}} {
		all := ofKind[appsv1.Deployment](t, helm(t, args...), "Deployment")[0].Spec.Template.Spec.Tolerations
		all = slices.DeleteFunc(all, func(t corev1.Toleration) bool { return t.Key != corev1.TaintNodeUnreachable })
		if len(all) != 1 || *all[0].TolerationSeconds != want {
			t.Errorf("%v: tolerations %s, want one of %d seconds", args, show(t, all), want)
		}
	}
}

func TestSecretsMayBeDeletedOnlyWhereOwnersNeedIt(t *testing.T) {
	const openShift, value = "--api-versions=security.openshift.io/v1", "--set=ownerReferencesPermissionEnforcement="
	for _, c := range []struct {
		args []string
		want bool
	}{{nil, false}, {[]string{openShift}, true}, {[]string{openShift, value + "null"}, true}, {[]string{openShift, value + "false"}, false}, {[]string{value + "true"}, true}} {
		got := false
		for _, role := range ofKind[rbacv1.ClusterRole](t, helm(t, c.args...), "ClusterRole") {
			for _, r := range role.Rules {
				got = got || slices.Contains(r.Resources, "secrets") && slices.Contains(r.Verbs, "delete")
			}
		}
		if got != c.want {
			t.Errorf("%v: the operator may delete Secrets: %t", c.args, got)
		}
	}
}

// The specs of test/operator run under the component's policy.
func TestChartHasTheAdmissionPolicyOfTheComponent(t *testing.T) {
	chart := byID(helm(t))
	for _, file := range []string{"policy.yaml", "binding.yaml"} {
		text := testfile.Read(t, "../../config/components/admission-policy/"+file)
		var want manifest
		if err := yaml.Unmarshal(text, &want); err != nil {
			t.Fatal(err)
		}
		if got := show(t, chart[want.id()]["spec"]); got != show(t, want["spec"]) {
			t.Errorf("%s differs from the chart:\n%s", file, got)
		}
	}
}

func TestAdmissionPolicyIsInstalledWhereItCanBe(t *testing.T) {
	const group = "--api-versions=admissionregistration.k8s.io/v1/"
	for args, want := range map[string]bool{
		group + "ValidatingWebhookConfiguration " + group + "ValidatingAdmissionPolicy": true,
		group + "ValidatingWebhookConfiguration":                                        false,
		"--set=admissionPolicy.enabled=false":                                           false,
		"--set=namespaces={a}":                                                          false,
		"--set=namespaces={a},admissionPolicy.enabled=true":                             true,
	} {
		if has := strings.Contains(show(t, helm(t, strings.Fields(args)...)), "kind: ValidatingAdmissionPolicyBinding"); has != want {
			t.Errorf("%s: the chart has the policy: %t", args, has)
		}
	}
}
