package config

import (
	"slices"
	"strings"
)

// The users of two login sources never have the same name in a virtual host, unless the settings ask for that. A name decides about
// placeholders, topic policies and limits, and one source must not be able to speak for the users of another.

// SourceSeparator follows the name of a login source in the prefix that it gets by default.
const SourceSeparator = ":"

// hasUsers reports whether the source has users that the catalogue lacks.
func (s *LoginSource) hasUsers() bool {
	return s.Internal == nil && s.Anonymous == nil && !s.InternalUsers
}

// meets reports whether the users of another source can be in a virtual host with the source's users.
func (s *LoginSource) meets(other *LoginSource) bool {
	return other.Name != s.Name && other.hasUsers() && (len(s.VirtualHosts) == 0 || slices.ContainsFunc(s.VirtualHosts, other.ServesVirtualHost))
}

// isNamedByRoles reports whether a name is one by which roles know the source's users.
func (s *LoginSource) isNamedByRoles(name string) bool {
	return s.RoleUsersPrefix != "" && strings.HasPrefix(name, s.RoleUsersPrefix)
}

// UserPrefixOf returns the text in front of the names of a source's users.
func (a *Auth) UserPrefixOf(s *LoginSource) string {
	if s.UserPrefix != "" || s.SharedNames || !s.hasUsers() || a.hasPlainNames(s) {
		return s.UserPrefix
	}
	return s.Name + SourceSeparator
}

// hasPlainNames reports whether no other users have a better claim to the names without a prefix. The bearers of certificates come
// first, and the sources whose users have names of their own in roles come last.
func (a *Auth) hasPlainNames(s *LoginSource) bool {
	if a.CertificateUsers == CertificateUsersAny {
		return false
	}
	isEarlier := true
	for i := range a.Sources {
		other := &a.Sources[i]
		isEarlier = isEarlier && other.Name != s.Name
		precedes := isEarlier
		if (s.RoleUsersPrefix == "") != (other.RoleUsersPrefix == "") {
			precedes = other.RoleUsersPrefix == ""
		}
		if precedes && other.UserPrefix == "" && s.meets(other) {
			return false
		}
	}
	return true
}

// UserName returns the broker's name for a user of a source. The given name has the source's UserPrefix already.
func (a *Auth) UserName(s *LoginSource, name string) string {
	if s.UserPrefix != "" || s.isNamedByRoles(name) {
		return name
	}
	return a.UserPrefixOf(s) + name
}

// HasUserName reports whether a name in the broker belongs to a source: no other source has a longer prefix of it.
func (a *Auth) HasUserName(s *LoginSource, name string) bool {
	own := a.claimOn(s, name)
	for i := range a.Sources {
		if other := &a.Sources[i]; !s.SharedNames && s.meets(other) && a.claimOn(other, name) > own {
			return false
		}
	}
	return own >= 0
}

// claimOn returns the length of the prefix by which a name belongs to a source; -1 if the source gives no such name.
func (a *Auth) claimOn(s *LoginSource, name string) int {
	if s.UserPrefix == "" && s.isNamedByRoles(name) {
		return len(s.RoleUsersPrefix)
	}
	if prefix := a.UserPrefixOf(s); strings.HasPrefix(name, prefix) {
		return len(prefix)
	}
	return -1
}
