package emqx

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Access rules are roles. The roles have no patterns of users, which would open the virtual host to superusers' and other tenants' names
// too: the permission of each ordinary user names them.
const (
	groupRole      = "emqx" // it has the roles for all users
	userRolePrefix = "emqx-user:"
	allRole        = "emqx-all"
	fileRolePrefix = "emqx-file:" // the file's rules for one user, in their order among the rules for all
	fileRole       = "emqx-file"
	noMatchRole    = "emqx-no-match"
)

// The priorities of the roles are EMQX's order.
const (
	userPriority = -1 - iota
	allPriority
	fileUserPriority
	filePriority
	noMatchPriority
)

// roleOf returns the name of a user's role.
func roleOf(prefix, user string) string {
	if catalog.CheckName(prefix+user) != nil {
		return fmt.Sprintf("%s%x", prefix, sha256.Sum256([]byte(user)))
	}
	return prefix + user
}

// withAccessRules returns a permission to which the access rules apply, or do not.
func withAccessRules(p object.PermissionSpec, user string, apply bool) object.PermissionSpec {
	own := []object.RoleAssignment{{Name: groupRole}, {Name: roleOf(userRolePrefix, user)}, {Name: roleOf(fileRolePrefix, user)}}
	p.Roles = slices.DeleteFunc(slices.Clone(p.Roles), func(a object.RoleAssignment) bool { return slices.Contains(own, a) })
	if apply {
		p.Roles = append(p.Roles, own...)
	}
	return p
}

// An accessRule is a rule of the built-in database.
type accessRule struct {
	Topic      string `json:"topic"`
	Permission string `json:"permission"`
	Action     string `json:"action"`
	QoS        []int  `json:"qos,omitempty"`
	Retain     any    `json:"retain,omitempty"`
	isForAll   bool   // the file says all in place of topics, which includes the topics that begin with $
}

// exactPrefix begins a topic that is compared as text.
const exactPrefix = "eq "

// wildcardProbe is a topic that only a subscription of nothing but wildcards matches. An exact rule cannot name every group of a shared
// subscription, so a denial of this topic extends the ban on # to $share/GROUP/#.
var wildcardProbe = strings.Repeat("emqx-eq/", 15) + "emqx-eq"

var (
	commonName       = object.CertificatePlaceholder(object.AttributeCommonName)
	toPlaceholders   = strings.NewReplacer("${username}", "%u", "${clientid}", "%c", "${cert_common_name}", commonName)
	fromPlaceholders = strings.NewReplacer("%u", "${username}", "%c", "${clientid}", commonName, "${cert_common_name}")
)

func (a accessRule) check() error {
	hasEveryQoS := slices.Contains(a.QoS, 0) && slices.Contains(a.QoS, 1) && slices.Contains(a.QoS, 2)
	switch {
	case a.Permission != "allow" && a.Permission != "deny":
		return invalid("permission must be allow or deny")
	case !slices.Contains([]string{"publish", "subscribe", "all"}, a.Action):
		return invalid("action must be publish, subscribe or all")
	case a.QoS != nil && !hasEveryQoS || a.Retain != nil && a.Retain != "all":
		return invalid("Turnstone does not support rules for some QoS or retain flag: leave out qos and retain, and limit both in a topic policy")
	case strings.Contains(a.Topic, "%u") || strings.Contains(a.Topic, "%c"):
		return invalid("topic %.200q: write ${username} and ${clientid} in place of %%u and %%c", a.Topic)
	case !strings.HasPrefix(a.Topic, exactPrefix) && strings.Contains(toPlaceholders.Replace(a.Topic), "${"):
		return invalid("topic %.200q: the placeholders are ${username}, ${clientid} and ${cert_common_name}", a.Topic)
	}
	return nil
}

// translateRules returns the rules of a role.
func translateRules(rules []accessRule) (out []object.RoleRule, _ error) {
	for _, a := range rules {
		if err := a.check(); err != nil {
			return nil, err
		}
		t := object.RoleRule{Deny: a.Permission == "deny", Publish: a.Action != "subscribe", Subscribe: a.Action != "publish"}
		var isExact bool
		if t.Filter, isExact = strings.CutPrefix(a.Topic, exactPrefix); !isExact {
			t.Filter = toPlaceholders.Replace(a.Topic)
		} else if strings.ContainsAny(t.Filter, "+#") {
			// No topic has a wildcard. A role asks its exact rules first, so they must not outrank a rule that precedes them.
			t.Match, t.Publish = object.MatchExact, false
			isDecided := slices.ContainsFunc(out, func(earlier object.RoleRule) bool {
				return decides(earlier, t.Filter) && (!t.Deny || !earlier.Deny) // an earlier denial may spare some clients
			})
			if !t.Subscribe || isDecided {
				continue
			}
		}
		if t.Deny && a.isForAll {
			t.Match = object.MatchCovering
		}
		out = append(out, t)
		if t.Deny && t.Match == object.MatchExact && t.Filter == "#" {
			out = append(out, object.RoleRule{Filter: wildcardProbe, Subscribe: true, Deny: true})
		}
	}
	return out, nil
}

// decides reports whether a rule covers a subscription. A denial with a placeholder counts if it may do so for some client.
func decides(rule object.RoleRule, subscription string) bool {
	if !rule.Subscribe || rule.Match == object.MatchExact {
		return false
	}
	levels, asked := strings.Split(rule.Filter, "/"), strings.Split(subscription, "/")
	if rule.Match != object.MatchCovering && strings.HasPrefix(subscription, "$") && (levels[0] == "#" || levels[0] == "+") {
		return false
	}
	for i, level := range levels {
		isAny := level == "+" || rule.Deny && fromPlaceholders.Replace(level) != level
		if level == "#" {
			return true
		} else if i == len(asked) || asked[i] == "#" || !isAny && level != asked[i] {
			return false
		}
	}
	return len(levels) == len(asked)
}

func showAccessRules(role object.RoleSpec) []accessRule {
	rules := []accessRule{}
	for _, t := range role.Topics {
		if t.Filter == wildcardProbe {
			continue
		}
		a := accessRule{Topic: fromPlaceholders.Replace(t.Filter), Permission: "allow", Action: "all"}
		if t.Deny {
			a.Permission = "deny"
		}
		if t.Match == object.MatchExact {
			a.Topic = exactPrefix + t.Filter
		}
		if !t.Publish {
			a.Action = "subscribe"
		} else if !t.Subscribe {
			a.Action = "publish"
		}
		rules = append(rules, a)
	}
	return rules
}

// putRole returns the change that stores a role with rules.
func (r *request) putRole(name string, priority int, rules []accessRule) (object.Change, error) {
	topics, err := translateRules(rules)
	return entry[object.RoleSpec]{Key: r.key(object.KindRole, name), spec: object.RoleSpec{Priority: priority, Topics: topics}}.put(), err
}

// subject makes the access rules apply to an account, unless it is a superuser or an API key.
func (r *request) subject(a account) error {
	if a.role() != "" || a.isSuperuser() || slices.Contains(a.permission.spec.Roles, object.RoleAssignment{Name: groupRole}) {
		return nil
	}
	a.permission.spec = withAccessRules(a.permission.spec, a.Name, true)
	return r.apply(a.permission.replace())
}

// subjectNamed is subject for the user that a rule names, who need not exist.
func (r *request) subjectNamed(name string) error {
	u, noUser := load[object.UserSpec](r, object.KindUser, name)
	p, noPermission := load[object.PermissionSpec](r, object.KindPermission, name)
	if cmp.Or(noUser, noPermission) == nil {
		return r.subject(account{u, p})
	}
	return nil
}

// subjectAll is subject for the accounts that may use only the exchange of MQTT, as the users of an earlier version's API do.
func (r *request) subjectAll() error {
	all, err := r.accounts()
	if err != nil {
		return err
	}
	for _, a := range slices.Collect(all) {
		if p := a.permission.spec; p.Write == r.topics && p.Read == r.topics {
			if err := r.subject(a); err != nil {
				return err
			}
		}
	}
	return nil
}

// maxAtomicChanges is how many changes a request with a condition may have.
const maxAtomicChanges = 1000

// applyRules changes roles as a whole or not at all. A larger request is applied in portions, after a dry run has passed.
func (r *request) applyRules(changes ...object.Change) error {
	group, _ := load[object.RoleSpec](r, object.KindRole, groupRole) // it may be missing
	for _, name := range []string{allRole, fileRole, noMatchRole} {
		if a := (object.RoleAssignment{Name: name}); !slices.Contains(group.spec.Roles, a) {
			group.spec.Roles = append(group.spec.Roles, a)
		}
	}
	if len(changes) < maxAtomicChanges {
		return r.apply(append(changes, group.replace())...)
	}
	if err := r.apply(group.replace()); err != nil {
		return err
	}
	results, err := r.service.Apply(r.Context(), r.caller, "", slices.Clone(changes), hub.ApplyOptions{DryRun: true})
	if err = cmp.Or(err, management.RefusalIn(results)); err != nil {
		return err
	}
	return r.apply(changes...)
}

// applyForAll is applyRules for rules that concern all users.
func (r *request) applyForAll(changes ...object.Change) error {
	if err := r.applyRules(changes...); err != nil {
		return err
	}
	return r.subjectAll()
}

// loadRole returns the role with a name, or an empty role if there is none. It fails unless the caller has the right to monitor.
func (r *request) loadRole(name string) (entry[object.RoleSpec], error) {
	role, _ := load[object.RoleSpec](r, object.KindRole, name) // it may be missing
	return role, r.caller.Require(management.Monitoring)
}

func getAccessSettings(r *request) (any, error) {
	role, err := r.loadRole(noMatchRole)
	settings := fields{"no_match": "allow", "deny_action": "ignore", "cache": fields{"enable": false}}
	if len(role.spec.Topics) > 0 {
		settings["no_match"] = "deny"
	}
	return settings, err
}

func putAccessSettings(r *request) (any, error) {
	var in struct {
		NoMatch    string `json:"no_match"`
		DenyAction string `json:"deny_action"`
		Cache      fields `json:"cache"` // every change applies at once
	}
	if err := r.decode(management.Administrator, &in); err != nil {
		return nil, err
	}
	role := entry[object.RoleSpec]{Key: r.key(object.KindRole, noMatchRole), spec: object.RoleSpec{Priority: noMatchPriority}}
	switch {
	case in.DenyAction != "" && in.DenyAction != "ignore":
		return nil, invalid("deny_action must be ignore: mqtt.publish in the configuration decides whether a refused publisher is disconnected")
	case in.NoMatch == "deny":
		role.spec.Topics = []object.RoleRule{{Filter: "#", Publish: true, Subscribe: true, Deny: true, Match: object.MatchCovering}}
	case in.NoMatch != "allow":
		return nil, invalid("no_match must be allow or deny")
	}
	if err := r.applyForAll(role.put()); err != nil {
		return nil, err
	}
	return getAccessSettings(r)
}

func getRulesForAll(r *request) (any, error) {
	role, err := r.loadRole(allRole)
	return fields{"rules": showAccessRules(role.spec)}, err
}

func putRulesForAll(r *request) (any, error) {
	var in struct {
		Rules []accessRule `json:"rules"`
	}
	if err := r.decode(management.Administrator, &in); err != nil {
		return nil, err
	}
	change, err := r.putRole(allRole, allPriority, in.Rules)
	if err != nil {
		return nil, err
	}
	return nil, r.applyForAll(change)
}

func deleteRulesForAll(r *request) (any, error) {
	return nil, r.apply(deletion(r.key(object.KindRole, allRole)))
}

// userRules are the rules of one user.
type userRules struct {
	User  string       `json:"username"`
	Rules []accessRule `json:"rules"`
}

func showUserRules(role entry[object.RoleSpec]) *userRules {
	if user, ok := strings.CutPrefix(role.Name, userRolePrefix); ok {
		return &userRules{user, showAccessRules(role.spec)}
	}
	return nil
}

func listUserRules(r *request, roles iter.Seq[entry[object.RoleSpec]]) (any, error) {
	return pageOf(r, management.Map(roles, showUserRules), func(u *userRules) bool {
		return u != nil && strings.Contains(u.User, r.query.Get("like_username"))
	})
}

func getUserRules(r *request) (any, error) {
	role, err := load[object.RoleSpec](r, object.KindRole, roleOf(userRolePrefix, r.args[0]))
	return userRules{r.args[0], showAccessRules(role.spec)}, err
}

func createUserRules(r *request) (any, error) {
	var in []userRules
	if err := r.decode(management.Administrator, &in); err != nil {
		return nil, err
	}
	for _, u := range in {
		if _, err := load[object.RoleSpec](r, object.KindRole, roleOf(userRolePrefix, u.User)); err == nil {
			return nil, exists("the list of rules of user", u.User)
		}
	}
	return nil, r.storeUserRules(in...)
}

func putUserRules(r *request) (any, error) {
	in := userRules{User: r.args[0]}
	if err := r.decode(management.Administrator, &in); err != nil {
		return nil, err
	}
	if in.User != r.args[0] {
		return nil, invalid("username must be the name in the path")
	}
	return nil, r.storeUserRules(in)
}

func (r *request) storeUserRules(users ...userRules) error {
	var changes []object.Change
	for _, u := range users {
		if u.User == "" {
			return invalid("username is required")
		}
		change, err := r.putRole(roleOf(userRolePrefix, u.User), userPriority, u.Rules)
		if err != nil {
			return err
		}
		changes = append(changes, change)
	}
	err := r.applyRules(changes...)
	for i := 0; i < len(users) && err == nil; i++ {
		err = r.subjectNamed(users[i].User)
	}
	return err
}

func deleteUserRules(r *request) (any, error) {
	return nil, r.remove(object.KindRole, roleOf(userRolePrefix, r.args[0]))
}

// deletionsOfRoles returns the deletions of the roles whose names have a prefix.
func (r *request) deletionsOfRoles(prefix string) (changes []object.Change, _ error) {
	roles, err := loadAll[object.RoleSpec](r, object.KindRole, management.Administrator)
	if err != nil {
		return nil, err
	}
	for role := range roles {
		if strings.HasPrefix(role.Name, prefix) {
			changes = append(changes, deletion(role.Key))
		}
	}
	return changes, nil
}

func clearAccessRules(r *request) (any, error) {
	changes, err := r.deletionsOfRoles(userRolePrefix)
	if err != nil {
		return nil, err
	}
	return nil, r.apply(append(changes, deletion(r.key(object.KindRole, allRole)))...)
}

func listClientRules(r *request) (any, error) {
	if err := r.caller.Require(management.Monitoring); err != nil {
		return nil, err
	}
	return pageOf(r, slices.Values([]fields{}), nil)
}

func refuseClientRules(r *request) (any, error) {
	return nil, cmp.Or(r.caller.Require(management.Administrator),
		invalid("Turnstone does not support rules for a client id, which any client can choose: write them for the user, or for all with ${clientid}"))
}
