package dynsec

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// anonymousUser has the rights of clients without a name. It is no client: its deletion would lift their restrictions.
const anonymousUser = "anonymous"

var errAnonymous = fmt.Errorf("the name %q is reserved for clients without a user name: choose another name", anonymousUser)

func clientName(user string) (_ string, isClient bool) { return user, user != anonymousUser }

func (e *edit) findClient(n names) error {
	if name, is := clientName(n.Username.value); !is || !e.exists(userKey(name)) {
		return cmp.Or[error](n.Username.required("username"), failure("Client not found"))
	}
	return nil
}

func createClient(e *edit, a *arguments) error {
	name := a.Username.value
	switch err := cmp.Or(a.Username.required("username"), a.Password.optional("password"), a.ClientID.optional("client id"), a.checkTexts()); {
	case err != nil:
		return err
	case name == anonymousUser:
		return errAnonymous
	case e.exists(userKey(name)):
		return failure("Client already exists")
	}
	var u object.UserSpec
	if err := a.fillUser(&u); err != nil {
		return err
	}
	e.put(userKey(name), u)
	return e.assignLists(a)
}

func modifyClient(e *edit, a *arguments) error {
	if err := e.changeClient(a, a.fillUser); err != nil {
		return err
	}
	if a.Password.value != "" || a.ClientID.value != "" {
		e.outdatedLogins = a.Username.value
	}
	if a.Roles.set || a.Roles.invalid || a.Groups.set || a.Groups.invalid {
		return e.assignLists(a)
	}
	return nil
}

// fillUser sets the fields of a user that the arguments have.
func (a *arguments) fillUser(u *object.UserSpec) error {
	u.Password = a.Password.value
	a.setTexts(&u.DisplayName, &u.Description)
	if !a.ClientID.set {
		return nil
	}
	return bindClientID(u, a.ClientID.value)
}

// bindClientID allows a user only one client id, or with the empty id all.
func bindClientID(u *object.UserSpec, id string) error {
	switch {
	case id == "":
		u.ClientIDs = nil
	case strings.Contains(id, "*") || strings.Contains(id, "%u"):
		return errors.New("a client id with * or %u would be a pattern here: choose another id")
	default:
		u.ClientIDs = []string{id}
	}
	return nil
}

// assignLists gives a client the roles and groups that the arguments list.
func (e *edit) assignLists(a *arguments) error {
	all, err := roles.replace(e, e.assignments(a.Username.value), a.Roles)
	if err == nil {
		all, err = groups.replace(e, all, a.Groups)
	}
	e.setAssignments(a.Username.value, all)
	return err
}

// changeClient changes the user of a command. It keeps its password unless the change sets another.
func (e *edit) changeClient(a *arguments, change func(*object.UserSpec) error) error {
	if err := e.findClient(a.names); err != nil {
		return err
	}
	u := specOf[object.UserSpec](e.get(userKey(a.Username.value)))
	u.PasswordHash, u.Scram, u.Previous = "", nil, nil
	err := change(&u)
	e.put(userKey(a.Username.value), u)
	return err
}

func deleteClient(e *edit, a *arguments) error {
	if err := cmp.Or(e.findClient(a.names), e.mayChange(permissionKey(a.Username.value))); err != nil {
		return err
	}
	e.outdatedLogins = a.Username.value
	e.delete(userKey(a.Username.value)) // the catalogue keeps the last user
	return nil
}

func enableClient(e *edit, a *arguments) error {
	return e.changeClient(a, func(u *object.UserSpec) error { u.Disabled = false; return nil })
}

func disableClient(e *edit, a *arguments) error {
	e.outdatedLogins = a.Username.value
	return e.changeClient(a, func(u *object.UserSpec) error { u.Disabled = true; return nil })
}

func setClientPassword(e *edit, a *arguments) error {
	if a.Password.value == "" {
		return cmp.Or[error](a.Username.required("username"), a.Password.required("password"), failure("Empty password is not allowed"))
	}
	e.outdatedLogins = a.Username.value
	return e.changeClient(a, func(u *object.UserSpec) error { u.Password = a.Password.value; return nil })
}

func setClientID(e *edit, a *arguments) error {
	if err := a.ClientID.optional("client ID"); err != nil {
		return err
	}
	e.outdatedLogins = a.Username.value
	return e.changeClient(a, func(u *object.UserSpec) error { return bindClientID(u, a.ClientID.value) })
}

type clientData struct {
	Username string `json:"username"`
	ClientID string `json:"clientid,omitempty"`
	texts
	Disabled bool             `json:"disabled,omitempty"`
	Roles    []assignmentData `json:"roles"`
	Groups   []assignmentData `json:"groups"`
}

func (e *edit) describeClient(o object.Object) clientData {
	permission, _ := e.hub.Catalog().Get(permissionKey(o.Name))
	u, all := specOf[object.UserSpec](o), specOf[object.PermissionSpec](permission).Roles
	d := clientData{Username: o.Name, texts: texts{u.DisplayName, u.Description}, Disabled: u.Disabled, Roles: roles.describe(all), Groups: groups.describe(all)}
	if len(u.ClientIDs) == 1 {
		d.ClientID = u.ClientIDs[0]
	}
	return d
}

func getClient(e *edit, a *arguments) error {
	if err := e.findClient(a.names); err != nil {
		return err
	}
	e.data = map[string]any{"client": e.describeClient(e.get(userKey(a.Username.value)))}
	return nil
}

func listClients(e *edit, a *arguments) error {
	list(e, a, "clients", object.KindUser, clientName, e.describeClient)
	return nil
}
