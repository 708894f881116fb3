package topology

import (
	"testing"

	"github.com/turnstone-mq/turnstone/api/v1alpha1"
)

func TestRestrictedNamespacesHaveOnlyTheirOwnServiceAccounts(t *testing.T) {
	restricted := verdict{hosts: "team"}
	if why := restricted.refuses(&v1alpha1.User{Spec: v1alpha1.UserSpec{ServiceAccountName: "app"}}); why != "" {
		t.Errorf("its own service account is refused: %s", why)
	}
	if restricted.refuses(&v1alpha1.User{Spec: v1alpha1.UserSpec{Name: v1alpha1.ServiceAccountUser("other", "app")}}) == "" {
		t.Error("a User may take the name of another namespace's service account")
	}
}
