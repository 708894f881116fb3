package topology

import (
	"cmp"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func role(o v1.Topology, _ *scope) (object.Object, error) {
	s := o.(*v1.Role).Spec
	spec := object.RoleSpec{
		Users: append([]string{}, s.Users...), Priority: int(s.Priority), Configure: s.Configure, Write: s.Write, Read: s.Read,
		NoWildcards: s.NoWildcards, Roles: assignments(s.Roles), DisplayName: s.DisplayName, Description: s.Description,
	}
	for _, a := range s.ServiceAccounts {
		spec.Users = append(spec.Users, v1.ServiceAccountUser(cmp.Or(a.Namespace, o.GetNamespace()), a.Name))
	}
	for _, r := range s.Topics {
		spec.Topics = append(spec.Topics, object.RoleRule{
			Filter: r.Filter, Publish: r.Publish, Subscribe: r.Subscribe, Deny: r.Deny,
			Receive: r.Receive, Unsubscribe: r.Unsubscribe, Match: object.RuleMatch(r.Match), Priority: int(r.Priority),
		})
	}
	return object.New(object.KindRole, s.VHost, o.NameInBroker(), spec)
}

func assignments(roles []v1.RoleAssignment) (out []object.RoleAssignment) {
	for _, r := range roles {
		out = append(out, object.RoleAssignment{Name: r.Name, Priority: int(r.Priority)})
	}
	return out
}
