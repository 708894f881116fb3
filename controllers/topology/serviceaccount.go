package topology

import (
	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

// noPassword is the secret of a User that is a service account. It removes the password of a user that the broker had before.
var noPassword = secret{version: "none"}

func namesServiceAccount(o v1.Topology) bool {
	switch o := o.(type) {
	case *v1.User:
		return o.Spec.ServiceAccountName != ""
	case *v1.Role:
		return len(o.Spec.ServiceAccounts) > 0
	}
	return false
}

// awaitLoginSource delays objects that name service accounts while their MessageBroker admits none.
func (s *scope) awaitLoginSource() {
	if s.broker == nil || s.broker.AdmitsServiceAccounts() || s.isExternal() { // the sources of an external broker are not known
		return
	}
	for _, e := range s.entries {
		if !e.decided && !e.deleting && namesServiceAccount(e.object) {
			e.decide(condition.Waiting(condition.LoginSourceMissing,
				"the MessageBroker admits no service accounts: add {name: kubernetes, serviceAccounts: {}} to its spec.loginSources"))
		}
	}
}
