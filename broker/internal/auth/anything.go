package auth

// MayAnything reports whether the peer has the right of ActionConfigure, ActionWrite or ActionRead for any name in any virtual host.
// It serves to refuse a request before its names are known. True promises nothing: it does not analyse expressions.
func (a *Access) MayAnything(action Action) bool {
	a.authority.mu.RLock()
	defer a.authority.mu.RUnlock()
	for host := range a.authority.hosts {
		if p := a.authority.permissionLocked(a.principal, host); p != nil && p.mayAnything(action) {
			return true
		}
	}
	return false
}

func (p *permission) mayAnything(action Action) bool {
	if p == everything || len(p.roles) > 0 {
		return true
	}
	pattern := p.spec.Read
	switch action {
	case ActionConfigure:
		pattern = p.spec.Configure
	case ActionWrite:
		pattern = p.spec.Write
	}
	return pattern != "" && pattern != "^$" // the two usual ways to allow nothing
}
