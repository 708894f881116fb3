package sas

import (
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
)

// A Right is a set of the rights of Service Bus.
type Right uint8

// The rights. A grant with Manage has the other two as well.
const (
	Send Right = 1 << iota
	Listen
	Manage

	allRights = Send | Listen | Manage
)

// rightsByName has the rights that each name in a key of an entity gives.
var rightsByName = map[string]Right{"Send": Send, "Listen": Listen, "Manage": allRights}

// Has reports whether a set has all wanted rights.
func (r Right) Has(wanted Right) bool { return r&Manage != 0 || r&wanted == wanted }

// A Grant is what a token or a key allows. An operation needs all three: a path that the grant covers, one of its rights, and the
// permission of its access.
type Grant struct {
	// Access is in the grant's virtual host. All grants of a key or user there are auth.Access.Same.
	Access *auth.Access
	// Path is in lower case, without a slash at either end. The empty path is the whole namespace.
	Path   string
	Rights Right
	// Expires is zero for never.
	Expires time.Time
	// RightsBytes is auth.Access.MemoryBytes at the time of the login.
	RightsBytes int

	hasKey func() bool // reports whether the key is still there; nil if no stored key is behind the grant
}

// Covers reports whether a path is the grant's path or below it, in any case.
func (g *Grant) Covers(path string) bool { return covers(g.Path, path) }

// Revoked reports whether the grant's key was changed or removed or has lost a right, or its access is revoked. The caller watches Expires.
func (g *Grant) Revoked() bool { return g.Access.Revoked() || g.hasKey != nil && !g.hasKey() }

// covers is Grant.Covers for a parent in the form of Grant.Path.
func covers(parent, path string) bool {
	rest, ok := strings.CutPrefix(strings.ToLower(strings.Trim(path, "/")), parent)
	return ok && (parent == "" || rest == "" || rest[0] == '/')
}
