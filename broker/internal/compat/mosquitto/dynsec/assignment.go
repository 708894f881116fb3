package dynsec

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

const (
	groupPrefix = "group:"
	// noPriority is the priority of an assignment that names none.
	noPriority = -1
)

// A class is the roles or the groups. Both are Role objects, and are assigned in the same lists.
type class struct {
	noun     string // as errors have it
	key      string // of the name in JSON
	prefix   string // of the objects' names
	name     func(names) field[string]
	assigned failure // the client has it already
}

var (
	roles  = class{"Role", "rolename", "", func(n names) field[string] { return n.Rolename }, "Client already has this role"}
	groups = class{"Group", "groupname", groupPrefix, func(n names) field[string] { return n.Groupname }, "Client is already in this group"}
)

// nameOf returns the name that commands have for a Role, and whether that Role is in the class.
func (c class) nameOf(stored string) (string, bool) {
	name, isGroup := strings.CutPrefix(stored, groupPrefix)
	return name, isGroup == (c.prefix == groupPrefix) && stored != defaultsRole
}

func (c class) has(a object.RoleAssignment) bool {
	_, is := c.nameOf(a.Name)
	return is
}

// assignment returns the assignment of the role or group in some names, whether it exists or not.
func (c class) assignment(n names) (object.RoleAssignment, error) {
	priority, err := priorityOf(n.Priority, noPriority)
	a := object.RoleAssignment{Name: c.prefix + c.name(n).value, Priority: priority}
	if !c.has(a) {
		return a, fmt.Errorf("the name %q, and names that begin with %q, are reserved: choose another name for the role", defaultsRole, groupPrefix)
	}
	return a, cmp.Or(c.name(n).required(c.key), err)
}

// find is assignment for a role or group that must exist.
func (c class) find(e *edit, n names) (object.RoleAssignment, error) {
	a, err := c.assignment(n)
	if err == nil && !e.exists(roleKey(a.Name)) {
		err = c.notFound()
	}
	return a, err
}

func (c class) notFound() error { return failure(c.noun + " not found") }

// create creates the role or group of a command.
func (c class) create(e *edit, a *arguments, fill func(*object.RoleSpec) error) error {
	wanted, err := c.assignment(a.names)
	if err = cmp.Or(err, a.checkTexts()); err != nil {
		return err
	}
	if e.exists(roleKey(wanted.Name)) {
		return failure(c.noun + " already exists")
	}
	return e.changeRole(wanted.Name, fill)
}

// change changes the role or group of a command.
func (c class) change(e *edit, a *arguments, change func(*object.RoleSpec) error) error {
	found, err := c.find(e, a.names)
	if err != nil {
		return err
	}
	return e.changeRole(found.Name, change)
}

func (e *edit) changeRole(name string, change func(*object.RoleSpec) error) error {
	spec := specOf[object.RoleSpec](e.get(roleKey(name)))
	err := change(&spec)
	e.put(roleKey(name), spec)
	return err
}

func (c class) delete(e *edit, a *arguments) error {
	found, err := c.find(e, a.names)
	if err == nil {
		e.deleteRole(found.Name)
	}
	return err
}

// deleteRole deletes a Role after its assignments, so that a repetition completes an interrupted command.
func (e *edit) deleteRole(role string) {
	for _, user := range e.holders(object.KindPermission, role) {
		e.setAssignments(user, without(e.assignments(user), role))
	}
	for _, name := range e.holders(object.KindRole, role) {
		if spec := specOf[object.RoleSpec](e.get(roleKey(name))); name != role {
			spec.Roles = without(spec.Roles, role)
			e.put(roleKey(name), spec)
		}
	}
	e.delete(roleKey(role))
}

// holders returns the names of the permissions or roles that are assigned a role.
func (e *edit) holders(kind object.Kind, role string) (found []string) {
	assignment := append([]byte(`{"name":`), encode(role)...) // no other part of a stored spec begins so
	for _, o := range e.all(kind) {
		if bytes.Contains(o.Spec, assignment) {
			found = append(found, o.Name)
		}
	}
	slices.Sort(found)
	return found
}

func (c class) addClient(e *edit, a *arguments) error {
	added, err := c.find(e, a.names)
	if err = cmp.Or(e.findClient(a.names), err); err != nil {
		return err
	}
	all := e.assignments(a.Username.value)
	if contains(all, added.Name) {
		return c.assigned
	}
	e.setAssignments(a.Username.value, append(all, added))
	return nil
}

func (c class) removeClient(e *edit, a *arguments) error {
	if err := e.findClient(a.names); err != nil {
		return err
	}
	before := e.assignments(a.Username.value)
	after, err := c.remove(e, before, a.names)
	if len(after) < len(before) {
		e.setAssignments(a.Username.value, after)
	}
	return err
}

// remove returns assignments without a role or group. The admin API may have deleted that and left its assignments.
func (c class) remove(e *edit, from []object.RoleAssignment, n names) ([]object.RoleAssignment, error) {
	if a, err := c.assignment(n); err == nil && contains(from, a.Name) {
		return without(from, a.Name), nil
	}
	_, err := c.find(e, n)
	return from, err
}

// replace returns assignments with a list in place of the class's part of them. A missing list changes nothing.
func (c class) replace(e *edit, all []object.RoleAssignment, list field[[]names]) ([]object.RoleAssignment, error) {
	if list.invalid || slices.ContainsFunc(list.value, func(n names) bool { return !c.name(n).set }) {
		return nil, fmt.Errorf("'%ss' not an array or missing/invalid %s", strings.ToLower(c.noun), c.key)
	}
	if !list.set {
		return all, nil
	}
	all, seen := slices.DeleteFunc(all, c.has), make(map[string]bool)
	for _, n := range list.value {
		a, err := c.find(e, n)
		if err != nil {
			return nil, err
		}
		if !seen[a.Name] {
			all, seen[a.Name] = append(all, a), true
		}
	}
	return all, nil
}

// describe lists the class's part of some assignments, in the order of their evaluation.
func (c class) describe(all []object.RoleAssignment) []assignmentData {
	out := []assignmentData{}
	for _, a := range slices.SortedFunc(slices.Values(all), object.RoleAssignment.Compare) {
		name, is := c.nameOf(a.Name)
		if !is {
			continue
		}
		d := assignmentData{Rolename: name}
		if c.prefix == groupPrefix {
			d = assignmentData{Groupname: name}
		}
		if a.Priority != noPriority {
			d.Priority = &a.Priority
		}
		out = append(out, d)
	}
	return out
}

type assignmentData struct {
	Rolename  string `json:"rolename,omitempty"`
	Groupname string `json:"groupname,omitempty"`
	Priority  *int   `json:"priority,omitempty"`
}

// assignments returns the roles and groups of a user. A user without a permission begins with the default access.
func (e *edit) assignments(user string) []object.RoleAssignment {
	if !e.exists(permissionKey(user)) {
		return []object.RoleAssignment{{Name: defaultsRole}}
	}
	return specOf[object.PermissionSpec](e.get(permissionKey(user))).Roles
}

func (e *edit) setAssignments(user string, all []object.RoleAssignment) {
	spec := specOf[object.PermissionSpec](e.get(permissionKey(user)))
	spec.Roles = all
	e.put(permissionKey(user), spec)
}

func contains(all []object.RoleAssignment, name string) bool {
	return slices.ContainsFunc(all, func(a object.RoleAssignment) bool { return a.Name == name })
}

func without(all []object.RoleAssignment, name string) []object.RoleAssignment {
	return slices.DeleteFunc(slices.Clone(all), func(a object.RoleAssignment) bool { return a.Name == name })
}
