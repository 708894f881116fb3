package dynsec

import (
	"cmp"
	"slices"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/object"
)

func createGroup(e *edit, a *arguments) error { return groups.create(e, a, e.fillGroup(a)) }

func (e *edit) fillGroup(a *arguments) func(*object.RoleSpec) error {
	return func(g *object.RoleSpec) (err error) {
		a.setTexts(&g.DisplayName, &g.Description)
		g.Roles, err = roles.replace(e, g.Roles, a.Roles)
		return err
	}
}

func modifyGroup(e *edit, a *arguments) error {
	if err := cmp.Or(groups.change(e, a, e.fillGroup(a)), a.Clients.optional("clients")); err != nil || !a.Clients.set {
		return err
	}
	group, stays := groupPrefix+a.Groupname.value, map[string]bool{anonymousUser: true}
	for _, n := range a.Clients.value {
		priority, err := priorityOf(n.Priority, noPriority)
		if err = cmp.Or(e.findClient(n), err); err != nil {
			return err
		}
		user, wanted := n.Username.value, object.RoleAssignment{Name: group, Priority: priority}
		if all := e.assignments(user); !stays[user] && !slices.Contains(all, wanted) {
			e.setAssignments(user, append(without(all, group), wanted))
		}
		stays[user] = true
	}
	for _, user := range e.holders(object.KindPermission, group) {
		if !stays[user] {
			e.setAssignments(user, without(e.assignments(user), group))
		}
	}
	slices.Reverse(e.changes) // former members leave before the group gains roles
	return nil
}

func deleteGroup(e *edit, a *arguments) error {
	if contains(e.assignments(anonymousUser), groupPrefix+a.Groupname.value) {
		return failure("Deleting the anonymous group is forbidden")
	}
	return groups.delete(e, a)
}

func addGroupRole(e *edit, a *arguments) error {
	return groups.change(e, a, func(g *object.RoleSpec) error {
		added, err := roles.find(e, a.names)
		if err == nil && contains(g.Roles, added.Name) {
			return failure("Group is already in this role")
		}
		g.Roles = append(g.Roles, added)
		return err
	})
}

func removeGroupRole(e *edit, a *arguments) error {
	return groups.change(e, a, func(g *object.RoleSpec) (err error) {
		g.Roles, err = roles.remove(e, g.Roles, a.names)
		return err
	})
}

func setAnonymousGroup(e *edit, a *arguments) error {
	group, err := groups.find(e, a.names)
	if err != nil {
		return err
	}
	if !e.exists(userKey(anonymousUser)) {
		e.put(userKey(anonymousUser), object.UserSpec{})
	}
	e.setAssignments(anonymousUser, append(slices.DeleteFunc(e.assignments(anonymousUser), groups.has), group))
	return nil
}

func getAnonymousGroup(e *edit, _ *arguments) error {
	name := ""
	if all := groups.describe(e.assignments(anonymousUser)); len(all) > 0 {
		name = all[0].Groupname
	}
	e.data = map[string]any{"group": map[string]string{"groupname": name}}
	return nil
}

type groupData struct {
	Groupname string `json:"groupname"`
	texts
	Clients []memberData     `json:"clients"`
	Roles   []assignmentData `json:"roles"`
}

type memberData struct {
	Username string `json:"username"`
}

func describeGroup(o object.Object, users []string) groupData {
	g := specOf[object.RoleSpec](o)
	d := groupData{texts: texts{g.DisplayName, g.Description}, Clients: []memberData{}, Roles: roles.describe(g.Roles)}
	d.Groupname, _ = groups.nameOf(o.Name)
	for _, user := range users {
		if name, is := clientName(user); is {
			d.Clients = append(d.Clients, memberData{name})
		}
	}
	return d
}

func getGroup(e *edit, a *arguments) error {
	found, err := groups.find(e, a.names)
	if err != nil {
		return err
	}
	e.data = map[string]any{"group": describeGroup(e.get(roleKey(found.Name)), e.holders(object.KindPermission, found.Name))}
	return nil
}

func listGroups(e *edit, a *arguments) error {
	members := sync.OnceValue(e.members)
	list(e, a, "groups", object.KindRole, groups.nameOf, func(o object.Object) groupData { return describeGroup(o, members()[o.Name]) })
	return nil
}

// members returns the users of all groups, by the name of the group's Role.
func (e *edit) members() map[string][]string {
	users := make(map[string][]string)
	for _, o := range e.all(object.KindPermission) {
		for _, a := range specOf[object.PermissionSpec](*o).Roles {
			if groups.has(a) && e.take(listedBytes) {
				users[a.Name] = append(users[a.Name], o.Name)
			}
		}
	}
	for _, names := range users {
		slices.Sort(names)
	}
	return users
}
