package topology

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

// applyUsersFirst is apply, but sends a Permission or a Link with userRef only after the broker has accepted its User. Until then a user of
// that name may belong to another owner, and would get the permission, or lend its own to the link.
func (r *Reconciler) applyUsersFirst(ctx context.Context, s *scope, differing []*entry) error {
	var first, later []*entry
	for _, e := range differing {
		if name, ok := e.userRef(); ok && !wasAccepted(s.users[name]) {
			later = append(later, e)
		} else {
			first = append(first, e)
		}
	}
	if err := r.apply(ctx, s, first); err != nil || len(later) == 0 {
		return err
	}
	s.awaitConflictingUsers()
	accepted := map[types.NamespacedName]bool{}
	for _, e := range s.entries {
		if e.kind.name == object.KindUser && !e.planned && (e.state.Ready || e.follows != nil && e.follows.state.Ready) {
			accepted[client.ObjectKeyFromObject(e.object)] = true
		}
	}
	for _, e := range later {
		if name, _ := e.userRef(); !e.decided && !accepted[name] {
			e.decide(condition.Waiting(condition.Missing, fmt.Sprintf("User %q is not in the broker yet: its status says why", name.Name)))
		}
	}
	return r.apply(ctx, s, slices.DeleteFunc(later, func(e *entry) bool { return e.decided }))
}

// userRef returns the User that an object names, unless the object is being deleted.
func (e *entry) userRef() (types.NamespacedName, bool) {
	ref := userRefOf(e.object)
	if ref == nil || e.deleting {
		return types.NamespacedName{}, false
	}
	return types.NamespacedName{Namespace: e.object.GetNamespace(), Name: ref.Name}, true
}

// userRefOf returns the userRef of a Permission, a Link or a Rule; nil for none.
func userRefOf(o v1.Topology) *v1.LocalReference {
	switch o := o.(type) {
	case *v1.Permission:
		return o.Spec.UserRef
	case v1.Runner:
		_, ref := o.ActsAs()
		return ref
	}
	return nil
}

// wasAccepted reports whether the status of a User shows that the broker has accepted it.
func wasAccepted(u *v1.User) bool {
	return u.Status.Applied != nil || condition.IsReady(u.Status.Conditions)
}

// permissionKind is an index in kinds.
var permissionKind = kindIndex(object.KindPermission)

// granteeOf returns userOf, or for a Permission that names a user of the broker the key of that user.
func granteeOf(o v1.Topology) object.Sum {
	if p, ok := o.(*v1.Permission); ok && p.Spec.UserRef == nil {
		return object.Key{Kind: object.KindUser, Name: p.Spec.User}.Sum()
	}
	return userOf(o)
}

// grantsChanged reconciles the User again that has gained or lost a Permission, since its binding may lead to that virtual host.
func (m *brokerState) grantsChanged(r *record, grantee object.Sum) {
	if u := cmp.Or(m.users[grantee], m.byKey[grantee]); u != nil && int(r.kind) == permissionKind {
		m.touch(u)
	}
}

// virtualHostsOf returns the virtual hosts of a user's Permissions, in order. Permissions do not count if they are only planned, or come
// from another namespace that is restricted.
func (x *index) virtualHostsOf(m *brokerState, u *v1.User) (all []string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, grantee := range []object.Sum{userKey(u.Namespace, u.Name), object.Key{Kind: object.KindUser, Name: u.NameInBroker()}.Sum()} {
		for r := range m.referring[grantee] {
			v := m.verdicts[r.namespace.Value()]
			switch {
			case int(r.kind) != permissionKind || !v.covers(r.vhost()):
			case r.planned && m.have(r) == (object.Sum{}):
			case v.hosts != "" && r.namespace.Value() != u.Namespace:
			default:
				all = append(all, r.vhost())
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// virtualHostOfSecret returns the virtual host to which a user's Secret leads: that in its spec, or the only one of its Permissions, or
// "/". The advice is empty unless all Permissions are for others.
func virtualHostOfSecret(u *v1.User, permitted []string) (vhost, advice string) {
	vhost = object.DefaultVirtualHost
	if len(permitted) == 1 {
		vhost = permitted[0]
	}
	vhost = cmp.Or(u.SecretTemplate().VHost, vhost)
	if len(permitted) > 0 && !slices.Contains(permitted, vhost) {
		advice = fmt.Sprintf("its Secret leads to virtual host %q, in which it has no Permission: set spec.secret.vhost, for example to %q", vhost, permitted[0])
	}
	return vhost, advice
}
