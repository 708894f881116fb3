// Package manifests_test renders the manifests that users install, with kustomize from config/ and with helm from charts/, and checks
// that the two are the same operator.
package manifests_test

import (
	"bytes"
	"errors"
	"io"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	utilyaml "k8s.io/apimachinery/pkg/util/yaml"

	"github.com/turnstone-mq/turnstone/internal/version"
)

const (
	root      = "../.."
	namespace = "turnstone-system"
)

// manifest is a rendered object.
type manifest map[string]any

func (m manifest) field(path ...string) any {
	var v any = map[string]any(m)
	for _, p := range path {
		fields, ok := v.(map[string]any)
		if !ok {
			return nil
		}
		v = fields[p]
	}
	return v
}

func (m manifest) id() string {
	space, _ := m.field("metadata", "namespace").(string)
	return strings.Join([]string{m["kind"].(string), space, m.field("metadata", "name").(string)}, "/")
}

func TestChartAndKustomizeAreTheSame(t *testing.T) {
	fromChart := byID(helm(t, "--set", "crds.enabled=auto"))
	fromKustomize := byID(render(t, program(t, "kubectl"), "kustomize", "config/default"))
	delete(fromKustomize, "Namespace//"+namespace) // helm makes it itself, with --create-namespace
	for id, k := range fromKustomize {
		c, ok := fromChart[id]
		if !ok {
			t.Errorf("the chart lacks %s", id)
			continue
		}
		delete(fromChart, id)
		for _, part := range []string{"apiVersion", "spec", "rules", "roleRef", "subjects"} {
			if !reflect.DeepEqual(c[part], k[part]) {
				t.Errorf("%s of %s differs\nchart:\n%s\nkustomize:\n%s", part, id, show(t, c[part]), show(t, k[part]))
			}
		}
	}
	for id := range fromChart {
		t.Errorf("config/default lacks %s", id)
	}
}

func TestNamespacedChartNeedsNoClusterRole(t *testing.T) {
	roles := map[string]bool{}
	for _, m := range helm(t, "--set", "namespaces={a,b}") {
		if strings.HasPrefix(m["kind"].(string), "ClusterRole") {
			t.Errorf("%s is for the whole cluster", m.id())
		}
		if m["kind"] == "Role" {
			roles[m.id()] = true
		}
		if m["kind"] == "Deployment" && !strings.Contains(show(t, m["spec"]), "--namespaces=a,b") {
			t.Error("the operator is not given its namespaces")
		}
	}
	want := map[string]bool{"Role/a/turnstone-operator": true, "Role/b/turnstone-operator": true, "Role/" + namespace + "/turnstone-operator-leader": true}
	if !reflect.DeepEqual(roles, want) {
		t.Errorf("roles %v, want %v", roles, want)
	}
}

func TestNamespacedChartCanHaveUserRoles(t *testing.T) {
	objects := byID(helm(t, "--set", "namespaces={a},userRoles.clusterWide=true"))
	for suffix, want := range map[string]bool{"-view": true, "-edit": true, "-service-binding": true, "": false} {
		if _, has := objects["ClusterRole//turnstone-operator"+suffix]; has != want {
			t.Errorf("ClusterRole turnstone-operator%s exists: %v, want %v", suffix, has, want)
		}
	}
}

func TestImagesAreTheValues(t *testing.T) {
	for _, m := range helm(t, "--set", "image.repository=r/op,image.tag=v1,brokerImage.repository=r/b,brokerImage.tag=") {
		if m["kind"] != "Deployment" {
			continue
		}
		for _, want := range []string{"image: r/op:v1\n", "--broker-image=r/b:" + version.Number + "\n"} {
			if text := show(t, m["spec"]); !strings.Contains(text, want) {
				t.Errorf("%q is not in\n%s", want, text)
			}
		}
	}
}

// mayDelete reports whether a rule is about objects that the operator removes, none of which holds data, or whose owners it changes.
func mayDelete(rule any) bool {
	removed := []any{"services", "networkpolicies", "statefulsets", "ingresses", "httproutes", "tcproutes", "tlsroutes", "certificates", "cronjobs", "podmonitors", "pods", "backups"}
	removed = append(removed, "queues", "bindings") // the parts of Subscriptions
	adopted := []any{"secrets", "persistentvolumeclaims", "configmaps", "serviceaccounts", "poddisruptionbudgets"}
	resources, _ := rule.(map[string]any)["resources"].([]any)
	for _, r := range resources {
		if !slices.Contains(removed, r) && !slices.Contains(adopted, r) {
			return false
		}
	}
	return true
}

func TestRolesAreNarrow(t *testing.T) {
	for _, m := range helm(t) {
		rules, _ := m["rules"].([]any)
		if m.field("metadata", "labels", "rbac.authorization.k8s.io/aggregate-to-edit") != nil {
			continue // it is for people
		}
		for _, r := range rules {
			text := show(t, r)
			if strings.Contains(text, "delete") && !mayDelete(r) {
				t.Errorf("%s allows to delete:\n%s", m.id(), text)
			}
			for _, wide := range []string{"'*'", "pods/exec", "escalate", "bind\n", "impersonate"} {
				if strings.Contains(text, wide) {
					t.Errorf("%s allows %s:\n%s", m.id(), wide, text)
				}
			}
		}
	}
}

// A user who may view or edit a namespace may do so with every kind, but for brokers and their backups, which the owner of the cluster has to allow.
func TestRolesOfPeopleHaveEveryKind(t *testing.T) {
	kinds, err := filepath.Glob(root + "/config/crd/bases/*.yaml")
	if err != nil || len(kinds) == 0 {
		t.Fatal(kinds, err)
	}
	for set, brokers := range map[string]bool{"userRoles.messageBrokers=false": false, "userRoles.messageBrokers=true": true} {
		roles := byID(helm(t, "--set", set))
		for _, name := range []string{"view", "edit"} {
			m := roles["ClusterRole//turnstone-operator-"+name]
			if m.field("metadata", "labels", "rbac.authorization.k8s.io/aggregate-to-"+name) != "true" {
				t.Errorf("role %s is not aggregated", name)
			}
			text := show(t, m["rules"])
			if want := name == "view" || brokers; strings.Contains(text, "- messagebrokers/scale\n") != want {
				t.Errorf("--set %s: role %s and messagebrokers/scale: want %v", set, name, want)
			}
			for _, file := range kinds {
				plural := strings.TrimSuffix(strings.TrimPrefix(filepath.Base(file), "messaging.turnstone.dev_"), ".yaml")
				want := plural != "messagebrokers" && plural != "backups" || name == "view" || brokers
				if strings.Contains(text, "- "+plural+"\n") != want {
					t.Errorf("--set %s: role %s and %s: want %v", set, name, plural, want)
				}
			}
		}
	}
}

func TestOpenShiftChoosesTheUser(t *testing.T) {
	for _, m := range helm(t, "--api-versions=security.openshift.io/v1") {
		if text := show(t, m); strings.Contains(text, "runAsUser") || strings.Contains(text, "runAsGroup") {
			t.Errorf("%s names a user", m.id())
		}
	}
}

// Each release has a lease of its own, so that several work beside one another.
func TestReleasesHaveTheirOwnLease(t *testing.T) {
	c := exec.Command("hack/tool", "helm", "template", "team-a", "charts/turnstone-operator", "--namespace", namespace, "--set", "namespaces={a}")
	c.Dir = root
	for _, m := range read(t, c) {
		if m["kind"] == "Deployment" && !strings.Contains(show(t, m["spec"]), "--leader-election-id=team-a\n") {
			t.Errorf("another lease:\n%s", show(t, m["spec"]))
		}
	}
}

func TestWrongValuesAreRefused(t *testing.T) {
	for set, want := range map[string]string{
		"logLevel=loud":                        "logLevel",
		"imagee.tag=1":                         "imagee",
		"workers=0":                            "workers",
		"owner=":                               "owner",
		"deletionTimeout=later":                "deletionTimeout",
		"namespaces={Not_One}":                 "namespaces",
		"image.digest=latest":                  "digest",
		"monitoring.brokers[0].name=b":         "userSecret",
		"monitoring.rules.disabled={Other}":    "disabled",
		"networkPolicy.apiServerPorts={70000}": "apiServerPorts",
		"monitoring.interval=often":            "interval",
		"queueStatusWrites=0":                  "queueStatusWrites",
		"userRoles.all=true":                   "userRoles",
	} {
		out, err := helmCommand(t, "--set", set).CombinedOutput()
		if err == nil || !strings.Contains(string(out), want) {
			t.Errorf("--set %s: %v\n%s", set, err, out)
		}
	}
}

func helm(t *testing.T, args ...string) []manifest {
	t.Helper()
	return read(t, helmCommand(t, args...))
}

// helmCommand leaves the CRDs out, unless the arguments ask for them.
func helmCommand(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	c := exec.Command("hack/tool", append([]string{"helm", "template", "turnstone-operator", "charts/turnstone-operator", "--namespace", namespace, "--set", "crds.enabled=false"}, args...)...)
	c.Dir = root
	return c
}

func render(t *testing.T, program string, args ...string) []manifest {
	t.Helper()
	c := exec.Command(program, args...)
	c.Dir = root
	return read(t, c)
}

// program of the local cluster, compiled once into the cache.
func program(t *testing.T, name string) string {
	t.Helper()
	c := exec.Command("hack/localcluster/programs", name)
	c.Dir = root
	folder, err := c.Output()
	if err != nil {
		t.Fatalf("%v: %v", c, err)
	}
	return filepath.Join(strings.TrimSpace(string(folder)), name)
}

func read(t *testing.T, c *exec.Cmd) []manifest {
	t.Helper()
	var errs bytes.Buffer
	c.Stderr = &errs
	out, err := c.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%s", c, err, errs.Bytes())
	}
	var all []manifest
	d := utilyaml.NewYAMLOrJSONDecoder(bytes.NewReader(out), 4096)
	for {
		var m manifest
		err := d.Decode(&m)
		if errors.Is(err, io.EOF) {
			return all
		}
		if err != nil {
			t.Fatalf("%v: %v", c, err)
		}
		if len(m) > 0 {
			all = append(all, m)
		}
	}
}

func byID(all []manifest) map[string]manifest {
	out := make(map[string]manifest, len(all))
	for _, m := range all {
		out[m.id()] = m
	}
	return out
}

func show(t *testing.T, v any) string {
	t.Helper()
	b, err := yaml.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}
