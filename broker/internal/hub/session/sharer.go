package session

import "slices"

// Shares reports whether a session of a user is a member of a shared subscription, which is given as $share/NAME/FILTER.
func (r *Registry) Shares(user, share string) bool {
	r.sharing.Lock()
	g := r.groups[share]
	r.sharing.Unlock()
	return g != nil && slices.ContainsFunc(g.members.list(), func(m member) bool { return m.session.Identity().User() == user })
}
