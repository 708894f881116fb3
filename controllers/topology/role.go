package topology

import (
	"cmp"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func role(o v1.Topology, _ *scope) (object.Object, error) {
	s := o.(*v1.Role).Spec
	return overlay(object.KindRole, s.VHost, o.NameInBroker(), s, func(spec *object.RoleSpec) {
		spec.Users = append([]string{}, s.Users...)
		for _, a := range s.ServiceAccounts {
			spec.Users = append(spec.Users, v1.ServiceAccountUser(cmp.Or(a.Namespace, o.GetNamespace()), a.Name))
		}
	})
}
