package dynsec

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/object"
)

func createRole(e *edit, a *arguments) error { return roles.create(e, a, a.fillRole) }

func modifyRole(e *edit, a *arguments) error {
	err := roles.change(e, a, a.fillRole)
	if errors.Is(err, roles.notFound()) {
		return failure("Role does not exist")
	}
	return err
}

// fillRole sets the fields of a role that the arguments have. An invalid ACL is an error, because it may be a denial.
func (a *arguments) fillRole(r *object.RoleSpec) error {
	a.setTexts(&r.DisplayName, &r.Description)
	r.NoWildcards = !a.AllowWildcardSubs.or(!r.NoWildcards)
	if err := cmp.Or(a.AllowWildcardSubs.optional("allowwildcardsubs"), a.ACLs.optional("acls")); err != nil || !a.ACLs.set {
		return err
	}
	matches := make(map[aclKey]object.RuleMatch) // editors send back what they have read, which must not weaken a rule of the admin API
	for _, rule := range splitRules(r.Topics) {
		matches[keyOf(rule)] = rule.Match
	}
	var rules []object.RoleRule
	for _, entry := range a.ACLs.value {
		rule, err := entry.rule()
		if err != nil {
			return fmt.Errorf("%w: %.40q for %.200q", err, entry.ACLType.value, entry.Topic.value)
		}
		if match, known := matches[keyOf(rule)]; known {
			rule.Match = match
		}
		rules = append(rules, rule)
	}
	return setRules(r, rules)
}

func setRules(r *object.RoleSpec, rules []object.RoleRule) error {
	if len(rules) == 0 && len(r.Topics) > 0 && r.Write+r.Read != "" {
		return errors.New("without an ACL, write and read of this role would allow all topics: change it through the admin API")
	}
	r.Topics = rules
	return nil
}

func (a *arguments) acl() acl {
	return acl{ACLType: a.ACLType, Topic: a.Topic, Priority: a.Priority, Allow: a.Allow}
}

func addRoleACL(e *edit, a *arguments) error {
	return roles.change(e, a, func(r *object.RoleSpec) error {
		added, err := a.acl().rule()
		if err != nil {
			return err
		}
		if slices.ContainsFunc(splitRules(r.Topics), keyOf(added).identifies) {
			return failure("ACL with this topic already exists")
		}
		return setRules(r, append(r.Topics, added))
	})
}

func removeRoleACL(e *edit, a *arguments) error {
	return roles.change(e, a, func(r *object.RoleSpec) error {
		removed, err := a.acl().rule()
		if err != nil {
			return err
		}
		rules := splitRules(r.Topics)
		if !slices.ContainsFunc(rules, keyOf(removed).identifies) {
			return failure("ACL not found")
		}
		return setRules(r, slices.DeleteFunc(rules, keyOf(removed).identifies))
	})
}

type roleData struct {
	Rolename string `json:"rolename"`
	texts
	AllowWildcardSubs bool      `json:"allowwildcardsubs"`
	ACLs              []aclData `json:"acls"`
}

func describeRole(o object.Object) roleData {
	r := specOf[object.RoleSpec](o)
	return roleData{Rolename: o.Name, texts: texts{r.DisplayName, r.Description}, AllowWildcardSubs: !r.NoWildcards, ACLs: describeRules(r.Topics)}
}

func getRole(e *edit, a *arguments) error {
	found, err := roles.find(e, a.names)
	if err != nil {
		return err
	}
	e.data = map[string]any{"role": describeRole(e.get(roleKey(found.Name)))}
	return nil
}

func listRoles(e *edit, a *arguments) error {
	list(e, a, "roles", object.KindRole, roles.nameOf, describeRole)
	return nil
}
