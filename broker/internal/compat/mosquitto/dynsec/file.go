package dynsec

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// A file is a dynamic-security.json.
type file struct {
	DefaultACLAccess struct{ PublishClientSend, PublishClientReceive, Subscribe, Unsubscribe bool }
	Clients          []fileClient
	Roles, Groups    []arguments
	AnonymousGroup   string
}

type fileClient struct {
	arguments
	Disabled bool
	// Mosquitto 2.0 writes the hash as the password, with these two.
	Salt       field[string]
	Iterations field[float64]
	Encoded    field[string] `json:"encoded_password"` // from Mosquitto 2.1 on
}

// hash returns the stored form of the client's password; empty if it has none.
func (c *fileClient) hash() (string, error) {
	switch {
	case c.Encoded.value != "":
		return auth.ImportMosquittoHash(c.Encoded.value)
	case c.Encoded.invalid:
		return "", errors.New("encoded_password is no text")
	case c.Password.value == "" && c.Salt.value == "":
		return "", nil
	case c.Password.value == "" || c.Salt.value == "":
		return "", errors.New("a hash needs password, salt and iterations")
	}
	return auth.ImportMosquittoHash(fmt.Sprintf("$7$%.0f$%s$%s", c.Iterations.value, c.Salt.value, c.Password.value))
}

// ReadFile returns the objects of a dynamic-security.json: the roles, and then each user followed by its permission. An entry that
// cannot be imported is an error, because it may deny something.
func ReadFile(path string) ([]object.Object, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	objects, err := parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return objects, nil
}

func parse(text []byte) ([]object.Object, error) {
	text, err := textfile.JSON(text)
	if err != nil {
		return nil, err
	}
	var f file
	if err := json.Unmarshal(text, &f); err != nil {
		return nil, fmt.Errorf("it is no file of dynamic security: %w", err)
	}
	if f.Clients == nil && f.Roles == nil {
		return nil, errors.New("it is no file of dynamic security: it has neither clients nor roles")
	}
	c := &converter{has: make(map[object.Key]bool), groupsOf: make(map[string][]object.RoleAssignment)}
	err = c.convert(&f)
	return c.objects, err
}

// A converter turns the entries of a file into objects. As in Mosquitto, references to missing entries are ignored.
type converter struct {
	objects  []object.Object
	has      map[object.Key]bool
	groupsOf map[string][]object.RoleAssignment // by user
}

func (c *converter) convert(f *file) error {
	var defaults object.RoleSpec
	d := f.DefaultACLAccess
	for i, allow := range []bool{d.PublishClientSend, d.PublishClientReceive, d.Subscribe, d.Unsubscribe} {
		defaultTypes[i].setDefault(&defaults, allow)
	}
	if err := cmp.Or(c.add(roleKey(defaultsRole), defaults), each("roles", f.Roles, c.role), each("groups", f.Groups, c.group)); err != nil {
		return err
	}
	anonymous := c.assign(nil, object.RoleAssignment{Name: groupPrefix + f.AnonymousGroup, Priority: noPriority})
	return cmp.Or(c.user(anonymousUser, object.UserSpec{}, anonymous), each("clients", f.Clients, c.client))
}

// name returns the name of an entry of the file.
func (n names) name() string { return cmp.Or(n.Username.value, n.Rolename.value, n.Groupname.value) }

func each[T interface{ name() string }](list string, entries []T, convert func(*T) error) error {
	for i := range entries {
		if err := convert(&entries[i]); err != nil {
			return fmt.Errorf("%s[%d] %.100q: %w", list, i, entries[i].name(), err)
		}
	}
	return nil
}

func (c *converter) add(k object.Key, spec any) error {
	if c.has[k] {
		return fmt.Errorf("%s is listed twice: remove one entry", k)
	}
	o, err := catalog.Check(object.Object{Key: k, Spec: encode(spec)})
	if err != nil {
		return fmt.Errorf("%s: %w", k, err)
	}
	c.objects, c.has[k] = append(c.objects, o), true
	return nil
}

func (c *converter) assign(all []object.RoleAssignment, a object.RoleAssignment) []object.RoleAssignment {
	if !c.has[roleKey(a.Name)] || contains(all, a.Name) {
		return all
	}
	return append(all, a)
}

func (c *converter) rolesOf(a *arguments) (all []object.RoleAssignment, _ error) {
	for _, n := range a.Roles.value {
		role, err := roles.assignment(n)
		if err != nil {
			return nil, err
		}
		all = c.assign(all, role)
	}
	return all, a.Roles.optional("roles")
}

func (c *converter) role(a *arguments) error {
	var spec object.RoleSpec
	role, err := roles.assignment(a.names)
	if err = cmp.Or(err, a.fillRole(&spec)); err != nil {
		return err
	}
	return c.add(roleKey(role.Name), spec)
}

func (c *converter) group(a *arguments) error {
	assigned, invalid := c.rolesOf(a)
	spec := object.RoleSpec{Roles: assigned}
	a.setTexts(&spec.DisplayName, &spec.Description)
	group, err := groups.assignment(a.names)
	if err = cmp.Or(err, invalid, a.Clients.optional("clients"), c.add(roleKey(group.Name), spec)); err != nil {
		return err
	}
	for _, n := range a.Clients.value {
		if group.Priority, err = priorityOf(n.Priority, noPriority); err != nil {
			return err
		}
		c.groupsOf[n.Username.value] = c.assign(c.groupsOf[n.Username.value], group)
	}
	return nil
}

func (c *converter) client(f *fileClient) error {
	hash, err := f.hash()
	if err != nil {
		return fmt.Errorf("its password is damaged: %w: restore it, or remove password, salt and encoded_password from the entry", err)
	}
	name, spec := f.Username.value, object.UserSpec{Disabled: f.Disabled, PasswordHash: hash}
	if name == anonymousUser {
		return errAnonymous
	}
	f.setTexts(&spec.DisplayName, &spec.Description)
	assigned, err := c.rolesOf(&f.arguments)
	if err = cmp.Or(f.Username.required("username"), err, bindClientID(&spec, f.ClientID.value)); err != nil {
		return err
	}
	return c.user(name, spec, append(assigned, c.groupsOf[name]...))
}

func (c *converter) user(name string, spec object.UserSpec, assigned []object.RoleAssignment) error {
	permission := object.PermissionSpec{Roles: append(assigned, object.RoleAssignment{Name: defaultsRole})}
	return cmp.Or(c.add(userKey(name), spec), c.add(permissionKey(name), permission))
}
