package topology

import (
	"testing"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

func TestRestrictedNamespacesCannotGrantControl(t *testing.T) {
	roles, rules := []v1.RoleAssignment{{Name: "admin"}}, []v1.RoleRule{{Filter: "$CONTROL/#", Publish: true}}
	for _, vhost := range []string{"/", "shop"} {
		for _, o := range []v1.Topology{
			&v1.Permission{Spec: v1.PermissionSpec{VHost: vhost, Roles: roles}},
			&v1.Role{Spec: v1.RoleSpec{VHost: vhost, Roles: roles}},
			&v1.Role{Spec: v1.RoleSpec{VHost: vhost, Topics: rules}},
		} {
			for v, want := range map[verdict]bool{{}: false, {hosts: "*", administrators: true}: false, {hosts: "*"}: vhost == "/"} {
				if why := v.refuses(o); (why != "") != want {
					t.Errorf("%+v, %T in %q: refusal %q, want one: %t", v, o, vhost, why, want)
				}
			}
		}
	}
}
