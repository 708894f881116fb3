package topology

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

func TestRestrictedNamespacesHaveOnlyTheirOwnServiceAccounts(t *testing.T) {
	restricted := verdict{hosts: "team"}
	if why := restricted.refuses(&v1.User{Spec: v1.UserSpec{ServiceAccountName: "app"}}); why != "" {
		t.Errorf("its own service account is refused: %s", why)
	}
	if restricted.refuses(&v1.User{Spec: v1.UserSpec{Name: v1.ServiceAccountUser("other", "app")}}) == "" {
		t.Error("a User may take the name of another namespace's service account")
	}
}

func TestRestrictedNamespacesCannotUseTheUserPrefixOfASource(t *testing.T) {
	b := &v1.MessageBroker{ObjectMeta: metav1.ObjectMeta{Namespace: "home"}, Spec: v1.MessageBrokerSpec{
		AllowedNamespaces: &v1.AllowedNamespaces{Restricted: []v1.RestrictedNamespaces{{Names: []string{"team"}, VirtualHosts: []string{"team"}}}},
		LoginSources:      []v1.LoginSource{{}, {UserPrefix: "corp-"}, {UserPrefix: "sys"}, {UserPrefix: "own-", InternalUsers: true}},
	}}
	for _, c := range []struct {
		namespace, name string
		spec            v1.UserSpec
		refused         bool
	}{
		{namespace: "team", name: "corp-ann", refused: true},
		{namespace: "team", name: "app", spec: v1.UserSpec{Name: "sysadmin"}, refused: true},
		{namespace: "team", name: "corp-app", spec: v1.UserSpec{ServiceAccountName: "app"}},
		{namespace: "team", name: "own-ann"},
		{namespace: "team", name: "ann"},
		{namespace: "home", name: "corp-ann"},
	} {
		v, err := (&Reconciler{}).allows(t.Context(), b, c.namespace)
		if why := v.refuses(&v1.User{ObjectMeta: metav1.ObjectMeta{Namespace: c.namespace, Name: c.name}, Spec: c.spec}); err != nil || (why != "") != c.refused {
			t.Errorf("User %s/%s: refusal %q, want one: %t; error %v", c.namespace, c.name, why, c.refused, err)
		}
	}
}

func TestNamedNamespacesAdministerOnlyOnRequest(t *testing.T) {
	for _, a := range []v1.AllowedNamespaces{{Names: []string{"team"}}, {Selector: &metav1.LabelSelector{}}} {
		for _, a.Administrators = range []bool{false, true} {
			b := &v1.MessageBroker{Spec: v1.MessageBrokerSpec{AllowedNamespaces: &a}}
			v, err := (&Reconciler{}).allows(t.Context(), b, "team")
			if why := v.refuses(&v1.Queue{Spec: v1.QueueSpec{VHost: "any"}}); err != nil || why != "" {
				t.Errorf("%+v refuses a queue: %s, %v", a, why, err)
			}
			if why := v.refuses(&v1.User{Spec: v1.UserSpec{Tags: []string{"administrator"}}}); (why == "") != a.Administrators {
				t.Errorf("%+v has the refusal %q for an administrator", a, why)
			}
		}
	}
}
