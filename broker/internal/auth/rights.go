package auth

import (
	"encoding/json"
	"runtime"
	"slices"
	"strings"
	"sync"
	"weak"

	"github.com/turnstone-mq/turnstone/broker/internal/auth/devicepolicy"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
)

// rights are what a login source has given to an external user, which the catalogue does not have. They are immutable, and peers with equal
// rights share them. Roles are kept as names, so a change of a role applies at once.
type rights struct {
	storedRights
	text   string // storedRights in JSON
	byMode bool   // some of the Topics apply only in some modes

	mu     sync.Mutex
	byHost map[string]compiledRights // guarded by mu
}

// storedRights are a part of the Identity in a session. The names of the fields are on disk.
type storedRights struct {
	// Member is the user's name, if the patterns in the users of roles apply that begin with MemberPrefix.
	Member       string `json:"m,omitempty"`
	MemberPrefix string `json:"mp,omitempty"`

	Roles      []string    `json:"r,omitempty"`
	Tags       []string    `json:"g,omitempty"`
	Scopes     []Scope     `json:"s,omitempty"`
	Topics     []TopicRule `json:"t,omitempty"`
	TopicHosts []string    `json:"h,omitempty"` // the virtual hosts in which Topics apply
	Delegated  bool        `json:"d,omitempty"` // see delegation.go

	// A device has only these, and TopicHosts; see device.go.
	Device bool                 `json:"v,omitempty"`
	Grants []devicepolicy.Grant `json:"p,omitempty"`
}

// compiledRights are rights in one virtual host, with the state of the host that they were compiled for.
type compiledRights struct {
	roles      *roles
	keepsDots  bool
	permission *permission // nil for none
}

const (
	// maxRightsBytes bounds the text of rights, which every session of their user stores.
	maxRightsBytes = 32 << 10
	// rightsMemoryFactor estimates the memory of decoded and compiled rights, as a multiple of their text.
	rightsMemoryFactor = 8
)

// noRights allow nothing.
var noRights = new(rights)

// memory estimates the bytes of rights that no other peer shares.
func (r *rights) memory() int {
	if r == nil {
		return 0
	}
	return rightsMemoryFactor * len(r.text)
}

// A rightsTable finds the rights that are in use, by their text. The zero value is ready for use.
type rightsTable struct {
	mu     sync.Mutex
	byText map[string]weak.Pointer[rights] // guarded by mu
}

// of returns the rights with a text; noRights if that cannot be read.
func (t *rightsTable) of(text string) *rights {
	t.mu.Lock()
	r := t.byText[text].Value()
	t.mu.Unlock()
	if r != nil {
		return r
	}
	r = &rights{text: strings.Clone(text)}
	if json.Unmarshal([]byte(text), &r.storedRights) != nil {
		return noRights
	}
	r.byMode = r.Device || slices.ContainsFunc(r.Topics, func(t TopicRule) bool { return t.Modes != 0 })

	t.mu.Lock()
	defer t.mu.Unlock()
	if first := t.byText[text].Value(); first != nil {
		return first
	}
	if t.byText == nil {
		t.byText = make(map[string]weak.Pointer[rights])
	}
	t.byText[r.text] = weak.Make(r)
	runtime.AddCleanup(r, t.forget, r.text)
	return r
}

// forget removes the entry of rights that are no longer in use.
func (t *rightsTable) forget(text string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byText[text].Value() == nil { // otherwise they are in use again
		delete(t.byText, text)
	}
}

// permissionOfLocked returns the permission that rights give in a virtual host; nil if they give none. The result is the same until the
// host's roles change.
func (a *Authority) permissionOfLocked(r *rights, host string) *permission {
	if r == noRights {
		return nil
	}
	now := compiledRights{roles: a.roles[host], keepsDots: a.keepsDots[host]}
	r.mu.Lock()
	defer r.mu.Unlock()
	if c, ok := r.byHost[host]; ok && c.roles == now.roles && c.keepsDots == now.keepsDots {
		return c.permission
	}
	if now.permission = scopesIn(r.Scopes, host, now.keepsDots); r.Device {
		now.permission = r.devicePermission(host, a.config().MQTT.Exchange, now.keepsDots)
	}
	if of := r.rolesIn(host, now.roles); len(of) > 0 {
		now.permission = combine(a.config().MQTT.Exchange, now.permission, of)
	}
	if now.permission == nil && r.Delegated {
		now.permission = &permission{expressions: nothing.expressions}
	}
	if now.permission == nil {
		return nil // not remembered: the admin API asks about every virtual host
	}
	if now.permission.rights = r; r.byHost == nil {
		r.byHost = make(map[string]compiledRights)
	}
	r.byHost[host] = now
	return now.permission
}

// credentialRole is the name under which refusals cite the topic rules of a credential.
const credentialRole = "acl of the credential"

// rolesIn returns the roles that rights have in a virtual host, whose roles may be nil. The credential's own topic rules come first.
func (r *rights) rolesIn(host string, all *roles) (of []*role) {
	if len(r.Topics) > 0 && slices.Contains(r.TopicHosts, host) {
		own := &role{name: credentialRole, expressions: nothing.expressions}
		for _, t := range r.Topics {
			added := roleRule{rule: rule{filter: newTemplate(t.Filter), publish: t.Publish, subscribe: t.Subscribe}, deny: t.Deny, modes: t.Modes}
			if t.Exact {
				added.exact = t.Filter
			}
			own.rules = append(own.rules, added)
		}
		of = append(of, own)
	}
	if all == nil {
		return of
	}
	var granted []*role
	for _, role := range all.list {
		if _, has := slices.BinarySearch(r.Roles, role.name); has || r.Member != "" && slices.ContainsFunc(role.users, r.isNamedBy) {
			granted = append(granted, role)
		}
	}
	return append(of, all.resolve(nil, granted)...)
}

// isNamedBy reports whether a pattern in the users of a role applies.
func (r *rights) isNamedBy(parts []string) bool {
	return strings.HasPrefix(parts[0], r.MemberPrefix) && matchesParts(parts, r.Member)
}

// hostScopes are the scopes of a credential in one virtual host.
type hostScopes struct {
	list      []Scope
	keepsDots bool
}

// scopesIn returns the permission that scopes give in a virtual host; nil if none of them is for it.
func scopesIn(all []Scope, host string, keepsDots bool) *permission {
	s, restrictsKeys := &hostScopes{keepsDots: keepsDots}, false
	for _, scope := range all {
		if scope.VirtualHost.matches(host) {
			scope.Name, scope.Key = scope.Name.in(host), scope.Key.in(host)
			s.list, restrictsKeys = append(s.list, scope), restrictsKeys || scope.Action != ActionConfigure && !slices.Equal(scope.Key, AnyText)
		}
	}
	if len(s.list) == 0 {
		return nil
	}
	p := &permission{expressions: expressions{s.names(ActionConfigure), s.names(ActionWrite), s.names(ActionRead)}}
	if restrictsKeys {
		p.scopes = s
	}
	return p
}

func (s *hostScopes) names(action Action) expression {
	return func(name string) bool {
		return slices.ContainsFunc(s.list, func(scope Scope) bool { return scope.Action == action && scope.Name.matches(name) })
	}
}

// allows reports whether a scope allows an operation on a topic, or on a filter, in MQTT form.
func (s *hostScopes) allows(q *question, exchange, subject string) bool {
	action, needsOpenEnd := ActionWrite, false
	switch q {
	case &subscribing:
		action = ActionRead
	case &publishingAll:
		subject, needsOpenEnd = literalBeginning(subject)
	}
	key := keyOf(subject)
	if s.keepsDots {
		key = topic.KeepDots.Key(subject)
	}
	return slices.ContainsFunc(s.list, func(scope Scope) bool {
		return scope.Action == action && scope.Name.matches(exchange) && scope.Key.matches(key) && (!needsOpenEnd || scope.Key.isOpenEnded())
	})
}

// AnyText is the Pattern that matches everything.
var AnyText = Pattern{"", ""}

func (p Pattern) matches(text string) bool { return len(p) > 0 && matchesParts(p, text) }

// isOpenEnded reports whether a pattern ends with a wildcard.
func (p Pattern) isOpenEnded() bool { return len(p) > 1 && p[len(p)-1] == "" }

// in returns the pattern with the name of a virtual host in the place of its placeholder.
func (p Pattern) in(host string) Pattern {
	if !slices.ContainsFunc(p, func(part string) bool { return strings.Contains(part, hostPlaceholder) }) {
		return p
	}
	named := make(Pattern, len(p))
	for i, part := range p {
		named[i] = strings.ReplaceAll(part, hostPlaceholder, host)
	}
	return named
}
