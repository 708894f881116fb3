package activemq

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/model/reserved"
	regular "github.com/turnstone-mq/turnstone/broker/internal/platform/pattern"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// rights are what a group may do.
type rights struct {
	configure, write, read []rule // about queues
	publish, subscribe     []rule // about topics
	replies                bool   // it may send to temporary destinations
	requests               bool   // it may create temporary destinations, and consume from its own
}

// allRights are the rights in a broker without authorization.
func allRights() rights {
	all := []rule{{everything, true}}
	return rights{all, all, all, all, all, true, true}
}

// allUsers is the group that every user has.
const allUsers = "*"

// anonymous is the user whose rights clients without a name have.
const anonymous = "anonymous"

// grant adds the users. RolesOf returns the names of the roles for a user's groups.
func (i *importer) grant(rolesOf func(groups []string) []string) error {
	a := &i.out.Config.Auth
	if a.Anonymous = "never"; i.guest != nil && !i.isLocked {
		if u := i.users[anonymous]; u != nil {
			i.out.Skip(u.at, "the name %s is reserved for clients without a name: the user is left out, so give it another name", anonymous)
		}
		i.users[anonymous], a.Anonymous = i.guest, "always"
		if i.anyName {
			a.UnknownUsers = anonymous
		}
	}
	for _, name := range slices.Sorted(maps.Keys(i.users)) {
		u := i.users[name]
		spec := object.UserSpec{NoPassword: u.password == "" && u.hash == "", PasswordHash: u.hash}
		if u.password != "" {
			var err error
			if spec.PasswordHash, err = auth.Hash(u.password); err != nil {
				return fmt.Errorf("hash the password of user %q: %w", name, err)
			}
		}
		if !i.add(u.at, object.KindUser, name, spec) || i.isLocked {
			continue
		}
		var permission object.PermissionSpec
		for _, role := range rolesOf(slices.Compact(slices.Sorted(slices.Values(u.groups)))) {
			permission.Roles = append(permission.Roles, object.RoleAssignment{Name: role})
		}
		if len(permission.Roles) == 0 {
			i.out.Translate(u.at, "no group of user %q has a right, so it can only connect", name)
		}
		i.add(u.at, object.KindPermission, name, permission)
	}
	return nil
}

// role adds the role of some groups, and returns its name. Rights that exceed the length of an expression take several roles.
func (i *importer) role(groups []string, r rights) (names []string) {
	name := "group " + strings.Join(groups, ",") // no group has a comma
	if slices.Equal(groups, []string{allUsers}) {
		name = "all users"
	}
	var replies, requests []string
	if r.replies {
		replies = []string{`temp-queue/.+`, `amq\.direct`}
	}
	if r.requests {
		requests = []string{`temp-(queue|topic)/.+`}
	}
	configure, write, read := i.parts(name, r.configure, requests), i.parts(name, r.write, replies), i.parts(name, r.read, nil)
	topics := topicRules(r.publish, r.subscribe)
	for n := 1; len(configure)+len(write)+len(read)+len(topics) > 0; n++ {
		spec := object.RoleSpec{Users: []string{}, Configure: shift(&configure), Write: shift(&write), Read: shift(&read), Topics: topics}
		part := name
		if topics = nil; n > 1 {
			part = fmt.Sprintf("part %d of %s", n, name)
		}
		if i.add(name, object.KindRole, part, spec) {
			names = append(names, part)
		}
	}
	return names
}

func shift(list *[]string) (first string) {
	if len(*list) > 0 {
		first, *list = (*list)[0], (*list)[1:]
	}
	return first
}

// parts returns expressions that together match the queues which the rules allow, and some further names.
func (i *importer) parts(role string, rules []rule, further []string) (parts []string) {
	alternatives, ok := expressions(rules, reserved.Prefixes)
	fits := func(alternatives ...string) bool { return len(anchored(alternatives)) <= regular.MaxLength }
	if !ok || slices.ContainsFunc(alternatives, func(a string) bool { return !fits(a) }) {
		i.out.Skip(role, "its rights on queues have too many exceptions, so some are left out: add them with \"turnstone roles set\"")
	}
	var part []string
	for _, a := range slices.Concat(alternatives, further) {
		if !ok || !fits(a) {
			continue
		}
		if !fits(append(part, a)...) {
			parts, part = append(parts, anchored(part)), nil
		}
		part = append(part, a)
	}
	if len(part) > 0 {
		parts = append(parts, anchored(part))
	}
	return parts
}

// topicRules returns the rules of a role. It leaves out denials that no later rule would overcome.
func topicRules(publish, subscribe []rule) []object.RoleRule {
	convert := func(rules []rule, as object.RoleRule) (out []object.RoleRule) {
		for n, r := range rules {
			filter, isExact := r.filter()
			matters := slices.ContainsFunc(rules[n+1:], func(o rule) bool { return o.allows && o.overlaps(r.pattern) })
			if as.Filter, as.Deny = filter, !r.allows; (r.allows && isExact || !r.allows && matters) && !slices.Contains(out, as) {
				out = append(out, as)
			}
		}
		return out
	}
	if slices.EqualFunc(publish, subscribe, func(a, b rule) bool { return a.allows == b.allows && a.key() == b.key() }) {
		return convert(publish, object.RoleRule{Publish: true, Subscribe: true})
	}
	return append(convert(publish, object.RoleRule{Publish: true}), convert(subscribe, object.RoleRule{Subscribe: true})...)
}

// checkGrant reports the names of a pattern for which no role can have rights.
func (i *importer) checkGrant(at *element, p pattern, forQueues, forTopics bool) {
	if forQueues && reserved.Is(p.key()) {
		i.out.Skip(at, "such names of queues are the broker's own, so no one gets rights for them: rename the queues")
	}
	if _, isExact := p.filter(); forTopics && !isExact {
		i.out.Skip(at, "the rules for topics cannot have +, #, %%u or %%c in a word, so no one gets rights for these topics: rename them")
	}
}

// open admits every client with all rights, as a broker without authentication does.
func (i *importer) open(at any) error {
	if i.isLocked {
		return i.grant(nil)
	}
	i.out.Config.Auth.Anonymous, i.out.Config.Auth.UnknownUsers = "always", anonymous
	i.out.Translate(at, "there is no authentication, so every client may use all queues and topics: to end that, add users and set auth.anonymous to never")
	return nil
}
